// The real /proc, real processes and real sockets. Host settings are changed only in a test directory.

import Ascend
import Base
import EventLoop
import Glibc
import Testing

@testable import Host

/// The limit of every wait. It only ends a test that hangs.
let timeout = Duration.seconds(90)

@Suite(.serialized)
struct HostTests {
    // MARK: - Processes

    @Test func `this process has an identity and is alive`() throws {
        let own = try #require(ProcessIdentity.current)
        #expect(own.processID == getpid())
        #expect(own.isAlive)
        #expect(try ProcessIdentity(json: own.json) == own)
        #expect(ProcessEntry(processID: getpid())?.parent == getppid())
        #expect(ProcessEntry(processID: getpid())?.session == getsid(0))
    }

    @Test func `a reused process number does not identify the earlier process`() throws {
        let own = try #require(ProcessIdentity.current)
        let earlier = ProcessIdentity(processID: own.processID, startTicks: own.startTicks - 1, boot: own.boot)
        let otherBoot = ProcessIdentity(processID: own.processID, startTicks: own.startTicks, boot: "another")
        for nonMember in [earlier, otherBoot] {
            #expect(!nonMember.isAlive)
            // This signal would end the test if it reached this process.
            #expect(!nonMember.send(signal: SIGKILL))
        }
    }

    @Test(arguments: [("kthreadd", [1, 2, 40]), ("bash", [1, 2, 3, 4, 40])] as [(String, [Int32])])
    func `the children of process 2 are left out only if they are kernel threads`(
        name: String, expected: [Int32]
    ) throws {
        let proc = "/tmp/glm-proc-\(getpid())-\(name)"
        defer { try? Files.removeTree(proc) }
        try Files.makeDirectories("\(proc)/2/task/2", permissions: 0o700)
        try Files.replace("\(proc)/2/stat", with: Array("2 (\(name)) S 0".utf8))
        try Files.replace("\(proc)/2/task/2/children", with: Array("3 4 ".utf8))
        let names = ["40", "self", "1", "2", "3", "4"]
        #expect(ProcessTable.processIDs(among: names, in: proc) == expected)
    }

    @Test(
        arguments: [(nil, ["--ulimit=core=0"]), (["--ulimit=core=-1"], ["--ulimit=core=-1"])]
            as [([String]?, [String])])
    func `a container writes no core dump unless the operator allows it`(options: [String]?, expected: [String]) {
        let container = Container(ContainerImage(name: "a:1", dockerOptions: options), root: HostRoot())
        #expect(container.running(["true"]).filter { $0.contains("--ulimit=core") } == expected)
    }

    @Test func `a signal reaches a process until the process has ended`() throws {
        let loop = try Loop()
        var exit: ChildExit?
        let child = try ChildProcess(loop, ChildSpecification(executable: "sleep", arguments: ["1000"])) { exit = $0 }
        let identity = try #require(ProcessIdentity(of: child.pid))
        #expect(ProcessTable().descendants(of: getpid()).contains { $0.identity == identity })
        #expect(identity.send(signal: SIGTERM))
        #expect(loop.run(within: timeout) { exit != nil })
        #expect(exit == .signalled(SIGTERM))
        #expect(!identity.isAlive)
        #expect(!identity.send(signal: SIGTERM))
    }

    @Test func `the age of a process counts from its start`() throws {
        let loop = try Loop()
        let before = ContinuousClock.now
        var exit: ChildExit?
        let child = try ChildProcess(loop, ChildSpecification(executable: "sleep", arguments: ["1000"])) { exit = $0 }
        let identity = try #require(ProcessIdentity(of: child.pid))
        #expect(loop.run(within: timeout) { identity.age > .milliseconds(100) })
        // The kernel counts the start in ticks of 10 ms.
        #expect(identity.age <= ContinuousClock.now - before + .milliseconds(20))
        identity.send(signal: SIGTERM)
        #expect(loop.run(within: timeout) { exit != nil })
    }

