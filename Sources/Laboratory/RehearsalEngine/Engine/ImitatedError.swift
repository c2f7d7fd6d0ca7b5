// Original error texts from real nodes, so that a rehearsal also tests the reading of logs.

/// An error with which an engine can be told to end.
enum ImitatedError: String, Hashable, Sendable, CaseIterable {
    case npuMemory = "npu-memory"
    case hostPort = "host-port"
    case tls
    case linkTimeout = "link-timeout"
    case missingRanks = "missing-ranks"
    case heartbeat
    case transferEngine = "transfer-engine"
    case portInUse = "port-in-use"
    case weights
    case unknown

    /// The lines that HCCL logs, and the exception of the scheduler. `device` is the number of the device on its node.
    /// `accused` is the world rank of the device that the error blames, and `address` is its host.
    func text(device: Int, accused: Int, address: String) -> (lines: [String], exception: String?) {
        var lines: [String] = []
        var error: String?
        switch self {
        case .npuMemory:
            error =
                "NPU out of memory. Tried to allocate 2.50 GiB (NPU \(device); 61.27 GiB "
                + "total capacity; 58.80 GiB already allocated; 1.02 GiB free)"
        case .hostPort:
            error =
                "[PID: 0] EI0019: The IP address 0.0.0.0 and port 60000 have already been "
                + "bound. Failed to listen, device \(device)"
        case .tls: error = "EI0016: The TLS switch of rank \(accused) differs from the others"
        case .linkTimeout:
            lines = [
                "wait socket establish timeout, role[0] rank[\(device)] timeout[120 s]",
                "| \(address)(\(accused)) | 16666 | 10.0.0.1(\(device)) | 0 | server | time out | DISABLE |",
            ]
            error = "EI0006: Getting socket times out. Reason: the remote is silent"
        case .missingRanks:
            lines = ["TopoDetect ERROR occur! fault_info[\"Failed to connect agent[\(accused),]\"]"]
            error = "EI0015: Some ranks are not connected to the root"
        case .heartbeat:
            lines = [
                "Cluster Exception Location[IP/ID]:[\(address)/\(accused % 16)], "
                    + "ExceptionType:[Heartbeat Lost Occurred], Possible Reason:1. Process has exited"
            ]
        case .transferEngine: error = "Ascend Transfer Engine initialization failed."
        case .weights: error = "Cannot find any model weights with `/models/nothing`"
        case .portInUse: return ([], "ValueError: Port is already in use. nccl_port=5000")
        case .unknown: return ([], "KeyError: 'something nobody has seen before'")
        }
        return (lines.map { "[ERROR] HCCL: \($0)" }, error.map { "RuntimeError: \($0)" })
    }

    static let traceback = [
        "  File \"scheduler.py\", line 1, in run_scheduler_process",
        "    scheduler.event_loop()",
        "                         ^",
    ]
}
