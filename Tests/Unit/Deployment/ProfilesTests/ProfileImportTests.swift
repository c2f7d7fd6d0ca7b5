// A published shell recipe becomes a profile that starts the same commands. The recipes here are written in the manner
// of published pages.

import Base
import Profiles
import Testing
import YAML

private struct Imported {
    let profile: Profile
    /// The line of each remark and its text.
    let remarks: [String]

    init(_ recipe: String) throws {
        let log = DiagnosticLog()
        profile = try Profile.importing(recipe, file: "r.sh", name: "imported", remarks: log)
        remarks = log.warnings.map(\.description)
        let read = try Profile.parse(profile.yaml, file: "imported.yaml")
        #expect(read == profile, "the printed profile is valid and complete")
    }

    func role(_ role: Role) throws -> RoleProfile { try #require(profile.role(role)) }

    func argument(_ flag: String, of role: Role) throws -> [String]? {
        profile.arguments(of: try self.role(role)).first { $0.flag == flag }?.values
    }

    func variable(_ name: String, of role: Role) throws -> String? {
        profile.environment(of: try self.role(role)).first { $0.name == name }?.value
    }
}

/// The loop of such pages: each node finds its own address in an array.
private func loop(over array: String, _ commands: String) -> String {
    """
    for i in "${!\(array)[@]}";
    do
    if [[ "$ME" == "${\(array)[$i]}" || "$ME2" == "${\(array)[$i]}" ]];
    then
    \(commands)
    break
    fi
    done

    """
}

@Suite struct ProfileImportTests {
    @Test func `a mixed deployment on two nodes gets the arguments with which its nodes meet`()
        throws
    {
        let imported = try Imported(
            """
            Model: Big-2 Hardware: Atlas 800I A3 Cards: 16 Quantization: W8A8 Dataset: 1K+1K
            echo performance | tee /sys/devices/system/cpu/cpu*/cpufreq/scaling_governor
            sysctl -w vm.swappiness=0
            unset http_proxy
            source /opt/env.sh
            export HCCL_SOCKET_IFNAME=<network-interface>
            WEIGHTS=/models/big
            python3 -m sglang.launch_server \\
            --model-path $WEIGHTS --host 127.0.0.1 --port 6000 \\
            --tp-size 32 --nnodes 2
            python -m sglang.bench_serving --host 127.0.0.1 --port 6000 --num-prompts 8
            """)
        let profile = imported.profile
        #expect(profile.model == "Big-2" && profile.quantization == "W8A8" && profile.cards == 16)
        #expect(profile.governor == "performance")
        #expect(profile.sysctl == [NamedValue("vm.swappiness", "0")])
        #expect(profile.unset == ["http_proxy"] && profile.source == ["/opt/env.sh"])
        let role = try imported.role(.mixed)
        #expect(role.groups == 1 && role.nodes == 2 && role.devices == .count(16))
        #expect(role.ports.http == 6000 && role.ports.distInit == 5000)
        #expect(try imported.argument("--model-path", of: .mixed) == ["{model}"])
        #expect(try imported.variable("HCCL_SOCKET_IFNAME", of: .mixed) == "={interface}")
        #expect(profile.benchmark?.arguments.first == Argument("--host", ["{service_host}"]))
        #expect(
            profile.deviations.filter { $0.place.kind == .argument }.map(\.place.description) == [
                "mixed argument --host", "mixed argument --dist-init-addr",
                "mixed argument --node-rank", "mixed argument --enable-metrics",
            ])
        #expect(imported.remarks == [])
    }

    /// One prefill group for each two nodes, and one decode group.
    private func disaggregated(prefill nodes: Int) -> String {
        let addresses = (1...nodes).map { "'<your prefill ip\($0)>'" }.joined(separator: " ")
        return """
            export COMMON=1
            P_IP=(\(addresses))
            D_IP=('<your decode ip1>')
            export ASCEND_MF_STORE_URL="tcp://<your prefill ip1>:24000"
            ME=`hostname -I|awk -F " " '{print$1}'`

            """
                + loop(
                    over: "P_IP",
                    """
                    export BUFFER=7
                    export FIRST=${P_IP[0]}
                    python3 -m sglang.launch_server --model-path /m --disaggregation-mode prefill \\
                    --host ${P_IP[$i]} --port 8000 --dist-init-addr ${P_IP[$(( $i / 2 * 2 ))]}:5000 \\
                    --disaggregation-bootstrap-port $((8998 + $i / 2)) --node-rank $(( $i % 2 )) \\
                    --tp-size 4 --pp-size 8 --nnodes 2 --disaggregation-transfer-backend ascend
                    """)
                + loop(
                    over: "D_IP",
                    """
                    python3 -m sglang.launch_server --model-path /m --disaggregation-mode decode \\
                    --host ${D_IP[$i]} --port 8001 --tp-size 16 --cuda-graph-bs 1 2 3 \\
                    --speculative-draft-model-path /drafts/m --disaggregation-transfer-backend ascend
                    """)
                    + """
                    python -m sglang_router.launch_router --pd-disaggregation --host 127.0.0.1 --port 6688 \\
                    --prefill http://<your prefill ip1>:8000 8998 --decode http://<your decode ip1>:8001
                    """
    }

