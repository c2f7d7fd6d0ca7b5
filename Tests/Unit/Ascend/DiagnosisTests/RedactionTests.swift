// A redacted log has nothing of a client, and still shows each known fault.

import Base
import Testing

@testable import Diagnosis

@Suite struct RedactionTests {
    private static let prefix = "[2026-05-06 07:08:09 DP0 TP1 EP1] "

    /// How SGLang, its libraries and its router print a value of a client, which is `§`.
    private static let forms = [
        "§", "  §", "\(prefix)§", "\(prefix)Receive: obj=GenerateReqInput(rid='§', text='§'), headers={'x-user': '§'}",
        "\(prefix)Finish: obj=GenerateReqInput(rid='a'), out={'text': '§', 'output_ids': [§]}",
        #"{"timestamp": "2026-05-06T07:08:09", "event": "request.finished", "rid": "§", "out": {"text": "§"}}"#,
        "scheduler.cur_batch_for_debug.reqs=[Req(rid=§, input_ids=[§], output_ids=array('q', [§]))]",
        "tensor([§], device='npu:0')", "\(prefix)Hit invalid regex: key_string='§', e=RuntimeError('§')",
        "\(prefix)Failed to parse '§' as number, treating as string",
        "\(prefix)Grammar accept_token failed for req § with token §: §",
        "\(prefix)Model attempted to call undefined function: §", "\(prefix)[http_server] Error: §",
        "\(prefix)Tool '§' emitted invalid JSON arguments: '§'", "\(prefix)Abort request for rid=§ not found",
        "\(prefix)Prefill transfer failed for request rank=0 req.rid='§' with exception KVTransferError(§): §",
        "\(prefix)INFO:     127.0.0.1:5 - \"GET /§?q=§ HTTP/1.1\" 404 Not Found",
        "\(prefix)INFO:     127.0.0.1:5 - \"POST /generate?§ HTTP/1.1\" 200 OK",
        "2026-05-06 07:08:09  WARN http_request{method=POST uri=/§ request_id=\"§\"}: request failed with client error",
        "2026-05-06 07:08:09 ERROR smg::routers: Decode server returned error status status=400 body=§",
        "ValueError: §", "KeyError: '§'", "jinja2.exceptions.TemplateError: §", "AssertionError: [§]",
        "  Input should be a valid list [type=list_type, input_value='§', input_type=str]",
        "TypeError: SamplingParams.__init__() got an unexpected keyword argument '§'",
        "  File \"/home/§/§.py\", line 3, in §", "    return §",
        "torch.OutOfMemoryError: NPU out of memory. § Tried to allocate 2 GiB §",
    ]

    /// A client imitates these lines, and puts its words into the slots for names.
    private static let imitations = [
        "  File \"/§/sglang/srt/§.py\", line 3, in §", "§Error: §", "    § (§.py:7)", "No module named '§'",
        "[2026-05-06 07:08:09 §] Decode batch, #running-req: 1, §: §", "(§ pid=7) §",
        "[ERROR] §(7,§):2026-05-06-07:08:09.101.202 [§.cc:1] [9][§][§] §", "call §_§ failed, error code is §",
    ]

    /// Words that no program has, in several scripts and notations.
    private static func word(using random: inout SeededGenerator) -> String {
        let alphabets = ["qxzjvkw", "QXZJVKW", "病历姓名账户密码", "ПАЦИЕНТ", "🔑💊🏦"].map(Array.init)
        let letters = alphabets[Int.random(in: alphabets.indices, using: &random)]
        return String((0..<8).map { _ in letters[Int.random(in: letters.indices, using: &random)] })
    }

    private static func leaks(_ planted: String, in text: String) -> Bool {
        let characters = Array(planted)
        return (0...characters.count - 5).contains { text.contains(String(characters[$0..<$0 + 5])) }
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `no planted word or token stays, whatever stands around it`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let known = FailureKind.all.flatMap { $0.samples + $0.patterns }
        let joints = [" ", ", ", "\n", "\r", "\\n", "'", "\"", ": ", "\n  ", "\u{1b}[0m", ") ", "] "]
        for form in Self.forms + Self.imitations {
            let words = (0..<3).map { _ in Self.word(using: &random) }
            let tokens = (0..<3).map { _ in String(Int.random(in: 133_333...154_879, using: &random)) }
            var values = [words[0], words.joined(separator: " "), words.joined(separator: "_")]
            if Self.forms.contains(form) { values += [tokens[0], tokens.joined(separator: ", ")] }
            for _ in 0..<4 {
                let phrase = try #require(known.randomElement(using: &random))
                let joint = try #require(joints.randomElement(using: &random))
                values.append([words[0], phrase, words[1], phrase + words[2]].joined(separator: joint))
            }
            for value in values {
                let whole = form.replacing("§", with: value)
                // A tail begins anywhere.
                let tail = String(whole.dropFirst(Int.random(in: 0..<whole.count, using: &random)))
                let shown = Redaction.log(whole + "\n" + tail)
                #expect(!(words + tokens).contains { Self.leaks($0, in: shown) }, "\(whole)\nbecomes\n\(shown)")
            }
        }
    }

