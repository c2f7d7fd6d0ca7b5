// The descriptions of the commands that change the nodes of the cluster. Any agent accepts them. The leader decides
// whether a change is safe.

extension OptionSpec {
    static let superPod = OptionSpec(
        "super-pod", value: "ID", "the super pod of the node, if the other nodes name theirs")
    static let forcedRemoval = OptionSpec(
        "force", "remove the node even if it holds a rank of a running group; that group ends")
    static let asOnlyVoter = OptionSpec("as-only-voter", "make this node the only voter")
    static let acceptLoss = OptionSpec(
        "accept-loss", "recover; orders that only the lost voters have received are lost")
}

extension CommandSpec {
    static let membersAdd = CommandSpec(
        name: "members add", run: orderMembers, summary: "add a node to the cluster",
        discussion: """
            The configuration file of the new node must list this node and the present nodes, and contain
            `join: true`. When the agent of the new node runs, it receives the Raft log, and the node is a
            spare. It gets a vote if fewer than five nodes vote. If a removed node had the same name, the new
            node replaces it.
            """,
        options: [.socket, .superPod, .json],
        positionals: [
            PositionalSpec("NAME", "the name of the node in its own file"),
            PositionalSpec("ADDRESS", "the address of the node in its own file"),
        ],
        examples: ["glm-agent members add node-5 10.0.0.5": "add node-5"])

    static let membersRemove = CommandSpec(
        name: "members remove", run: orderMembers,
        summary: "remove a node from the cluster permanently",
        discussion: """
            The node loses its vote, and then stops its engines. If the node is down now, it does this when it
            comes back. The command is rejected if too few of the other voters answer. It is also rejected if
            the node holds a rank of a running group. With --force, this group ends, and restarts when another
            node can take the rank.
            """,
        options: [.socket, .forcedRemoval, .json], positionals: [.member],
        examples: [
            "glm-agent members remove node-4": "remove node-4",
            "glm-agent members remove --force node-2": "even if prefill-0 must restart",
        ])

    static let membersPromote = CommandSpec(
        name: "members promote", run: orderMembers, summary: "allow a demoted node to vote again",
        options: [.socket, .json], positionals: [.member],
        examples: ["glm-agent members promote node-5": "when node-5 is reliable again"])

    static let membersDemote = CommandSpec(
        name: "members demote", run: orderMembers,
        summary: "take the vote from a node; it still receives the log",
        options: [.socket, .json], positionals: [.member],
        examples: ["glm-agent members demote node-1": "if the disk of node-1 is slow"])

    static let membersLead = CommandSpec(
        name: "members lead", run: orderMembers, summary: "make a node the leader",
        discussion: "The node must be a voter. No engine is affected.",
        options: [.socket, .json], positionals: [.member],
        examples: ["glm-agent members lead node-2": "before you work on node-1, the leader"])

    static let recover = CommandSpec(
        name: "recover", run: recoverState, summary: "continue after most voters are lost forever",
        discussion: """
            Use this command only if most voters will never come back. If only their disks are lost, and their
            agents start again, the cluster continues by itself.

            Stop all remaining agents. Run this command on the node with the most complete Raft log. The
            command makes this node the only voter, and removes all other nodes from the cluster. Orders that
            this node has not received are lost. If the lost voters come back after all, there are two
            clusters. Without --accept-loss, the command changes nothing, and shows what it would do.

            Then start the agent of this node. On each other remaining node, remove the directory `consensus`
            below the state directory, and write `join: true` into the configuration file. Keep the directory
            `shards`: it contains the records of the running engines. Then start the agent, and add the node
            with `glm-agent members add`. Add nodes with running engines first, and spares last. Running
            engines continue.
            """,
        options: [.config, .asOnlyVoter, .acceptLoss, .json],
        examples: [
            "glm-agent recover --as-only-voter": "show how complete the log of this node is",
            "glm-agent recover --as-only-voter --accept-loss": "do it",
        ])
}
