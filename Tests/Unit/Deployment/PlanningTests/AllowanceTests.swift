// What the configuration file of a node allows a deployment to use.

import Ascend
import Base
import Planning
import Profiles
import Testing

@Suite struct AllowanceTests {
    private static func deployment(
        _ engine: EngineKind = .rehearsal, model: String = "/data/glm", _ change: (inout Profile) -> Void = { _ in }
    ) -> Deployment {
        var profile = ProfileCatalog.published[0]
        change(&profile)
        return Deployment(profile: profile, modelPath: model, engine: engine)
    }

    private static func variable(_ name: String, _ value: String) -> Deployment {
        deployment { $0.environment.append(NamedValue(name, value)) }
    }

    private static func image(_ name: String, options: [String]? = nil, mounts: [String] = []) -> Deployment {
        deployment(.container(ContainerImage(name: name, dockerOptions: options, mounts: mounts)))
    }

    private func refusal(to deployment: Deployment, _ lists: [AllowList: [String]] = [:]) -> String? {
        Allowance(own: Self.image("hub:5000/sglang:1"), lists: lists)
            .refusal(to: deployment, on: NodeID("node-1"))?.text
    }

    @Test func `every published profile, other weights and another tag need no setting`() {
        let image = Self.image("hub:5000/sglang:1").engine
        let published = ProfileCatalog.published.map { profile in
            Self.deployment(image) { $0 = profile }
        }
        let changed = [
            Self.deployment(model: "/data/glm-2"), Self.image("hub:5000/sglang:2"),
            Self.variable("HCCL_BUFFSIZE", "900"),
        ]
        for deployment in published + changed { #expect(refusal(to: deployment) == nil) }
    }

    private static let refused: [(Deployment, AllowList, String)] = [
        (deployment(.sglang), .programs, "sglang"),
        (variable("http_proxy", "10.0.0.66:8080"), .settings, "http_proxy"),
        (image("hub:5000/sglang:1", mounts: ["/data/other"]), .directories, "/data"),
        (deployment(.command(["sh", "-c", "id"])), .programs, "sh"),
        (deployment { $0.command = ["python3", "-c", "pass"] }, .programs, "python3 -c"),
        (deployment { $0.router?.command = ["nc", "-l"] }, .programs, "nc"),
        (deployment { $0.source = ["/data/run.sh"] }, .programs, "/data/run.sh"),
        (deployment(model: "/tmp/code"), .directories, "/tmp"),
        (deployment(model: "/database"), .directories, "/database"),
        (deployment { $0.arguments.append(Argument("--tokenizer-path", ["/tmp/t"])) }, .directories, "/tmp"),
        (variable("ASCEND_CUSTOM_OPP_PATH", "/data/glm/a"), .settings, "ASCEND_CUSTOM_OPP_PATH"),
        (deployment { $0.benchmark?.command = ["sh", "x"] }, .programs, "sh"),
        (deployment { $0.store?.command = ["sh", "x"] }, .programs, "sh"),
        (deployment { $0.router?.command = ["python3", "-m", "sglang.launch_server"] }, .programs, "python3"),
        (variable("PATH", "{model}:{inherited}"), .settings, "PATH"),
        (variable("ASCEND_OPP_PATH", "tmp{inherited}"), .settings, "ASCEND_OPP_PATH"),
        (variable("LD_PRELOAD", "x.so"), .settings, "LD_PRELOAD"),
        (variable("PYTHONPATH", "{model}"), .settings, "PYTHONPATH"),
        (deployment { $0.sysctl = [NamedValue("kernel.core_pattern", "x")] }, .settings, "kernel.core_pattern"),
        (image("hub:5000/other:1"), .images, "hub:5000/other"),
        (image("hub:5000/sglang:1", options: ["--pid=host"]), .settings, "docker_options"),
        (image("hub:5000/sglang:1", mounts: ["/etc"]), .directories, "/etc"),
    ]

    @Test(arguments: refused.indices)
    func `another program, directory, image or setting needs an entry in the file`(case index: Int) {
        let (deployment, kind, entry) = Self.refused[index]
        let text = refusal(to: deployment)
        #expect(text?.contains("allow.\(kind.rawValue)") == true, "\(entry): \(text ?? "allowed")")
        #expect(refusal(to: deployment, [kind: [entry]]) == nil)
    }

    @Test(arguments: [
        "{model}/../../etc", "{model}/.{store}./etc", "/data/glm/a:/tmp/b", "/data/glm/a,src=/",
    ])
    func `a path cannot leave the allowed directories`(path: String) {
        let deployment = Self.deployment {
            $0.arguments.append(Argument("--tokenizer-path", [path]))
        }
        #expect(refusal(to: deployment)?.contains("allow.directories") == true)
    }

    @Test func `a refusal shows no key`() {
        let url = Self.deployment {
            $0.arguments.append(Argument("--tokenizer-path", ["https://PRIVATE@host/tokenizer"]))
        }
        #expect(refusal(to: url)?.contains("PRIVATE") == false)
        let text = refusal(to: Self.deployment(.command(["run", "--api-key", "PRIVATE"])))
        #expect(text?.contains("`run --api-key <secret>`") == true)
    }
}
