// The tensors of all shards of a model together. SGLang's loader notices neither a missing tensor nor one that comes
// twice. A real model has 230,000 of them, so only hashes of their names are kept.

import Base

struct TensorSet {
    private struct Shard {
        let name: String
        /// Equal for two copies of one file.
        let sample: [UInt64]
    }

    private static let samplesPerShard: Int = 8
    private static let sampleBytes: Int = 4096

    /// The numbers of layers in config.json.
    private let layers: (main: Int, draft: Int)?
    private var shards: [Shard] = []
    /// The first shard that has each tensor.
    private var owners: [UInt64: Int32] = [:]
    private var presentLayers: Set<Int> = []
    /// The weights of the main layers that the indexes list, with their layers.
    private var listed: [(hash: UInt64, layer: Int)] = []
    /// What the shards show, even if some are missing.
    private(set) var flaws: [ModelFlaw] = []

    init(layers: (main: Int, draft: Int)?) { self.layers = layers }

    /// Returns the files that the index names.
    mutating func add(index: ModelFile) throws -> Set<String> {
        var files: Set<String> = []
        var last: String?
        try index.visitMembers(in: "weight_map") { tensor, value in
            if let file: String = value.stringValue, file != last { last = files.insert(file).memberAfterInsert }
            if tensor.hasSuffix(".weight"), let layer: Int = Self.layer(of: tensor), layer < layers?.main ?? .max {
                listed.append((tensor.utf8.fnv1a, layer))
            }
        }
        guard !files.isEmpty else { throw PlainError("it has no weight_map") }
        return files
    }

    /// Returns the memory that the tensors of the shard need.
    mutating func add(_ name: String, _ file: ModelFile) throws -> Int {
        let header: SafetensorsHeader = try file.header()
        var sharedLayers: [Int32: Set<Int>] = [:]
        for tensor in header.tensors {
            let (hash, layer): (UInt64, Int?) = (tensor.name.utf8.fnv1a, Self.layer(of: tensor.name))
            if let layer { presentLayers.insert(layer) }
            guard let owner: Int32 = owners[hash] else {
                owners[hash] = Int32(shards.count)
                continue
            }
            // A file with the draft layer may repeat the embeddings, or replace that layer.
            if let layer, layer < layers?.main ?? .max { sharedLayers[owner, default: []].insert(layer) }
        }
        let sample: [UInt64] = [UInt64(file.bytes)] + (try sampleWeights(of: name, file, header))
        if let owner: Int32 = sharedLayers.keys.min(), shards.indices.contains(Int(owner)) {
            let other: Shard = shards[Int(owner)]
            flaws.append(ModelFlaw(.overlap, name, other.name, isProven: other.sample != sample))
        }
        shards.append(Shard(name: name, sample: sample))
        return header.tensorBytes
    }

    /// A download that was given its whole size first leaves zeros. Offsets, biases and unused embeddings are zeros by
    /// right, and so is a pruned expert. So zeros prove nothing.
    private mutating func sampleWeights(of name: String, _ file: ModelFile, _ header: SafetensorsHeader) throws
        -> [UInt64]
    {
        let large: [SafetensorsHeader.Tensor] = header.tensors.filter { $0.place.count >= 16 * Self.sampleBytes }
        let total: Int = large.reduce(0) { $0 + $1.place.count }
        var (passed, next): (Int, Int) = (0, 1)
        var reads: [(tensor: String, bytes: Result<[UInt8], any Error>)] = []
        for tensor in large {
            while next <= Self.samplesPerShard, total * next / Self.samplesPerShard <= passed + tensor.place.count {
                let end: Int =
                    tensor.place.lowerBound + max(total * next / Self.samplesPerShard - passed, Self.sampleBytes)
                // A storage that collects the reads gets all of them at once.
                reads.append((tensor.name, Result { try file.read(end - Self.sampleBytes..<end) }))
                next += 1
            }
            passed += tensor.place.count
        }
        let samples: [(tensor: String, bytes: [UInt8])] = try reads.map { ($0.tensor, try $0.bytes.get()) }
        let harmless: [String] = ["offset", "bias", "zero", "embed", "lm_head", "shared_head", "lora", "wte", "mask"]
        let blank: String? = samples.first { sample in
            sample.bytes.allSatisfy { $0 == 0 } && !harmless.contains { sample.tensor.contains($0) }
        }?.tensor
        if let blank { flaws.append(ModelFlaw(.zeros, name, quotable(blank), isProven: false)) }
        return samples.map(\.bytes.fnv1a)
    }

    /// The layers and weights that no shard has.
    func gaps(of index: String?) -> [ModelFlaw] {
        // The tensors of another architecture may have other names.
        guard !presentLayers.isEmpty else { return [] }
        let absent: [Int] = (0..<(layers?.main ?? 0)).filter { !presentLayers.contains($0) }
        if let first: Int = absent.first {
            let others: String = absent.count > 1 ? " and \(absent.count - 1) more" : ""
            // The directory of a draft model may have only the layer behind the others.
            let isPartial: Bool = absent.count < layers?.main ?? 0
            return [ModelFlaw(.gap, "config.json", "layer \(first)\(others)", isProven: isPartial)]
        }
        var found: [ModelFlaw] = []
        let lost: [Int] = listed.filter { owners[$0.hash] == nil }.map(\.layer)
        if let index, let layer: Int = lost.first {
            // The index of the model before its quantization lists other names in every layer.
            let isOwnIndex: Bool = Set(lost).count * 2 <= presentLayers.count
            let others: String = lost.count > 1 ? " and \(lost.count - 1) more" : ""
            found.append(ModelFlaw(.gap, index, "a weight of layer \(layer)\(others)", isProven: isOwnIndex))
        }
        if let layers, layers.draft > 0, !presentLayers.contains(layers.main) {
            found.append(ModelFlaw(.noDraftLayer, "config.json", "layer \(layers.main)", isProven: false))
        }
        return found
    }

    /// The number in `model.layers.7.mlp.weight`. The layers of an encoder for images do not count.
    private static func layer(of tensor: String) -> Int? {
        for prefix in ["model.layers.", "model.language_model.layers."] where tensor.hasPrefix(prefix) {
            let digits: Substring.UTF8View = tensor[...].utf8.dropFirst(prefix.utf8.count).prefix { $0 != 0x2E }
            return Int(Substring(digits))
        }
        return nil
    }
}
