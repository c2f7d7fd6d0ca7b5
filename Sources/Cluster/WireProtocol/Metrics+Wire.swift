// The encoding of the engine metrics in a node's report.

import Base
public import CBOR
public import Profiles

extension ShardMetrics: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch reading {
        case .summary(let metrics):
            let millionths = EngineMetrics.all.map {
                UInt64((min(metrics[$0], 1e9) * 1e6).rounded())
            }
            output.record(1, shard, metrics.firstRank, UInt16(clamping: metrics.caches), millionths)
        case .off: output.record(2, shard)
        case .failed(let why): output.record(3, shard, why)
        case .failedRequests(let count): output.record(4, shard, count)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1:
            let shard: ShardID = try fields.next()
            var metrics = EngineMetrics()
            metrics.firstRank = try fields.next()
            metrics.caches = Int(try fields.next() as UInt16)
            let values: [UInt64] = try fields.next()
            guard values.count >= EngineMetrics.all.count else { throw fields.invalid(Self.self) }
            for (metric, millionths) in zip(EngineMetrics.all, values) {
                metrics[metric] = min(Double(millionths) / 1e6, 1e9)
            }
            self.init(shard: shard, reading: .summary(metrics))
        case 2: try self.init(shard: fields.next(), reading: .off)
        case 3: try self.init(shard: fields.next(), reading: .failed(fields.next()))
        case 4: try self.init(shard: fields.next(), reading: .failedRequests(fields.next()))
        default: throw fields.invalid(Self.self)
        }
    }
}
