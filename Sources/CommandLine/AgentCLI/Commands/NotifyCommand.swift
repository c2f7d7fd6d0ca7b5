// `glm-agent notify`: tests the webhooks. The agent sends the message, so the test uses its proxy and certificates.

import Base
import ControlAPI
import Shell

extension OptionSpec {
    static let withSecrets = OptionSpec(
        "with-secrets", "also print keys, tokens and the URLs of webhooks, for a copy to edit")
}

extension CommandSpec {
    static let notify = CommandSpec(
        name: "notify", run: testWebhooks, summary: "send a test message to every webhook",
        discussion: """
            The agent of this node posts one message to each entry of `notify_file` and `notify`. The exit code
            is 1 if a receiver does not accept it. The leader sends the real messages, and the leader can
            change. So run this command on every node.
            """,
        options: [.socket, .config, .json],
        examples: ["glm-agent notify": "show the result for each webhook"])
}

private func testWebhooks(_ invocation: Invocation) throws -> ExitCode {
    let answer: NotifyAnswer = try invocation.control.post("/v1/notify", JSONValue.object([]))
    invocation.show(answer) { _ in
        answer.webhooks.map { "\($0.name): \($0.failure ?? "delivered")" }.text
    }
    return answer.webhooks.allSatisfy { $0.failure == nil } ? .success : .failure
}
