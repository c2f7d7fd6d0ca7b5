// One request as a state machine. It asks for one layer after the other and takes the outputs. It does not know whether
// one process or 32 compute a layer. So the known answer and the distributed answer use the same code.

/// The data that prefill sends to decode.
struct SequenceCache: Codable, Hashable, Sendable {
    /// The running sum of each layer.
    var layers = [Activation](repeating: .zero, count: ToyModel.layerCount)
    /// The position of the next token.
    var position = 0
    /// The last generated token.
    var token: UInt64 = 0

    var isValid: Bool { layers.count == ToyModel.layerCount && UInt32(exactly: position) != nil }
}

/// A request in progress.
struct ToySequence: Sendable {
    /// The generated tokens, including the one that came with the cache.
    private(set) var tokens: [UInt64] = []
    private(set) var cache = SequenceCache()
    /// The next layer to compute, and its inputs.
    private(set) var layer = 0
    private var inputs: [Activation] = []
    private var isInPrompt = false
    private let tokenLimit: Int

    init(prompt: String, tokenLimit: Int) {
        self.tokenLimit = tokenLimit
        isInPrompt = true
        begin(Vocabulary.tokens(of: prompt))
        cache.token = UInt64(inputs.count)
    }

    /// Continues the work of another world.
    init(continuing cache: SequenceCache, tokenLimit: Int) {
        self.cache = cache
        self.tokenLimit = tokenLimit
        tokens = [cache.token]
        begin(tokens)
    }

    var isComplete: Bool { tokens.count >= tokenLimit }

    /// The inputs of the next layer, each for the device that owns its position.
    func work(in shape: WorldShape) -> [DeviceWork] {
        zip(inputs, (cache.position - inputs.count)...).map {
            DeviceWork(device: shape.owner(ofPosition: $1, layer: layer), layer: layer, value: $0)
        }
    }

    /// Takes the outputs of the layer, in the order of its inputs. Returns whether this completed a token.
    mutating func finishLayer(_ outputs: [Activation]) -> Bool {
        guard layer + 1 == ToyModel.layerCount else {
            enter(layer + 1, with: outputs)
            return false
        }
        let isToken = !isInPrompt
        if isToken {
            cache.token = ToyModel.sample(outputs[0])
            tokens.append(cache.token)
        }
        isInPrompt = false
        begin([cache.token])
        return isToken
    }

    private mutating func begin(_ tokens: [UInt64]) {
        guard !isComplete else { return }
        enter(0, with: zip(tokens, cache.position...).map(ToyModel.embed))
        cache.position += tokens.count
    }

    private mutating func enter(_ next: Int, with values: [Activation]) {
        layer = next
        inputs = isInPrompt ? values : values.map { ToyModel.attend($0, to: cache.layers[layer]) }
        for input in inputs {
            cache.layers[layer] = ToyModel.remember(input, in: cache.layers[layer])
        }
    }
}

/// One token for one device: for its owner, or for one of its experts.
struct DeviceWork: Hashable, Sendable {
    var device = 0
    var layer = 0
    var expert = 0
    let value: Activation

    /// The work for one of the experts that the owner has selected.
    func forExpert(_ choice: Choice, in shape: WorldShape) -> DeviceWork {
        let holder = shape.holder(ofExpert: choice.expert, layer: layer)
        return DeviceWork(device: holder, layer: layer, expert: choice.expert, value: value)
    }

    func expertOutput(_ marks: [UInt64]) -> Activation {
        ToyModel.expert(expert, layer: layer, on: marks[device], value)
    }
}
