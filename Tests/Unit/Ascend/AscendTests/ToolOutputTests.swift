// Other output of npu-smi and hccn_tool, and their error messages.

import Testing

@testable import Ascend

@Suite struct ToolOutputTests {
    // MARK: - npu-smi

    @Test func `cards are counted`() throws {
        let cards = try NPUOutput.cardCount(fixture("list-a3"))
        #expect(cards == 3)
        let short = try fixture("list-a3").replacing(": 3", with: ": 4")
        #expect(throws: ParseError.self) { try NPUOutput.cardCount(short) }
    }

    @Test func `the device map contains neither controllers nor lost cards`() throws {
        let chips = try NPUOutput.chips(fixture("map-a3"))
        #expect(chips.count == 14)
        #expect(chips.keys.allSatisfy { $0.card != 5 })
        // After a lost card the logical ids have no gap, but the physical ids do.
        #expect(chips[ChipAddress(card: 7, chip: 1)] == DieID(15))
        #expect(try NPUOutput.chips(fixture("map-a2")).values.sorted() == [DieID(0), DieID(1)])
    }

    @Test func `the health of a die is read with its error codes`() throws {
        let good = try NPUOutput.health(fixture("health-die-ok"))
        #expect(good.errorCodes.isEmpty && good.information.isEmpty)
        let bad = try NPUOutput.health(fixture("health-die-alarm"))
        #expect(bad.errorCodes == ["81078603", "80E18402"])
        #expect(bad.information.count == 2)
        #expect(bad.information.last?.contains("lane lost") == true)
    }

    @Test func `the position in the super pod agrees with the SDID`() throws {
        let place = try NPUOutput.place(fixture("spod-info"))
        #expect(place.superPodID == 11 && place.superPodSize == 384 && place.serverIndex == 7)
        #expect(place.sdid.serverIndex == 7 && place.sdid.chip == 2 && place.sdid.die == 1)
        #expect(place.sdid.device == 5)
        #expect(place.sdid.vnicAddress == "192.7.3.194")
    }

    @Test(arguments: [
        (37_748_736, 9, 0, 0, 0, "192.9.2.199"), (38_600_711, 9, 3, 1, 7, "192.9.3.192"),
        (62_914_560, 15, 0, 0, 0, "192.15.2.199"),
    ]) func `the examples of SDIDs in the manuals are decoded`(
        value: UInt32, server: Int, chip: Int, die: Int, device: Int, address: String
    ) {
        let sdid = SDID(value)
        #expect(sdid.serverIndex == server && sdid.chip == chip && sdid.die == die)
        #expect(sdid.device == device && sdid.vnicAddress == address)
    }

    @Test func `an SDID with too large numbers has no address`() {
        #expect(SDID(0xFFFF_FFFF).vnicAddress == nil)
    }

    // MARK: - hccn_tool

    @Test func `the virtual NIC has a state and an address`() throws {
        let up = try HCCNOutput.vnic(fixture("vnic-up"))
        #expect(up.link == .up && up.address == "192.7.2.197" && up.netmask == "255.255.0.0")
        #expect(try HCCNOutput.vnic(fixture("vnic-down")).link == .down)
        #expect(try HCCNOutput.link(fixture("link-down")) == .down)
        #expect(try HCCNOutput.netHealth(fixture("net-health")) == "Init")
    }

    @Test func `the TLS switch is read, not the explanation beside it`() throws {
        #expect(try HCCNOutput.isTLSEnabled(fixture("tls-on")))
        #expect(try !HCCNOutput.isTLSEnabled(fixture("tls-off")))
        #expect(throws: ParseError.self) { try HCCNOutput.isTLSEnabled("tls switch[2](0:") }
        #expect(throws: ParseError.self) { try HCCNOutput.isTLSEnabled("tls switch[") }
    }

    @Test func `a ping succeeds, is lost, or passes a faulty plane`() throws {
        let healthy = try HCCNOutput.ping(fixture("ping-healthy"))
        #expect(healthy.isHealthy && healthy.sent == 3)
        let lost = try HCCNOutput.ping(fixture("ping-lost"))
        #expect(!lost.isHealthy && lost.received == 0)
        let plane = try HCCNOutput.ping(fixture("ping-bad-plane"))
        #expect(!plane.isHealthy && plane.received == 3 && plane.planeResults == [3, 3, 3])
        // The RoCE ping uses another format.
        #expect(try HCCNOutput.ping("2 packets transmitted, 2 received, 0% packet loss").isHealthy)
    }

    @Test func `configured addresses are assigned to their dies in numeric order`() throws {
        let addresses = try HCCNOutput.configuredAddresses(fixture("hccn.conf"))
        #expect(addresses == [DieID(0): "10.40.7.31", DieID(10): "10.40.7.41"])
    }

