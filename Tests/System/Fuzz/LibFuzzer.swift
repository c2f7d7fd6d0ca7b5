// The functions that libFuzzer calls. The script `run` in this directory links them with it.

import Base
import EventLoop
import Glibc

/// Writes the seeds of each target into a directory of its name below `GLM_FUZZ_SEEDS`, if that is set.
@_cdecl("LLVMFuzzerInitialize")
public func writeSeeds(_: UnsafeMutableRawPointer?, _: UnsafeMutableRawPointer?) -> Int32 {
    guard let directory = getenv("GLM_FUZZ_SEEDS").map({ String(cString: $0) }) else { return 0 }
    do {
        for target in FuzzTarget.all {
            try Files.makeDirectories("\(directory)/\(target.name)")
            for decoder in target.decoders {
                for (number, seed) in try decoder.seeds().enumerated() {
                    let path = "\(directory)/\(target.name)/\(decoder.name)-\(number)"
                    try OpenFile(path, .append).write(decoder.input(seed))
                }
            }
        }
    } catch {
        fatalError("the seeds cannot be written: \(error)")
    }
    exit(0)
}

@_cdecl("LLVMFuzzerTestOneInput")
public func readInput(_ start: UnsafePointer<UInt8>?, _ count: Int) -> Int32 {
    let input = Array(UnsafeBufferPointer(start: start, count: count))
    if let (decoder, bytes) = FuzzedDecoder.of(input: input) { try? decoder.read(bytes) }
    return 0
}

/// The mutator of libFuzzer. It is looked up by name, because the ordinary tests are linked without it.
private let mutateBytes = unsafeBitCast(
    dlsym(nil, "LLVMFuzzerMutate"), to: (@convention(c) (UnsafeMutablePointer<UInt8>, Int, Int) -> Int).self)

/// Keeps the name of the decoder. One third of the changes are those of libFuzzer.
@_cdecl("LLVMFuzzerCustomMutator")
public func mutateInput(_ start: UnsafeMutablePointer<UInt8>, _ count: Int, _ capacity: Int, _ seed: UInt32) -> Int {
    let input = Array(UnsafeBufferPointer(start: start, count: count))
    guard let (decoder, bytes) = FuzzedDecoder.of(input: input) else { return count }
    let header = count - bytes.count
    if seed % 3 == 0, header < capacity {
        return header + mutateBytes(start + header, bytes.count, capacity - header)
    }
    var mutator = Mutator(seed: UInt64(seed))
    let changed = decoder.input(mutator.changed(bytes)).prefix(capacity)
    return UnsafeMutableBufferPointer(start: start, count: capacity).update(fromContentsOf: changed)
}