    @Test func `process names with parentheses and spaces are parsed`() throws {
        let loop = try Loop()
        var directory = Array("/tmp/glm-host-XXXXXX".utf8CString)
        let path = String(cString: try #require(mkdtemp(&directory)))
        defer { try? Files.removeTree(path) }
        let name = "a) (b c"
        symlink("/bin/sleep", "\(path)/\(name)")
        let child = try ChildProcess(
            loop, ChildSpecification(executable: "\(path)/\(name)", arguments: ["1000"])
        ) { _ in }
        let entry = try #require(ProcessEntry(processID: child.pid))
        #expect(entry.name == name)
        #expect(entry.parent == getpid())
        // The kernel shows the arguments a moment after the name.
        #expect(loop.run(within: timeout) { entry.commandLine.hasSuffix("1000") })
        try child.kill(SIGKILL)
        loop.run()
    }

    @Test func `the holder of a port is found by its address or by the address for all interfaces`() throws {
        let loop = try Loop()
        defer { loop.close() }
        let own = try StreamListener(loop, on: Endpoint(host: "127.77.1.1", port: 0)) { $0.close() }
        defer { own.close() }
        let port = try #require(own.endpoint?.port)
        let holder = "process \(getpid()) ("
        #expect(SocketHolder.describe(Endpoint(host: "127.77.1.1", port: port))?.hasPrefix(holder) == true)
        #expect(SocketHolder.describe(Endpoint(host: "127.77.1.2", port: port)) == nil)
        #expect(SocketHolder.describe(Endpoint(host: "::1", port: port)) == nil)
        #expect(
            SocketHolder.describe(Endpoint(host: "0.0.0.0", port: port))?.hasPrefix(holder) == true,
            "who wants every address meets it")
        let all = try StreamListener(loop, on: Endpoint(host: "0.0.0.0", port: 0)) { $0.close() }
        defer { all.close() }
        let common = try #require(all.endpoint?.port)
        #expect(SocketHolder.describe(Endpoint(host: "127.77.1.2", port: common))?.hasPrefix(holder) == true)
    }

    @Test func `another process's command line is shown on one line without control characters`() throws {
        let loop = try Loop()
        let child = try ChildProcess(
            loop,
            ChildSpecification(
                executable: "/bin/bash",
                arguments: [
                    // The shell starts no child process. A child could outlive it and keep the test's output open.
                    "-c", "kill -STOP $$; :", "a\nb\u{1B}[2J", String(repeating: "x", count: 200),
                ])
        ) { _ in }
        defer {
            _ = try? child.kill(SIGKILL)
            loop.run()
        }
        // The kernel shows the arguments only at the end of the exec.
        _ = loop.run(within: timeout) {
            ProcessEntry(processID: child.pid)?.arguments.contains("-c") == true
        }
        let line = try #require(ProcessEntry(processID: child.pid)).commandLine
        #expect(line.contains("a b\u{FFFD}[2J") && line.hasSuffix("x…"), "\(line)")
        #expect(line.count == 120)
    }

    // MARK: - Facts

    @Test func `the loopback interface has its addresses`() throws {
        let facts = HostFacts.current()
        let loopback = try #require(facts.interface(of: "127.0.0.1"))
        #expect(loopback.isLoopback && loopback.isUp)
        #expect(facts.interface(of: "127.0.0.77") == loopback)
        #expect(facts.owns("127.0.0.1"))
        #expect(!facts.owns("192.0.2.1"))
    }

    @Test func `a network interface is found by any of its addresses`() {
        let link = HostInterface(name: "enp1", addresses: ["10.0.0.5", "fe80::1"], isUp: true, isLoopback: false)
        let facts = HostFacts(interfaces: [link])
        #expect(facts.interface(of: "fe80::1")?.name == "enp1")
        #expect(facts.interface(of: "10.0.0.6") == nil)
    }

    // MARK: - The service manager

    private func receiveDatagram(at name: String, _ send: () -> Void) throws -> String {
        let descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue), 0)
        defer { close(descriptor) }
        try #require(ServiceNotifier.address(name)?.bind(descriptor) == 0)
        send()
        var buffer = [UInt8](repeating: 0, count: 256)
        let count = recv(descriptor, &buffer, buffer.count, Int32(MSG_DONTWAIT))
        return String(decoding: buffer[..<max(0, count)], as: UTF8.self)
    }

    @Test(arguments: ServiceNotifier.Message.allCases)
    func `each message to the service manager is one datagram`(message: ServiceNotifier.Message) throws {
        for name in ["/tmp/glm-host-notify-\(getpid())", "@glm-host-notify-\(getpid())"] {
            defer { unlink(name) }
            let text = try receiveDatagram(at: name) {
                #expect(ServiceNotifier(socketPath: name).send(message))
            }
            #expect(text == message.rawValue)
        }
    }

    @Test func `without a service manager no message is sent`() {
        #expect(!ServiceNotifier(socketPath: nil).send(.ready))
        #expect(!ServiceNotifier(socketPath: "/no/such/socket").send(.ready))
        #expect(!ServiceNotifier(socketPath: String(repeating: "x", count: 200)).send(.ready))
    }

    @Test func `child processes do not inherit the variables of the service manager`() {
        setenv("NOTIFY_SOCKET", "/run/x", 1)
        setenv("WATCHDOG_USEC", "3000000", 1)
        setenv("WATCHDOG_PID", String(getpid()), 1)
        let notifier = ServiceNotifier.takingFromEnvironment()
        #expect(notifier.watchdogInterval == .seconds(3))
        for name in ["NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"] {
            #expect(getenv(name) == nil)
        }
        setenv("WATCHDOG_USEC", "3000000", 1)
        setenv("WATCHDOG_PID", "1", 1)
        #expect(ServiceNotifier.takingFromEnvironment().watchdogInterval == nil)
    }
}
