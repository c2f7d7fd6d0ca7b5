// Tests the output and the errors of `profiles` and `rehearse --profile`.

import Base
import EventLoop
import Glibc
import Profiles
import Testing
import YAML

@testable import AgentCLI
@testable import CommandSupport
@testable import Shell

/// An operator's own profile with a misspelt variable in line 4.
private let suspicious = """
    profile: mine
    extends: [glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms]
    environment:
      GLOO_SOCKET_TFNAME: eth0

    """

@Suite struct ProfileCommandTests {
    @Test func `the error for an unknown profile suggests a similar one and names no line`() {
        let near = "glm-5.1-w4a8-1p1d-32p-in64k-out1k-30ms"
        for line in ["profiles show \(near)", "rehearse \(near)"] {
            let (code, printed) = runLine(line)
            #expect(code == .usage)
            #expect(
                printed.complaints == "glm-agent: unknown profile \"\(near)\"; did you mean "
                    + "\"glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms\"?\n"
                    + "  `glm-agent profiles` lists them.\n")
        }
        let far = runLine("profiles show nope").1.complaints
        #expect(ProfileCatalog.names.allSatisfy { far.contains($0) })
        let some = runLine("profiles show 4p1d").1.complaints
        #expect(some.contains("contain it: glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms\n"))
    }

    @Test func `a misspelt variable causes one warning, and the profile is accepted`() throws {
        let directory = try TemporaryDirectory()
        let file = "\(directory.path)/p.yaml"
        try Files.replace(
            file,
            with: Array(
                """
                profile: mine
                extends: [glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms]
                environment:
                  HCCL_BUFSIZE: 3

                """.utf8))
        let (code, printed) = runLine("profiles validate \(file)")
        #expect(code == .success)
        #expect(printed.complaints.split(separator: "\n").count == 1, "\(printed.complaints)")
        #expect(printed.complaints.contains("did you mean \"HCCL_BUFFSIZE\"?"))
    }

    @Test func `an imported recipe becomes a valid profile, and the remarks are separate`() throws {
        let directory = try TemporaryDirectory()
        let recipe = try directory.write(
            "Our+Model.sh", "unheard --of\npython3 -m sglang.launch_server --model-path /m --host 127.0.0.1\n")
        let (code, printed) = runLine("profiles import \(recipe)")
        #expect(code == .success)
        #expect(printed.out.hasPrefix("profile: our-model\n"))
        #expect(printed.complaints.contains("\(recipe):1:1: unheard is left out; "))
        #expect(printed.complaints.contains("--host: {address}, instead of 127.0.0.1"))
        let profile = try directory.write("mine.yaml", printed.out)
        #expect(runLine("profiles validate --strict \(profile)").0 == .success)
    }

    @Test func `a profile can also be printed as JSON`() throws {
        let (code, printed) = runLine("profiles show \(rehearsedByDefault) --json")
        #expect(code == .success)
        let json = try JSONValue(parsing: printed.out)
        #expect(json["profile"]?.stringValue == rehearsedByDefault)
    }

    @Test func `the error for a missing file says what to do`() {
        let (code, printed) = runLine("profiles validate /nonexistent/mine.yaml")
        #expect(code == .usage)
        #expect(
            printed.complaints == """
                glm-agent: there is no file /nonexistent/mine.yaml
                  Name the file of a profile, or begin one: `glm-agent profiles show NAME > \
                /nonexistent/mine.yaml`.

                """)
        let directory = runLine("profiles validate /tmp").1.complaints
        #expect(directory.hasPrefix("glm-agent: /tmp cannot be read: "))
        #expect(!directory.contains("EISDIR"))
    }

    @Test func `a misspelt name causes a warning, or an error if this is requested`() throws {
        let directory = try TemporaryDirectory()
        let file = try directory.write("mine.yaml", suspicious)
        let told =
            "\(file):4:3: environment.GLOO_SOCKET_TFNAME: \"GLOO_SOCKET_TFNAME\" is not known; "
            + "did you mean \"GLOO_SOCKET_IFNAME\"?\n"
        let (code, printed) = runLine("profiles validate \(file)")
        #expect(code == .success)
        #expect(printed.complaints == "glm-agent: warning: " + told)
        #expect(printed.out.hasPrefix("\(file) is right: mine, 1P1D, 32 cards, 4 nodes"))
        let (strictCode, strict) = runLine("profiles validate --strict \(file)")
        #expect(strictCode == .usage)
        #expect(strict.complaints == "glm-agent: " + told)
        #expect(strict.out.isEmpty)
    }

    @Test func `the JSON output of a validation contains the line of every error and warning`() throws {
        let directory = try TemporaryDirectory()
        let file = try directory.write("mine.yaml", suspicious)
        let (code, printed) = runLine("profiles validate \(file) --json")
        #expect(code == .success)
        #expect(printed.complaints.isEmpty)
        let json = try JSONValue(parsing: printed.out)
        #expect(json["valid"] == true)
        #expect(json["nodes"] == 4)
        #expect(json["errors"] == [])
        #expect(json["warnings"]?[0]?["line"] == 4)
        #expect(json["warnings"]?[0]?["field"] == "environment.GLOO_SOCKET_TFNAME")
        let wrong = try directory.write("wrong.yaml", "profile: wrong\n")
        let (wrongCode, told) = runLine("profiles validate \(wrong) --json")
        #expect(wrongCode == .usage)
        let errors = try JSONValue(parsing: told.out)
        #expect(errors["valid"] == false)
        #expect(errors["profile"] == .null)
        #expect(errors["errors"]?[0]?["message"] == "expected the field \"model\"")
    }

    @Test func `rehearse accepts either a published profile or a file`() {
        let (code, printed) = runLine("rehearse \(rehearsedByDefault) --profile mine.yaml")
        #expect(code == .usage)
        #expect(printed.complaints.contains("not both"))
        let missing = runLine("rehearse --profile /nonexistent/mine.yaml")
        #expect(missing.0 == .usage)
        #expect(missing.1.complaints.contains("there is no file"))
    }

}