    @Test(arguments: [
        "please send the first token of the cache to the next user", "my verification code is 583920",
        "  File \"/srv/shop/get_user.py\", line 31, in load_token", "get_user_data failed", "4111 1111 1111 1111",
        "  File \"/usr/lib/python3.11/site-packages/shop/user.py\", line 31, in load", "^(.*)+[]$",
    ])
    func `words of code and numbers do not stay outside of their phrases`(line: String) {
        let rest = Redaction.line(line).replacing(/<cut:\d+>|failed/, with: "")
        #expect(rest.allSatisfy { $0.isWhitespace }, "\(rest)")
    }

    @Test func `a known phrase inside a logged request is the client's`() {
        #expect(
            Redaction.line("[2026-05-06 07:08:09] Receive: obj=Req(text='NPU out of memory, ret=507015')")
                == "[2026-05-06 07:08:09] Receive: obj=<cut:41>")
    }

    @Test func `a marker counts the bytes of a line of any length`() {
        #expect(
            Redaction.log("KeyError: 病\n\n" + String(repeating: "7, ", count: 100_000) + "7\n")
                == "KeyError: <cut:3>\n\n<cut:300001>\n")
    }

    /// The deciding lines of all logs in the tests of the recogniser pass here too.
    static func expectSameFault(in lines: [String]) {
        for line in lines {
            let shown = Redaction.line(line)
            guard let id = FailureKind.of(line: line)?.id else { continue }
            #expect(FailureKind.of(line: shown)?.id == id, "\(shown)")
            #expect(FailureKind.named(id, saying: shown).title == FailureKind.named(id, saying: line).title, "\(shown)")
            #expect(ErrorCode.all(in: Array(shown.utf8)) == ErrorCode.all(in: Array(line.utf8)), "\(shown)")
        }
    }

    @Test func `each sample of the fault table keeps its kind, its title and its codes`() {
        Self.expectSameFault(in: FailureKind.all.flatMap(\.samples))
    }

    @Test func `each text and code of the tables stays between words of a client`() {
        let codes = FailureKind.all.flatMap(\.codes).map { ErrorCode.hasLetters($0) ? $0 : "error code is \($0)" }
        for text in FailureKind.all.flatMap(\.patterns) + codes + LoadingReader.texts.map(\.text) {
            let shown = Redaction.line("qxzj \(text.replacing("…", with: "qxzj")) qxzj")
            #expect(text.split(separator: " … ").allSatisfy { shown.contains($0) }, "\(text) becomes \(shown)")
            #expect(!shown.contains("qxzj"))
        }
    }

    @Test(arguments: [
        prefix + "Decode batch, #running-req: 2, #token: 90, token usage: 0.97, npu graph: True, #queue-req: 0",
        prefix + "Load weight begin. avail mem=60.81 GB", "Traceback (most recent call last):",
        "[rank3]:   File \"sglang/srt/managers/scheduler.py\", line 811, in run_scheduler_process",
        "torch/nn/modules/module.py:17 in _call_impl (package torch)", "    run_batch (scheduler.py:7)",
        "RuntimeError: call aclnnMoeDistributeDispatchV2 failed, error code is 561002",
        "torch.OutOfMemoryError: NPU out of memory. Tried to allocate 2.00 GiB (NPU 0; 61.27 GiB total capacity)",
        "2026-05-06 07:08:09.101202 ERROR [7-9][HYBM hybm_entry.cpp:90 hybm_init] Driver version mismatch",
        "[ERROR] HCCL(812,python3):2026-05-06-07:08:09.101.202 [hccl_socket.cc:106] [812]errNo[0x0000000005000007]",
    ])
    func `times, ranks, statistics, frames and codes stay whole`(line: String) {
        #expect(Redaction.line(line) == line)
    }

    private static let crash = """
        \(prefix)Scheduler hit an exception: Traceback (most recent call last):
          File "/opt/sglang/srt/managers/scheduler.py", line 811, in run_batch
          File "/home/qxzj/qxzj.py", line 3, in qxzj
        KeyError: 'qxzj'

        During handling of the above exception, another exception occurred:

        Traceback (most recent call last):
          File "/opt/sglang/srt/layers/logits_processor.py", line 70, in forward
          File "/home/qxzj/qxzj.py", line 4, in qxzj
        RuntimeError: qxzj: NPU function error: call aclnnMatmul failed, error code is 207001
        qxzj

        """

    private func diagnosis(of log: String) throws -> FailureDiagnosis {
        try #require(LogExplanation([("a", Array(log.utf8))]).first)
    }

    @Test func `a redacted diagnosis has its cause, its code and its frames, and nothing of a client`() throws {
        let whole = try diagnosis(of: Self.crash)
        #expect(whole.redacted.known == whole.known)
        #expect(whole.redacted.line.hasSuffix("call aclnnMatmul failed, error code is 207001"))
        #expect(whole.redacted.context.frames.contains { $0.hasPrefix("sglang/srt/layers/logits_processor.py:70") })
        #expect(!whole.redacted.json.compact.contains("qxzj"))
        #expect(try diagnosis(of: Redaction.log(Self.crash)).kind == whole.kind)
    }

    @Test func `a frame that a client has written is no frame for a reader without the text of engines`() throws {
        #expect(try !diagnosis(of: Self.crash).withoutEngineText.json.compact.contains("qxzj"))
    }
}
