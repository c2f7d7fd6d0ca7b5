// All commands of the program, in the order of the help.

import Fleet
import Shell

extension ArgumentParser {
    /// The command line of glm-agent.
    static let glmAgent = ArgumentParser(
        groups: [
            "Every day": [.apply, .status, .why, .logs, .restart, .doctor],
            "Now and then": [.initialize, .client, .weights, .maintain, .upgrade, .pause, .resume],
            "Look closer": [.events, .top, .plan, .inventory, .explain],
            "Change the deployment": [
                .deployment, .scale, .stop, .start, .wait, .profiles, .profilesShow,
                .profilesValidate, .profilesImport, .render,
            ],
            "Maintain the nodes": [
                .drain, .cordon, .uncordon, .members,
                .membersJoinToken, .membersRemove, .membersRevoke, .recover,
            ],
            "Set up": [.watch, .check, .uninstall, .run, .token, .certificate, .haproxy],
            "Test": [.rehearse, .drill, .bench, .notify],
            "About this program": [.help, .version, .manual, .completions],
        ],
        hidden: [
            .names, .record, .relay, .checkEndpoint, .examineNode, .weightsJob, .weightsSend, .untune, .shim,
            .shimStage,
            .imageInventory, .warmWeights, .rehearsalEngine,
        ],
        defaultCommand: "help")
}

// MARK: - The agent and what it knows

extension CommandSpec {
    static let run = CommandSpec(
        name: "run", run: runAgent, summary: "run the agent of this node",
        discussion: """
            The configuration file may be the same on every node: each agent finds its own entry by the addresses of its
            host. The agent stays in the foreground. When it ends, systemd restarts it, and the engines continue to run.
            `glm-agent` without a command does the same on a node that has its file and no agent.
            """,
        options: [.nodeConfig, .withInput], ownExitCodes: [.stateDirectory, .duplicate],
        examples: [
            "glm-agent run": "use \(defaultConfiguration)",
            "glm-agent run --config ./agent.yaml": "use another file",
        ])

    static let check = CommandSpec(
        name: "check", run: checkConfiguration,
        summary: "check the configuration file before the agent runs",
        discussion: """
            This command reads the file as `run` does. It also checks what the file names on this host: the
            addresses, the interface, the command of the engine, the secret, the weights and the ports.
            On a machine that is none of its nodes, it checks only the file. It starts and changes nothing.
            """,
        options: [.config, .json], canFail: false,
        examples: [
            "glm-agent check": "show every mistake with its line",
            "glm-agent check --config ./agent.yaml --json": "print the result as JSON",
        ])

    static let status = CommandSpec(
        name: "status", run: showStatus, summary: "show the state of the cluster",
        discussion: """
            Any agent can answer, even without a quorum. The line `as of` shows how old the information is.
            An agent that is cut off from the others may show old information; --confirmed prevents this.
            A terminal wraps long lines, a pipe gets them whole. Later versions may add fields to the JSON
            output, but never rename one. The exit code is also 3 while a fallback runs.
            """,
        options: [.socket, .config, .json, .watch, .confirmed, .unfolded], ownExitCodes: [.notReady],
        examples: ["glm-agent status": "show the groups, the router and the nodes"])

    static let members = CommandSpec(
        name: "members", run: showMembers,
        summary: "show the nodes, their roles, and where their files differ",
        discussion: """
            ROLE is one of
              leader    leads the cluster, and votes
              voter     votes
              learner   receives the Raft log, but does not vote
              joining   was added, but has not been reached yet
              leaving   was removed, but has not left yet
            """,
        options: [.socket, .config, .json, .confirmed],
        examples: ["glm-agent members --json": "print the result as JSON"])

    static let plan = CommandSpec(
        name: "plan", run: showPlan,
        summary: "show where each rank runs",
        options: [.socket, .config, .json, .confirmed],
        examples: ["glm-agent plan": "show every address and port, and why each rank runs there"])

    static let why = CommandSpec(
        name: "why", run: showWhy, summary: "show why a group failed or waits, and what to do",
        discussion: """
            This command tells what failed first and where, the deciding line, why, and what to do. It uses
            the logs of all ranks. A group that has not failed shows what it waits for. The file of --bundle
            has the evidence, the versions, the doctor's result, the status, the events, the profile, and the
            end of the log of each rank and its agent. A table shows the phases of the last starts on each node.
            Logs may have prompts and answers, so the file keeps only their known phrases, unless --raw-logs is given.
            Without GROUP, the command lists all problems of the cluster, as the web page does.
            """,
        options: [.socket, .config, .json, .slow, .evidence, .bundle, .bundleFile, .rawLogs],
        positionals: [
            PositionalSpec("GROUP", optional: true, completion: .group, "the group, as status names it; or router")
        ], ownExitCodes: [.notReady],
        examples: [
            "glm-agent why prefill-0": "after prefill-0 has restarted",
            "glm-agent why --slow": "when answers take too long",
        ])

