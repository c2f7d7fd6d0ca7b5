import Base
import Testing
import YAML

@testable import Profiles

@Suite struct AscendValidationTests {
    private func changed(_ environment: String, warnings: DiagnosticLog? = nil) throws -> Profile {
        let name = ProfileCatalog.names[0]
        return try ProfileCatalog.profile(named: name).applying(
            ProfileOverrides("environment: {\(environment)}", file: "node.yaml"), suspicions: warnings)
    }

    @Test(arguments: [
        ("PYTORCH_NPU_ALLOC_CONF2: x", nil),
        ("HCCL_CONNECT_TIMEOUT: 60", "expected an integer from 120 to 7200"),
        ("HCCL_CONNECT_TIMEOUT: 600", nil),
        ("HCCL_SOCKET_IFNAME: eth0", nil),
        ("ASCEND_MF_TRANSFER_PROTOCOL: newer", "expected one of sdma, device_rdma"),
        ("HCCL_SOCKET_IFNAME: \"^docker\"", nil),
        ("GLOO_SOCKET_IFNAME: =eth0", "expected only the name"),
        ("HCCL_OP_EXPANSION_MODE: AIV, HCCL_EXEC_TIMEOUT: 0", "takes 0 for 1091"),
        ("HCCL_EXEC_TIMEOUT: 0", nil),
        ("HCCL_RDMA_TC: 133", "a multiple of 4"),
        ("HCCL_HOST_SOCKET_PORT_RANGE: 61000-60000", "expected auto, or ports"),
        ("HCCL_HOST_SOCKET_PORT_RANGE: 61000-61031", nil),
        ("HCCL_HOST_SOCKET_PORT_RANGE: auto, HCCL_IF_BASE_PORT: 61000", "has priority"),
        ("ASCEND_RT_VISIBLE_DEVICES: \"0, 1\"", "ascending device numbers"),
        ("ASCEND_RT_VISIBLE_DEVICES: \"0,10,2\"", "ascending device numbers"),
        ("HCCL_INTRA_PCIE_ENABLE: 1", "A3 does not support it"),
        ("HCCL_RDMA_SL: \"{rank}\"", "the same on every rank"),
        ("HCCL_HOST_SOCKET_PORT_RANGE: 7590-7610", "both use port 7600"),
    ])
    func `a variable that HCCL may misread gives a warning, and the profile is accepted`(
        environment: String, message: String?
    ) throws {
        let log = DiagnosticLog()
        _ = try changed(environment, warnings: log)
        let text = log.warnings.map(\.description).joined(separator: "\n")
        guard let message else {
            #expect(text.isEmpty)
            return
        }
        #expect(text.contains(message), "\(text)")
        if !message.hasPrefix("both") { #expect(text.contains("node.yaml:1:"), "\(text)") }
    }

    @Test(arguments: ProfileCatalog.names)
    func `among the HCCL variables, only the address differs between the ranks of a group`(name: String) throws {
        let profile = try ProfileCatalog.profile(named: name)
        for role in profile.roles where role.nodes > 1 {
            let own = profile.environment(of: role).filter {
                $0.name.hasPrefix("HCCL_") && $0.value.contains("{address}")
            }
            #expect(own.map(\.name) == ["HCCL_IF_IP"])
        }
        let expected: Set<ClosedRange<Int>> =
            name == "glm-5.3-flash-w8a8-1p1d-16p" ? [61000...61031, 61010...61041] : [60000...60031]
        let ports = Set(profile.groupShapes.flatMap { $0.hcclPorts })
        #expect(ports == expected)
    }

    @Test func `the ports of HCCL are read from the environment`() throws {
        let profile = try changed("HCCL_OP_EXPANSION_MODE: AIV, HCCL_HOST_SOCKET_PORT_RANGE: \"61000-61031,62000\"")
        #expect(profile.groupShapes[0].hcclPorts == [61000...61031, 62000...62000])
    }
}
