// Reads the rules of the packet filters with nft and iptables. One or both tools may be installed. Both may print the
// same rules, as current versions of iptables store theirs where nft reads them.

import Ascend

extension CommandRunner {
    /// The rules of both tools. The gap is `notInstalled` if both are missing.
    func filterRules(_ completion: @escaping (Fact<[FilterRule]>) -> Void) {
        rules("nft", ["list", "ruleset"], PacketFilter.nftables) { nft in
            self.rules("iptables", ["-S"], PacketFilter.iptables) { iptables in
                let known = [nft, iptables].compactMap(\.value)
                guard known.isEmpty else { return completion(.known(known.flatMap { $0 })) }
                completion(nft.gap?.kind == .notInstalled ? iptables : nft)
            }
        }
    }

    private func rules(
        _ name: String, _ arguments: [String], _ parse: @escaping Parser<[FilterRule]>,
        completion: @escaping (Fact<[FilterRule]>) -> Void
    ) {
        // These tools are in the node's system directories, whatever the agent's `PATH` is.
        guard let tool = find(name, orAt: ["/usr/sbin/\(name)", "/sbin/\(name)"], in: [:]) else {
            return completion(.unknown(Gap(.notInstalled, "nft, iptables", "")))
        }
        let line = ([name] + arguments).joined(separator: " ")
        run(tool, arguments, within: .seconds(5)) { completion($0.map(\.text).parsed(line, parse)) }
    }
}