    @Test(arguments: [(2, 1), (4, 2), (8, 4)])
    func `loops over arrays give the groups of prefill and decode`(nodes: Int, groups: Int) throws {
        let imported = try Imported(disaggregated(prefill: nodes))
        let prefill = try imported.role(.prefill)
        #expect(prefill.groups == groups && prefill.nodes == 2 && prefill.devices == .count(16))
        #expect(prefill.ports.bootstrap == 8998 && prefill.ports.distInit == 5000)
        #expect(try imported.role(.decode).groups == 1)
        #expect(imported.profile.store?.port == 24000)
        #expect(imported.profile.environment.map(\.name) == ["COMMON", "ASCEND_MF_STORE_URL"])
        #expect(try imported.variable("BUFFER", of: .prefill) == "7")
        #expect(try imported.variable("BUFFER", of: .decode) == nil)
        #expect(try imported.argument("--node-rank", of: .prefill) == ["{rank}"])
        #expect(try imported.argument("--cuda-graph-bs", of: .decode) == ["1", "2", "3"])
        #expect(imported.profile.paths == [NamedValue("speculative_draft_model", "/drafts/m")])
        #expect(
            imported.profile.router?.arguments.suffix(2) == [
                Argument("--prefill", ["{prefill_url}", "{bootstrap_port}"]),
                Argument("--decode", ["{decode_url}"]),
            ])
    }

    @Test func `an address in the environment becomes the address of rank 0`() throws {
        let imported = try Imported(disaggregated(prefill: 2))
        #expect(try imported.variable("FIRST", of: .prefill) == "{master}")
        #expect(imported.remarks == [])
    }

    @Test func `a condition on the host selects the commands without a loop`() throws {
        let imported = try Imported(
            """
            ME=$(hostname -I | awk '{print $1}')
            if [ "$ME" = "10.0.0.1" ]; then
              export SIDE=p
              sglang serve --model-path /m --disaggregation-mode prefill --host $ME --tp 8
            elif [[ $ME == 10.0.0.12 ]]; then
              SIDE=d sglang serve --model-path /m --disaggregation-mode decode --host $ME --tp 8
            else
              exit 1
            fi
            """)
        for (role, side) in [(Role.prefill, "p"), (.decode, "d")] {
            #expect(try imported.role(role).groups == 1)
            #expect(try imported.variable("SIDE", of: role) == side)
            #expect(try imported.argument("--host", of: role) == ["{address}"])
        }
        #expect(imported.profile.command == ["sglang", "serve"])
    }

    @Test func `what is not understood is reported with its line`() throws {
        let imported = try Imported(
            """
            We don't recommend this for everybody.
            export PATH=/opt/bin:$PATH
            frobnicate --now
            python3 -m sglang.launch_server --model-path /m --host 0.0.0.0 \\
              --tp-size 2 --api-key <your key>
            """)
        #expect(
            imported.remarks.map { String($0.prefix(24)) } == [
                "r.sh:1:1: not understood", "r.sh:2:1: left out, beca", "r.sh:3:1: not understood",
                "r.sh:4:1: --api-key need",
            ])
        #expect(imported.profile.environment == [])
    }

    @Test(arguments: [
        (#"--a "one two" 'three four'"#, ["one two", "three four"]),
        (#"--a "$TEXT" $TEXT"#, ["x y", "x", "y"]),
        (#"--a '$TEXT' \$TEXT"#, ["$TEXT", "$TEXT"]),
        (#"--a '{"b": {"c": 1}}'"#, [#"{"b": {"c": 1}}"#]),
        (#"--a="${TEXT}" > log.txt 2>&1 &"#, ["x y"]),
        ("--a ${LIST[1]} ${#LIST[@]} \"${LIST[@]}\"", ["n", "2", "m", "n"]),
        ("--a ${NONE:-z} $((2 + 3 * (4 - 2) % 4))", ["z", "4"]),
        ("--a 1 \\  \n  2 # 3", ["1", "2"]),
    ])
    func `words are divided as a shell does`(words: String, values: [String]) throws {
        let imported = try Imported(
            "TEXT=\"x y\"\nLIST=(m n)\nsglang serve --model-path /m --host 0.0.0.0 \(words)\n")
        #expect(try imported.argument("--a", of: .mixed) == values)
    }

    @Test func `in Markdown only the listings are commands`() throws {
        let imported = try Imported(
            """
            **Model**: Small

            if you like, run this:
            ```bash
            export A=1
            ```
            ```bash
            export B=2
            sglang serve --model-path /m --disaggregation-mode prefill --host 0.0.0.0
            ```
            ```bash
            sglang serve --model-path /m --disaggregation-mode decode --host 0.0.0.0
            ```
            """)
        #expect(imported.profile.model == "Small" && imported.remarks == [])
        #expect(imported.profile.environment == [NamedValue("A", "1")])
        #expect(try imported.variable("B", of: .prefill) == "2", "a listing is for its own node")
    }

    @Test(arguments: ["--tp-size", "--nnodes", "--port", "--dist-init-addr a:", "--base-gpu-id"])
    func `absurd numbers do not stop the import`(flag: String) throws {
        let number = flag.hasSuffix(":") ? "9223372036854775807" : " 9223372036854775807"
        let recipe = "sglang serve --model-path /m \(flag)\(number) --pp-size 60000 --dp 60000"
        let profile = try Profile.importing(
            recipe, file: "r.sh", name: "absurd", remarks: DiagnosticLog())
        #expect(profile.roles.count == 1)
    }

    @Test(arguments: [
        ("Model: A\nsglang serve --tp 2\n**Model**: B\nsglang serve --tp 4", "1, 3"),
        ("sglang serve --tp 2\nsglang serve --disaggregation-mode decode", "1, 2"),
    ])
    func `a page with several deployments is refused with their lines`(page: String, lines: String)
    {
        let error = #expect(throws: ConfigurationError.self) { try Imported(page) }
        #expect(error?.description.contains("has 2 deployments, at the lines \(lines).") == true)
    }

    @Test func `a text without an engine is refused`() {
        #expect(throws: ConfigurationError.self) { try Imported("echo hello") }
    }
}
