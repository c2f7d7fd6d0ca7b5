// A service without a key answers everybody who reaches it. So whoever submits such a deployment must say so.

import Profiles

extension Deployment {
    /// The value of `api_key_file` that gives up the key.
    public static let noKeyFile: String = "none"

    /// Why clients would need no key, with both ways out. Nil if the profile and all its fallbacks demand one.
    public var missingKey: String? {
        guard let open: Profile = profiles.first(where: { !$0.demandsKey }) else { return nil }
        let choice: String = "To serve everybody who reaches it, write `api_key_file: \(Self.noKeyFile)`"
        guard open.routerKey == nil else {
            return "the router's --mini-lb ignores the key; remove that argument. \(choice)"
        }
        return "the service would demand no key. Write `api_key_file: api-key`, and create that file with: "
            + "(umask 077; openssl rand -hex 32 > api-key). \(choice)"
    }
}

extension Profile {
    fileprivate var demandsKey: Bool {
        engineKey != nil || routerKey != nil && router?.arguments.named(["--mini-lb"]) == nil
    }
}
