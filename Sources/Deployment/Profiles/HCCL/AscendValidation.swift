// Checks the environment of a role against the variables of HCCL and CANN: the format of their values, and combinations
// that look correct but are not. All findings are warnings, because published recipes work with such values.

import Base
import YAML

extension RoleValidation {
    func checkEnvironment() {
        for variable in environment {
            let name = variable.name
            // Between the ranks of a group, only the node's own interface and address may differ (EI0005, EI0015).
            if AscendVariable.isOfCollectives(name), name != "HCCL_IF_IP" {
                for own in Template(variable.value).placeholders
                where own == "address" || own == "rank" {
                    report(name, "expected no {\(own)}: it must be the same on every rank")
                }
            }
            if let complaint = AscendVariable.named(name)?.complaint(variable.value) {
                report(name, complaint)
            }
        }
        checkCombinations(environment)
    }

    private func report(_ name: String, _ message: String) {
        let part = role.environment[name] == nil ? [] : field()
        whole.report(part + ["environment", name], message, as: .warning)
    }

    private func checkCombinations(_ values: [NamedValue]) {
        if values["HCCL_OP_EXPANSION_MODE"] == "AIV",
            let limit = values["HCCL_EXEC_TIMEOUT"].flatMap({ Int($0) }),
            !(1...1091).contains(limit)
        {
            report(
                "HCCL_EXEC_TIMEOUT",
                "expected 1 to 1091 with HCCL_OP_EXPANSION_MODE AIV, which takes \(limit) for 1091")
        }
        if values["HCCL_IF_BASE_PORT"] != nil, values["HCCL_HOST_SOCKET_PORT_RANGE"] != nil {
            report("HCCL_IF_BASE_PORT", "expected no value: HCCL_HOST_SOCKET_PORT_RANGE is also set and has priority")
        }
        if values["HCCL_WHITELIST_DISABLE"] == "0", values["HCCL_WHITELIST_FILE"] == nil {
            report("HCCL_WHITELIST_DISABLE", "expected HCCL_WHITELIST_FILE too")
        }
        if values["HCCL_INTRA_PCIE_ENABLE"] != nil, whole.profile.hardware.hasSuffix("A3") {
            report("HCCL_INTRA_PCIE_ENABLE", "expected no value: A3 does not support it")
        }
        if let name = values["HCCL_LOGIC_SUPERPOD_ID"], name.utf8.count >= 128 {
            report("HCCL_LOGIC_SUPERPOD_ID", "expected fewer than 128 characters")
        }
    }
}
