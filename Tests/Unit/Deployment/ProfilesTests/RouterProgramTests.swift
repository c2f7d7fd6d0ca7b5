// The translation between the router programs.

import Testing

@testable import Profiles

@Suite struct RouterProgramTests {
    private func translated(_ arguments: String) throws -> Profile {
        try ProfileCatalog.profile(named: ProfileCatalog.names[0])
            .applying(ProfileOverrides("router: {arguments: {\(arguments)}}", file: "o"))
            .withRouter(["/bin/sgl-router"])
    }

    private func words(_ profile: Profile) -> String {
        (profile.router?.arguments ?? []).flatMap { [$0.flag] + $0.values }.joined(separator: " ")
    }

    @Test(arguments: [
        ("", "--model-id {served_model} --worker-urls {prefill_url} {decode_url} --no-tokenizer", "--prefill"),
        ("--policy: cache_aware", "--tokenizer-path {model}", "--no-tokenizer"),
        ("--policy: null", "--policy cache_aware", "--no-tokenizer"),
        ("--prefill-policy: random", "--policy random", "round_robin"),
        ("--request-timeout-secs: 9", "--request-timeout-secs 9 --stale-request-timeout-secs 9", "1800"),
        ("--disable-retries: true", "--retry-max-attempts 1", "attempts 3"),
    ])
    func `arguments are translated for sgl-router`(old: String, present: String, absent: String) throws {
        let profile = try translated(old)
        #expect(words(profile).contains(present) && !words(profile).contains(absent))
        #expect(profile.routerWarnings.isEmpty != words(profile).contains("cache_aware"))
    }

    @Test(arguments: [
        ("", false, " --disable-circuit-breaker --retry-max-retries 8 --retry-initial-backoff-ms 200"),
        ("", true, " --disable-circuit-breaker"),
        ("--retry-max-retries: 3", false, " --disable-circuit-breaker --retry-initial-backoff-ms 200"),
        ("--disable-circuit-breaker: true", true, ""),
        ("--cb-failure-threshold: 10", false, ""),
        ("--cb-timeout-duration-secs: 9", true, ""),
    ])
    func `the breaker is off unless the operator sets it`(own: String, hasEndpoint: Bool, added: String) throws {
        let written = try ProfileCatalog.profile(named: ProfileCatalog.names[0])
            .applying(ProfileOverrides("router: {arguments: {\(own)}}", file: "o"))
        let profile = hasEndpoint ? written.withEndpointArguments : written
        #expect(words(profile.withoutBreaker) == words(profile) + added)
    }

    @Test func `the installed router decides about the breaker`() throws {
        let profile = try translated("")
        #expect(profile.withoutBreaker == profile)
        let older = try profile.withRouter(["python", "-m", "sglang_router.launch_router"])
        #expect(words(older.withoutBreaker).contains("--disable-circuit-breaker"))
    }

    @Test func `a router never starts without the authentication that its profile wants`() {
        #expect(throws: DialectRefusal.self) { try translated("--api-key: secret") }
    }

    @Test func `a group with several caches gets its DP ranks from the router`() throws {
        let profile = try ProfileCatalog.profile(named: "glm-5.1-w4a8-1p1d-32p-in16k-out1k-50ms")
        #expect(words(profile.routed(by: Routing(hasAffinity: true, modelNames: []), at: "/w")).contains("--dp-aware"))
    }

    @Test func `a profile for sgl-router is translated for the older router`() throws {
        let profile = try translated("").withRouter(["python", "-m", "sglang_router.launch_router"])
        #expect(words(profile).hasSuffix("--prefill {prefill_url} {bootstrap_port} --decode {decode_url}"))
        for argument in profile.router?.arguments ?? [] {
            #expect(CommandGrammar.routers[0].refusal(of: argument.flag) == nil)
        }
    }
}
