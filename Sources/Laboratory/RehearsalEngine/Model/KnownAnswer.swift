// Computes in one process the answer that a correct deployment must give. It uses the same arithmetic as the
// distributed engine but none of its network code.

/// The expected completion for a prompt.
public enum KnownAnswer {
    /// Computes the expected completion.
    /// - Parameters:
    ///   - prompt: the text of the prompt.
    ///   - maxTokens: the number of tokens to generate, at least 1.
    ///   - prefill: the world that processes the prompt and generates the first token. Nil for a mixed deployment.
    ///   - decodeOrMixed: the world that generates the other tokens.
    /// - Returns: the generated text, without the prompt.
    public static func expected(
        prompt: String, maxTokens: Int, prefill: WorldShape?, decodeOrMixed: WorldShape
    ) -> String {
        let limit = max(1, maxTokens)
        guard let prefill else {
            return Vocabulary.text(of: run(ToySequence(prompt: prompt, tokenLimit: limit), on: decodeOrMixed).tokens)
        }
        let handedOver = run(ToySequence(prompt: prompt, tokenLimit: 1), on: prefill).cache
        let sequence = ToySequence(continuing: handedOver, tokenLimit: limit)
        return Vocabulary.text(of: run(sequence, on: decodeOrMixed).tokens)
    }

    /// The prompt that the chat endpoint makes from the messages.
    public static func chatPrompt(_ messages: [(role: String, content: String)]) -> String {
        messages.map { "<|\($0.role)|> \($0.content)" }.joined(separator: "\n") + "\n<|assistant|>"
    }

    private static func run(_ sequence: ToySequence, on shape: WorldShape) -> ToySequence {
        let marks = shape.marks
        var sequence = sequence
        while !sequence.isComplete {
            let outputs = sequence.work(in: shape).map { work in
                let choices = ToyModel.route(work.value, layer: work.layer)
                let results = choices.map { work.forExpert($0, in: shape).expertOutput(marks) }
                return ToyModel.combine(work.value, choices, results, owner: marks[work.device])
            }
            _ = sequence.finishLayer(outputs)
        }
        return sequence
    }
}