    static let events = CommandSpec(
        name: "events", run: showEvents, summary: "show what happened, oldest first",
        discussion: """
            With --restarts, each line shows one restart: its cause, who decided on it, and how long each part
            took. The parts are: from the failure until its detection, until all ranks had ended, until the
            next launch, and until the group served. Then follows the mean time to repair of each group.
            The cluster keeps the last 200 restarts.
            """,
        options: [.socket, .config, .json, .follow, .since, .restarts],
        examples: [
            "glm-agent events -f": "follow elections, starts, failures and commands",
            "glm-agent events --since 8h": "show what happened in the last eight hours",
            "glm-agent events --restarts": "show the cause and duration of every restart",
        ])

    static let restart = CommandSpec(
        name: "restart", run: restartGroup, summary: "restart a group on all its nodes",
        discussion: """
            The next generation loads on free nodes, passes a probe and gets the requests. Then the old one
            finishes its requests and ends. Without free nodes, the group stops if its role has other groups.
            Otherwise it borrows nodes from a role that has several groups, and gives them back.

            The command first shows these steps. If they interrupt the service, it asks for confirmation; in a
            script, use --yes. It waits until the change is complete. It also restarts a group that has failed too
            often, because it resets the restart budget of the group.
            """,
        options: OptionSpec.replacing, positionals: [.group],

        examples: ["glm-agent restart prefill-1": "restart all ranks of prefill-1"])

    static let start = CommandSpec(
        name: "start", run: startGroups, summary: "start a stopped group, or the whole deployment",
        discussion: "This command waits until the started groups serve.",
        options: OptionSpec.previewing + OptionSpec.waiting, positionals: [.anyGroup],
        examples: ["glm-agent start decode-0": "start decode-0 again"])
}

// MARK: - Without an agent

extension CommandSpec {
    static let explain = CommandSpec(
        name: "explain", run: explainError,
        summary: "explain an error code or a log, without an agent",
        discussion: """
            This command knows the errors of SGLang, PyTorch, HCCL and CANN. For a log, it names the line that
            explains the failure, and leaves out those that only follow from it. Give the logs of all ranks
            together: often the reason is in the log of another rank than the exception.
            """,
        options: [.json],
        positionals: [
            PositionalSpec(
                "WHAT", repeats: true, completion: .file, "an error code, a log line in quotation marks, or log files")
        ], canFail: false,
        examples: [
            "glm-agent explain EI0006": "show what the code means, and what to do",
            "glm-agent explain 507011": "explain a return code of the runtime",
            "glm-agent explain node-1.log node-2.log": "name the cause in these logs",
        ])

    static let profiles = CommandSpec(
        name: "profiles", run: listProfiles, summary: "list the published profiles",
        options: [.json, .names], canFail: false,
        examples: [
            "glm-agent profiles": "show cards, nodes, mode, dataset and TPOT",
            "glm-agent profiles --names": "print only the names, for a script",
        ])

    static let profilesShow = CommandSpec(
        name: "profiles show", run: showProfile,
        summary: "print a published profile as a profile file",
        options: [.json],
        positionals: [PositionalSpec("NAME", completion: .profile, "a published name")],
        canFail: false,
        examples: [
            "glm-agent profiles show glm-5.1-w4a8-1p1d-32p-in16k-out1k-50ms > mine.yaml":
                "begin your own profile with a copy of a published one"
        ])

    static let profilesValidate = CommandSpec(
        name: "profiles validate", run: validateProfile, summary: "check your own profile",
        discussion: """
            A misspelt argument of the engine or the router is an error, because the process would end at its
            start. A misspelt environment variable, CPU governor or hardware name is a warning.
            """,
        options: [.strict, .json],
        positionals: [PositionalSpec("FILE", completion: .file, "the profile")], canFail: false,
        examples: [
            "glm-agent profiles validate mine.yaml": "show every mistake with its line",
            "glm-agent profiles validate --strict mine.yaml": "a check for a script",
        ])