    // MARK: - Error messages

    @Test(arguments: [
        ("error-8005", ToolComplaint.Kind.notInitialized),
        ("error-8020", .deviceUsed),
        ("error-card", .noSuchCard), ("error-a2-spod", .notSupported),
        ("error-find", .notFound), ("error-dcmi", .other),
        ("ip-unset", .notPreset),
    ]) func `an error message has a kind, its line and a remedy`(name: String, kind: ToolComplaint.Kind) throws {
        let text = try fixture(name)
        let complaint = try #require(ToolComplaint(in: text))
        #expect(complaint.kind == kind)
        #expect(text.contains(complaint.line))
        #expect(!kind.remedy.isEmpty)
        let fact = Fact("npu-smi info", text) { text throws(ParseError) in
            try NPUTable(parsing: text)
        }
        #expect(fact.gap?.kind == .refused)
        #expect(fact.gap?.complaint == kind)
        #expect(fact.gap?.detail.contains(complaint.line) == true)
    }

    @Test func `output that is neither valid nor a known error is unreadable`() throws {
        #expect(try ToolComplaint(in: fixture("health-die-ok")) == nil)
        let fact = Fact("npu-smi info", "hello") { text throws(ParseError) in
            try NPUTable(parsing: text)
        }
        #expect(fact.gap?.kind == .unreadable)
        #expect(fact.gap?.description.contains("\"hello\"") == true)
    }

    // MARK: - Files

    @Test(arguments: [
        ("driver-version.info", "25.5.2"), ("toolkit-install.info", "8.5.2"),
        ("atb-version.info", "8.5.2.B031"),
    ]) func `the version is read from the file of each package`(name: String, version: String) throws {
        #expect(try VersionFile(fixture(name)).version() == version)
    }

    @Test func `a file without a version is refused`() throws {
        #expect(throws: ParseError.self) { try VersionFile("arch=aarch64\nVersion=\n").version() }
        #expect(try VersionFile(fixture("toolkit-install.info"))["path"] == "/usr/local/Ascend/cann-8.5.2")
    }

    @Test func `package versions are read only from the marked lines`() throws {
        let text = "a warning\nglm-package torch 2.10.0\nglm-package sglang -\n"
        #expect(
            try PythonPackages.parse(text) == [
                PackageVersion(name: "torch", version: "2.10.0"),
                PackageVersion(name: "sglang", version: nil),
            ])
        #expect(throws: ParseError.self) { try PythonPackages.parse("Traceback: no module") }
    }

    @Test func `limits, mounts and hosts files of the system are parsed`() throws {
        let limits = try fixture("limits")
        #expect(try HostFiles.limit("Max open files", in: limits) == ResourceLimit(soft: 131072, hard: 524288))
        #expect(try HostFiles.limit("Max locked memory", in: limits) == ResourceLimit(soft: nil, hard: nil))
        #expect(throws: ParseError.self) { try HostFiles.limit("Max dreams", in: limits) }
        let mounts = try fixture("mounts")
        #expect(HostFiles.tmpfsBytes(at: "/dev/shm", mounts: mounts) == 64 << 30)
        #expect(HostFiles.tmpfsBytes(at: "/run", mounts: mounts) == 2 << 20)
        #expect(HostFiles.tmpfsBytes(at: "/nothing/told", mounts: mounts) == nil)
        #expect(HostFiles.tmpfsBytes(at: "/proc", mounts: mounts) == nil)
        #expect(try HostFiles.chosen(in: "always [madvise] never") == "madvise")
        #expect(throws: ParseError.self) { try HostFiles.chosen(in: "always") }
        let hosts = "127.0.0.1 localhost\n127.0.1.1 node7.lan node7 # own\n10.0.0.7 node7\n"
        #expect(HostFiles.addresses(of: "node7", hosts: hosts) == ["127.0.1.1", "10.0.0.7"])
    }

    @Test func `lists of ports are parsed, and invalid ones are refused`() throws {
        let ranges = try PortRange.list("60000-60031,24670\n")
        #expect(ranges.map(\.description) == ["60000-60031", "24670"])
        #expect(try PortRange.list("\n").isEmpty)
        for text in ["60000-", "5-4", "70000", "a"] {
            #expect(throws: ParseError.self) { try PortRange.list(text) }
        }
        let pair = try PortRange.pair("32768\t60999\n")
        #expect(pair == PortRange(first: 32768, last: 60999))
        #expect(throws: ParseError.self) { try PortRange.pair("32768") }
    }

    @Test(arguments: [
        ("", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"),
        ("abc", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),
        (
            "abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq",
            "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1"
        ),
    ]) func `SHA-256 gives the results of the standard`(text: String, digest: String) {
        #expect(sha256(text) == digest)
    }
}
