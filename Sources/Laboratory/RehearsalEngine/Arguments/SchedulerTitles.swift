// The titles of SGLang 0.5.12's scheduler processes. A title contains the ranks of each kind of parallelism whose size
// is greater than 1 (`managers/scheduler.py`, `configure_scheduler`).

extension EngineArguments {
    /// One title for each die of this node, in the order of the dies.
    var schedulerTitles: [String] {
        let count = shape.devicesPerNode
        let stages = max(1, shape.pipelineParallel / nodeCount)
        let tensorPerNode = max(1, count / stages)
        let nodesOfStage = max(1, nodeCount / shape.pipelineParallel)
        let firstStage = nodeRank / nodesOfStage * stages
        let firstTensor = nodeRank % nodesOfStage * tensorPerNode
        return (0..<count).map { index in
            let tensor = firstTensor + index % tensorPerNode
            var ranks: [(String, Int)] = []
            if usesDataParallelAttention {
                ranks.append(("DP", tensor / max(1, shape.tensorParallel / shape.dataParallel)))
            }
            if shape.pipelineParallel > 1 {
                ranks.append(("PP", firstStage + index / tensorPerNode))
            }
            if shape.tensorParallel > 1 { ranks.append(("TP", tensor)) }
            if shape.expertParallel > 1 {
                ranks.append(("EP", tensor / max(1, shape.tensorParallel / shape.expertParallel)))
            }
            return "sglang::scheduler" + ranks.map { "_\($0.0)\($0.1)" }.joined()
        }
    }
}