    static let profilesImport = CommandSpec(
        name: "profiles import", run: importProfile,
        summary: "make a profile from launch scripts, or from a page with them",
        discussion: """
            bash runs each script in a sandbox, once for each node address that it names. Nothing takes effect. The
            profile goes to standard output. Standard error names each line that import has left out or had to
            guess. The exit code is 2 if the profile starts something else than the scripts.
            """,
        options: [.profileName, .deploymentNumber],
        positionals: [
            PositionalSpec(
                "FILE", repeats: true, completion: .file,
                "a file of the deployment, or a call in quotation marks: \"VARIABLE=VALUE FILE ARGUMENT\""
            )
        ], canFail: false,
        examples: [
            "glm-agent profiles import prefill.sh decode.sh router.sh > our-model.yaml":
                "begin a profile for another model",
            "glm-agent profiles import \"run.sh prefill\" \"run.sh decode\"":
                "give a script its arguments",
        ])

    static let render = CommandSpec(
        name: "render", run: renderProfile,
        summary: "print the commands for each node, without an agent",
        discussion: """
            Without --json, the output is one bash script for each node, and every difference from the
            publication with its reason. The scripts need no agent. The script of the router's node also
            starts the router. `bash NODE.sh router` and router.sh start only the router.

            --output writes the key of `api_key_file` beside the scripts. It replaces only files that it has written
            itself, and that nobody has edited. For the file of a cluster, it asks the agents over ssh which
            SGLang runs.
            """,
        options: [
            .profileFile, .nodes, .interface, .model, .sglang, .node, .output, .overwrite, .ssh, .json,
        ],
        positionals: [
            PositionalSpec("PROFILE", optional: true, completion: .profile, "a published name, or a file for `apply`")
        ],
        examples: [
            "glm-agent render glm-5.1-w4a8-1p1d-32p-in16k-out1k-50ms "
                + "--nodes 10.0.0.1,10.0.0.2,10.0.0.3,10.0.0.4 --interface eth0 --model /data/glm-5.1":
                "print the four scripts of a 1P1D deployment",
            "glm-agent render agent.yaml --interface eth0 --output scripts":
                "write the scripts of your cluster, with its overrides",
            "glm-agent render --profile mine.yaml --nodes a=10.0.0.1,b=10.0.0.2 "
                + "--interface eth0 --model /data/glm-5.1 --output scripts":
                "write scripts/a.sh and scripts/b.sh, to copy to the nodes",
        ])

    static let rehearse = CommandSpec(
        name: "rehearse", run: runRehearsal,
        summary: "run a test cluster on this machine, without NPUs",
        discussion: """
            This command starts real agents, each at its own 127.x address. They find each other, elect a
            leader, plan, and launch the built-in engine. Then the command sends a request through the router,
            and compares the answer with the known correct one. Each node has its files in DIR/NODE. To ask
            a node, use `glm-agent status --socket DIR/NODE/agent.sock`. When the command ends, it stops
            everything that it has started. In the live view, the key x takes a node away or brings it back.
            """,
        options: [.profileFile, .once, .directory, .spares, .secondGroups, .keyFile, .timeLimit, .json],
        positionals: [
            PositionalSpec(
                "PROFILE", optional: true, completion: .profile, "a published name (default: \(rehearsedByDefault))")
        ],
        examples: [
            "glm-agent rehearse": "show the status of the cluster until Ctrl-C",
            "glm-agent rehearse --second-groups yes": "see that the service goes on without a node",
            "glm-agent rehearse \(rehearsedByDefault) --once": "a check for a script",
        ])

    static let doctor = CommandSpec(
        name: "doctor", run: examine,
        summary: "find what would prevent a launch, and what to do about it",
        discussion: """
            The doctor makes sixteen checks on all nodes and between them. It checks who holds the dies,
            addresses, ports, the fabric, TLS switches, versions, health, the environment, the transfer store,
            limits, weights, settings, clocks and names. The preflight checks whether the installed
            SGLang accepts the planned commands and the model.
            With FILE, the doctor logs in to the nodes with ssh, and installs nothing. If their cluster has
            already launched an engine, it asks the agents about the deployment in force instead.
            It changes nothing. If it cannot find something out, it reports this as unknown.
            The exit code is 3 if there is an error. With --strict, it is also 3 if there is a warning or an
            unknown fact.
            """,
        options: [.socket, .config, .local, .root, .model, .preflight, .strict, .ssh, .json],
        positionals: [
            PositionalSpec("FILE", optional: true, completion: .file, "an agent.yaml whose nodes need no agent yet"),
            .archives,
        ],
        ownExitCodes: [.notReady],
        examples: [
            "glm-agent doctor": "check the cluster before a launch or after a failure",
            "glm-agent doctor agent.yaml": "check the nodes before anything is installed",
            "glm-agent doctor --preflight": "also ask SGLang if the deployment turns that off",
            "glm-agent doctor --local --model /data/glm-5.1": "check a host without an agent",
        ])

