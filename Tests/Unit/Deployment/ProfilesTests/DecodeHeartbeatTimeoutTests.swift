// How long a prefill group must stay down before all decode groups have noticed.

import Base
import Testing

@testable import Profiles

@Suite struct DecodeHeartbeatTimeoutTests {
    @Test(arguments: [
        ("", 12_500),
        ("SGLANG_DISAGGREGATION_HEARTBEAT_INTERVAL: 10", 25_000),
        ("SGLANG_DISAGGREGATION_HEARTBEAT_MAX_FAILURE: 4", 22_500),
        // SGLang's shortest interval is two seconds, and it needs at least one failure.
        ("SGLANG_DISAGGREGATION_HEARTBEAT_INTERVAL: 0.5, " + "SGLANG_DISAGGREGATION_HEARTBEAT_MAX_FAILURE: 0", 3000),
        ("SGLANG_DISAGGREGATION_HEARTBEAT_INTERVAL: soon", 12_500),
    ])
    func `decode's heartbeat settings determine how long a prefill group must stay down`(
        environment: String, milliseconds: Int
    ) throws {
        let profile = try ProfileCatalog.profile(
            named: "glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms"
        ).applying(ProfileOverrides("roles: {decode: {environment: {\(environment)}}}", file: "test"))
        #expect(profile.decodeHeartbeatTimeout == .milliseconds(milliseconds))
    }
}
