// Launch scripts become a profile that starts the same commands. Real bash runs them, in the real sandbox.

import Base
import EventLoop
import Profiles
import Testing
import YAML

@testable import AgentCLI
@testable import CommandSupport
@testable import Fleet
@testable import Shell

/// Imports files. A call names a file as `FILE`, or as `FILE2` for the second.
func runImport(_ files: [String], calls: [String]? = nil, options: [String] = []) throws
    -> (code: ExitCode, out: String, remarks: String)
{
    let directory = try TemporaryDirectory()
    let paths = try files.enumerated().map {
        try directory.write("r\($0 == 0 ? "" : "\($0 + 1)").sh", $1)
    }
    let words = calls?.map {
        $0.replacing("FILE2", with: paths.last ?? "").replacing("FILE", with: paths[0])
    }
    let (console, printed) = testConsole()
    let code = runCommandLine(["profiles", "import"] + (words ?? paths) + options, on: console)
    let remarks = printed.complaints.replacing("glm-agent: ", with: "").replacing(
        paths[0].dropLast("r.sh".count), with: "")
    return withExtendedLifetime(directory) { (code, printed.out, remarks) }
}

/// An engine that needs no further arguments.
let launch = "python3 -m sglang.launch_server --model-path /m --host 0.0.0.0"

private struct Imported {
    let profile: Profile
    /// The remarks about lines.
    let remarks: [String]