    static let inventory = CommandSpec(
        name: "inventory", run: showInventory,
        summary: "show the hardware, versions and settings of a node",
        discussion: """
            Without NODE, this command examines this host, and needs no agent. It calls npu-smi and hccn_tool,
            reads files, and changes nothing. If it cannot find something out, it gives the reason. As root, it
            also shows which processes have the driver open.

            With NODE, it shows the inventory that this node last sent to the leader. The node may be down now.
            """,
        options: [.socket, .config, .root, .model, .json],
        positionals: [
            PositionalSpec("NODE", optional: true, completion: .node, "a node of the cluster (default: this host)")
        ],
        examples: [
            "glm-agent inventory": "show the dies, versions and settings of this host",
            "glm-agent inventory node-3": "show node-3, even if it is down now",
            "glm-agent inventory --model /data/glm-5.1 --json":
                "print everything, with the weights, to compare nodes",
        ])

    static let version = CommandSpec(
        name: "version", run: showVersion, summary: "print the version of this program",
        options: [.json], canFail: false, examples: ["glm-agent version": "print one line"]
    )

    static let help = CommandSpec(
        name: "help", run: showHelp, summary: "list the commands, or explain one command",
        options: [.allCommands],
        positionals: [
            PositionalSpec(
                "COMMAND", optional: true, completion: .command,
                "the command; or agent.yaml, for all settings of the configuration file"),
            PositionalSpec("WORD", optional: true, "the second word of the command, as in profiles show"),
        ], canFail: false,
        examples: [
            "glm-agent help status": "explain the command status",
            "glm-agent help agent.yaml > agent.yaml": "begin a configuration file",
            "glm-agent help clients": "see which calls of clients work",
            "glm-agent help sessions": "see how a conversation stays with its cache",
        ])
}

// MARK: - For shells

extension CommandSpec {
    static let completions = CommandSpec(
        name: "completions", run: printCompletions,
        summary: "print the completion script for a shell",
        positionals: [
            PositionalSpec("SHELL", completion: .words(Shell.allCases.map(\.rawValue)), "bash, zsh or fish")
        ], canFail: false,
        examples: [
            "glm-agent completions bash > /etc/bash_completion.d/glm-agent":
                "install it for every user"
        ])

    static let manual = CommandSpec(
        name: "man", run: printManual, summary: "print the manual page", canFail: false,
        examples: ["glm-agent man | man -l -": "read the manual page"])
}

// MARK: - Hidden

extension CommandSpec {
    static let names = CommandSpec(
        name: "names", run: printNames, summary: "print names for the completion of arguments",
        options: [.socket, .config],
        positionals: [
            PositionalSpec("WHAT", completion: .words(["group", "node", "shard"]), "group, node or shard")
        ])

    static let record = CommandSpec(
        name: "record", run: recordChange,
        summary: "write a change of the nodes' files into the events",
        options: [.socket, .renew],
        positionals: [PositionalSpec("TEXT", optional: true, "what is changed")]
    )

    static let relay = CommandSpec(
        name: "relay", run: runRelay, summary: "pass requests from ssh to the agent", options: [.socket])

    static let checkEndpoint = CommandSpec(
        name: "check-endpoint",
        run: {
            try $0.checkEndpoint($0.subject, from: $0.arguments.positionals[1])
            return .success
        }, summary: "ask the network whether an address is free",
        positionals: [
            PositionalSpec("ENDPOINT", "the address"),
            PositionalSpec("OWN", "the address of this node"),
        ])

    static let shim = CommandSpec(
        name: "shim", run: runShim, summary: "the process between an agent and one shard", takesAnything: true)

    static let shimStage = CommandSpec(
        name: "shim-exec", run: runShimStage, summary: "the last steps before a shard's engine", takesAnything: true)

    static let imageInventory = CommandSpec(
        name: "image-inventory", run: showImageInventory,
        summary: "the inventory inside a container", takesAnything: true)

    static let warmWeights = CommandSpec(
        name: "warm-weights", run: runWarmingPass, summary: "read the weights into the page cache", takesAnything: true)

    static let rehearsalEngine = CommandSpec(
        name: "rehearsal-engine", run: runRehearsalEngine,
        summary: "the built-in engine and router",
        takesAnything: true)
}

/// The profile that `rehearse` uses if none is named.
let rehearsedByDefault = "glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms"
