// GLM expects `[gMASK]<sop>` before every text, and predicts much worse without it. Its tokenizer does not add these
// tokens. Its chat template does, so the tests take them from there.

import Base
public import EventLoop

/// Reads the prefix of each model once.
public final class ModelPrefixes {
    /// A storage that hangs must not stop the tests.
    private static let timeLimit = Duration.seconds(2)
    private static let limitBytes = 64

    private let loop: Loop
    private let queue: FileQueue
    private var known: [String: String] = [:]
    private var reading: Set<String> = []
    private var waiting: [String: [(String) -> Void]] = [:]
    private var timers: [String: LoopTimer] = [:]

    public init(_ loop: Loop) {
        self.loop = loop
        queue = FileQueue(loop)
    }

    /// `directory` has the files of the tokenizer. The prefix is empty if the model has none, or if it cannot be read
    /// now.
    public func prefix(in directory: String, completion: @escaping (String) -> Void) {
        if let prefix = known[directory] { return completion(prefix) }
        waiting[directory, default: []].append(completion)
        timers[directory] = timers[directory] ?? loop.after(Self.timeLimit) { [weak self] in self?.finish(directory) }
        guard reading.insert(directory).inserted else { return }
        queue.compute({ Self.template(in: directory).map(Self.prefix(ofTemplate:)) }) {
            [weak self] prefix in
            self?.known[directory] = prefix
            self?.reading.remove(directory)
            self?.finish(directory)
        }
    }

    public func close() {
        waiting = [:]
        timers = [:]
    }

    private func finish(_ directory: String) {
        timers[directory] = nil
        for completion in waiting.removeValue(forKey: directory) ?? [] {
            completion(known[directory] ?? "")
        }
    }

    /// Nil if neither file can be read. Transformers prefers the first.
    static func template(in directory: String) -> String? {
        if let text = try? Files.text("\(directory)/chat_template.jinja") { return text }
        guard let settings = try? JSONValue(parsing: Files.read("\(directory)/tokenizer_config.json"))
        else { return nil }
        return settings["chat_template"]?.stringValue ?? ""
    }

    /// The special tokens that a template writes before its first statement.
    static func prefix(ofTemplate template: String) -> String {
        var rest = template.drop(while: \.isWhitespace)
        while rest.hasPrefix("{#"), let end = rest.firstRange(of: "#}") {
            rest = rest[end.upperBound...].drop(while: \.isWhitespace)
        }
        if rest.hasPrefix("{{") { rest = rest.drop { "{- '\"".contains($0) } }
        let head = rest.prefix { !$0.isWhitespace && !"{'\"".contains($0) }
        guard let first = head.first, let last = head.last, head.utf8.count <= limitBytes else {
            return ""
        }
        return "[<".contains(first) && "]>".contains(last) ? String(head) : ""
    }
}