    init(_ files: String..., calls: [String]? = nil, options: [String] = []) throws {
        let result = try runImport(files, calls: calls, options: options)
        try #require(result.code == .success, "\(result.remarks)")
        profile = try Profile.parse(result.out, file: "imported.yaml")
        remarks = result.remarks.split(separator: "\n").filter { $0.contains(".sh:") }.map(String.init)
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
    if [[ "$ME" == "${\(array)[$i]}" ]];
    then
    \(commands)
    break
    fi
    done

    """
}

@Suite struct ImportTests {
    @Test func `a mixed deployment on two nodes gets the arguments with which its nodes meet`() throws {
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
                    export FIRST=${P_IP[$(( $i / 2 * 2 ))]}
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
        #expect(imported.profile.environment.map(\.name) == ["ASCEND_MF_STORE_URL", "COMMON"])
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

    @Test(arguments: [
        ("frobnicate --now\n\(launch)", "1:1: frobnicate is left out"),
        ("\(launch) --api-key <your key>", "1:1: --api-key needs your own value"),
        ("export A=$(nproc)\n\(launch)", "1:1: nproc is left out; import assumed"),
        ("export A=$OUTSIDE\n\(launch)", "1:1: the script does not set OUTSIDE"),
        ("export $(grep -v x no.env | xargs)\n\(launch)", "1:1: only the node has this input"),
        ("source /etc/site\n\(launch) --tp ${TP:-8}", "2:1: import took the default of TP"),
        ("source /a.sh --abi=1\n\(launch)", "1:1: a profile reads this file without arguments"),
        ("export A=$((1 + B))\n\(launch)", "1:1: the script does not set B"),
        ("cd /opt/fork\n\(launch)", "2:1: a profile does not start this in /opt/fork"),
        ("\(launch) --config c.yaml", "1:1: --config names a file"),
        ("[ -d /m ] || exit 1\n\(launch)", "1:1: import assumed that the node has /m"),
        ("[ -e /busy ] && exit 1\n\(launch)", "1:1: import assumed that the node has no /busy"),
        ("\(launch)\nif false; then\n\(launch)\nfi", "3:1: this starts SGLang, but no node has"),
        ("while true; do \(launch); sleep 5; done", "1:1: import has stopped this loop"),
        ("docker rm -f old\n\(launch)", "1:1: docker is left out"),
        (
            "R=$(cat /etc/release)\nif [[ $R == 8.* ]]; then\nexport A=1\nelse\nexport A=2\nfi\n\(launch)",
            "2:1: import cannot decide this condition without $R, and went on at line 5"
        ),
        (
            "export A=1\n\(launch) --disaggregation-mode prefill\n\(launch) --disaggregation-mode decode",
            "3:1: decode also gets what was set for line 2: A."
        ),
    ])
    func `what import leaves out or assumes is named with its line`(script: String, remark: String) throws {
        let remarks = try Imported(script).remarks
        #expect(remarks.contains { $0.hasPrefix("r.sh:\(remark)") }, "\(remarks)")
    }

    @Test(arguments: [
        ("export A=${A:-900}\n\(launch)", "900"),
        ("N=1; if (( N < 1 )); then exit; fi; A=$((N + 1)) exec \(launch)", "2"),
        ("f() { export A=$1; }; f x; nohup \(launch) > /var/log/new/$(date +%s).log 2>&1 &", "x"),
        ("[[ ab =~ a(b) ]]; export A=${BASH_REMATCH[1]}; C=\"\(launch)\"; eval $C", "b"),
        ("export $(cut -d ' ' -f 2 r2.sh | xargs); sh -c '\(launch)'", "beside"),
        ("cut -c 8- r2.sh > e; docker run --env-file e image \(launch)", "beside"),
        ("[ -z \"$(ss -Hlt)\" ] || exit 1; A=idle \(launch)", "idle"),
        ("set -eu; cd /srv/x; env A=y /opt/venv/bin/\(launch)", "y"),
        ("source \"$(dirname \"${BASH_SOURCE[0]}\")/r2.sh\"; \(launch)", "beside"),
    ])
    func `bash decides what the engine gets`(script: String, value: String) throws {
        let imported = try Imported(script, "export A=beside", calls: ["FILE"])
        #expect(try imported.variable("A", of: .mixed) == value)
    }

    @Test(arguments: [
        ("docker run --rm -it --name e -v /a:/b --ipc=host team/engine:2", "team/engine:2"),
        ("podman run -d engine:3 numactl -N 0", "engine:3"),
        ("docker exec running", "IMAGE"),
    ])
    func `the remark on a container has the setting for its image`(start: String, image: String) throws {
        let remarks = try Imported("\(start) \(launch)").remarks
        #expect(remarks.contains { $0.contains("`engine: {image: \"\(image)\"}`") }, "\(remarks)")
    }

    @Test(arguments: [
        ("A=$(realpath \"$(dirname \"$0\")/../..\")/src", "<directory of the script>/../../src"),
        ("A=$PWD/lib", "<directory of the script>/lib"),
        ("A=$(git rev-parse --show-toplevel)/src", "<output of a missing program>/src"),
        ("A=/a:$PATH", "/a:<PATH of the node>"),
    ])
    func `what only the node knows becomes a placeholder with one remark`(assignment: String, value: String) throws {
        let imported = try Imported("\(assignment)\nexport A\n\(launch)")
        #expect(try imported.variable("A", of: .mixed) == value)
        let asking = imported.remarks.filter { $0.contains("A needs your own value") }
        #expect(asking.count == 1, "\(imported.remarks)")
    }

    @Test(arguments: [
        ("export A=$PWD/lib", true), ("export A=<key>", true), ("export A=/a:$PATH", true),
        ("export A='<think></think>'", false), ("export A='<|user|>'", false),
    ])
    func `validate refuses a placeholder that the import has left, and no token of a model`(
        line: String, isRefused: Bool
    ) throws {
        let directory = try TemporaryDirectory()
        let path = try directory.write("p.yaml", runImport(["\(line)\n\(launch)"]).out)
        let (console, printed) = testConsole()
        let code = withExtendedLifetime(directory) {
            runCommandLine(["profiles", "validate", path], on: console)
        }
        #expect((code != .success) == isRefused)
        #expect((printed.out + printed.complaints).contains("your own value") == isRefused)
    }

    @Test func `a directory of the node is not taken for one of the sandbox`() throws {
        let imported = try Imported("source /work/env.sh\nexport A=/work/lib\n\(launch)")
        #expect(imported.profile.source == ["/work/env.sh"] && imported.remarks.isEmpty)
    }

    @Test func `a file whose path comes from a missing program is not sourced`() throws {
        let imported = try Imported("B=$(mamba info --base)\n. $B/etc/hook.sh\nmamba activate e\n\(launch)")
        #expect(imported.profile.source.isEmpty)
        for remark in ["2:1: this file is left out", "3:1: mamba is left out; write the path"] {
            #expect(imported.remarks.contains { $0.hasPrefix("r.sh:\(remark)") })
        }
    }

    @Test func `a node that the script does not name may have a role of its own`() throws {
        let imported = try Imported(
            "M=decode; [ $(hostname -I) = 10.0.0.1 ] && M=prefill\n\(launch) --disaggregation-mode $M"
        )
        #expect(imported.profile.topology == "1P1D")
    }

    @Test func `a script extends the search paths of the node`() throws {
        let imported = try Imported(
            "export PATH=/a:$PATH OPP_PATH=$OPP_PATH:/b\nexport LD_LIBRARY_PATH=\"/c:${LD_LIBRARY_PATH:-}\"\n\(launch)"
        )
        #expect(
            imported.profile.roles[0].environment.map(\.value) == [
                "/c:{inherited}", "{inherited}:/b", "/a:{inherited}",
            ])
    }

    @Test(arguments: [["FILE prefill", "FILE decode"], ["FILE prefill", "ROLE=decode FILE2"]])
    func `several calls make one deployment, and share no variable`(calls: [String]) throws {
        let imported = try Imported(
            "[ $1 = prefill ] && export A=1\n\(launch) --disaggregation-mode $1",
            "\(launch) --disaggregation-mode $ROLE", calls: calls)
        #expect(imported.profile.topology == "1P1D")
        #expect(try imported.variable("A", of: .prefill) == "1")
        #expect(try imported.role(.decode).environment == [])
    }

    @Test(arguments: [
        ("[ -n \"$1\" ] || { echo name a role; exit 2; }\n\(launch)", "the script reads its arguments"),
        ("echo\nexit 3\n\(launch)", "r.sh:2:1: the script ended with exit code 3, and did not reach SGLang at line 3"),
        ("while :; do :; done\n\(launch)", "was stopped in a loop without an end"),
        ("echo hello", "there is no command that starts SGLang"),
        (
            "ASCEND_RT_VISIBLE_DEVICES=0 \(launch) --port 8001 &\nASCEND_RT_VISIBLE_DEVICES=1 \(launch) --port 8002",
            "ASCEND_RT_VISIBLE_DEVICES of mixed is 1 in the script, and 0 in the profile"
        ),
    ])
    func `a script that gives no right profile is refused with the reason`(script: String, reason: String) throws {
        let result = try runImport([script])
        #expect(result.code == .usage && result.remarks.contains(reason), "\(result.remarks)")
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
        #expect(imported.profile.model == "Small")
        #expect(imported.profile.environment == [NamedValue("A", "1")])
        #expect(try imported.variable("B", of: .prefill) == "2", "a listing is for its own node")
    }

    @Test(arguments: ["--tp-size", "--nnodes", "--port", "--dist-init-addr a:", "--base-gpu-id"])
    func `absurd numbers do not stop the import`(flag: String) throws {
        let number = flag.hasSuffix(":") ? "9223372036854775807" : " 9223372036854775807"
        let result = try runImport(["\(launch) \(flag)\(number) --pp-size 60000 --dp 60000"])
        #expect(result.code == .usage && result.out.hasPrefix("profile: "))
    }

    @Test(arguments: [
        ("Model: A\n\(launch) --tp 2\n**Model**: B\n\(launch) --tp 2", "2, 4"),
        ("\(launch) --tp 2 --port 8001\n\(launch) --tp 2 --port 8002", "1, 2"),
        ("```\n\(launch) --tp 4\n```\n```\n\(launch) --tp 2\n```", "2, 5"),
    ])
    func `the deployments of a page are listed, and one can be chosen`(page: String, lines: String) throws {
        #expect(try runImport([page]).remarks.contains("2 deployments, at the lines \(lines)\n"))
        #expect(try Imported(page, options: ["--deployment", "2"]).role(.mixed).devices == .count(2))
    }

    @Test(arguments: ProfileCatalog.firstPage)
    func `the rendered scripts of a published deployment give it back`(name: String) throws {
        let directory = try TemporaryDirectory()
        let published = try ProfileCatalog.profile(named: name)
        let nodes = (1...published.nodesNeeded).map { "192.0.2.\($0)" }
        let options = "--nodes \(nodes.joined(separator: ",")) --interface eth7 --model /m"
        let files = try nodes.map {
            try directory.write("\($0).sh", runLine("render \(name) \(options) --node \($0)").1.out)
        }
        let (code, printed) = runLine("profiles import \(files.joined(separator: " "))")
        try #require(code == .success, "\(printed.complaints)")
        let profile = try Profile.parse(printed.out, file: "imported.yaml")
        #expect(profile.topology == published.topology && profile.cards == published.cards)
    }
}
