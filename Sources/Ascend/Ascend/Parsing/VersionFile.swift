// Parses the version files of the Ascend packages. Driver, firmware and toolkit write `Name=value`. The ATB library of
// NNAL writes `Name : value`. The name of the version line depends on the package and its age.

/// A version file in one of the two formats.
public struct VersionFile: Hashable, Sendable {
    /// The values by name. Names are in lower case without spaces and punctuation.
    private let values: [String: String]
    private let beginning: String

    public init(_ text: String) {
        let all = lines(of: text)
        beginning = quotable(firstLine(of: text))
        values = Dictionary(
            all.compactMap { Entry($0, separator: { $0 == "=" || $0 == ":" }) }.map { ($0.name, String($0.value)) },
            uniquingKeysWith: { first, _ in first })
    }

    /// The value with that name. Nil if it is missing or empty.
    public subscript(name: String) -> String? {
        values[Entry.folded(name)].flatMap { $0.isEmpty ? nil : $0 }
    }

    /// Whether one of two packages lists the release of the other, such as `V100R001C23`, as compatible. Only the newer
    /// package can know the older one. Nil if a file lacks these lines.
    public func isCompatible(with other: VersionFile) -> Bool? {
        guard let first = lists(other), let second = other.lists(self) else { return nil }
        return first || second
    }

    private func lists(_ other: VersionFile) -> Bool? {
        guard let release = other["innerversion"] else { return nil }
        return self["compatible_version"]?.split { "[], ".contains($0) }.contains {
            release.hasPrefix($0)
        }
    }

    public func version() throws(ParseError) -> String {
        // ATB has two version lines. "Ascend-cann-atb Version" includes the build.
        for name in ["Version", "Ascend-cann-atb Version", "Ascend-cann-atb", "package_version"] {
            if let value = self[name] { return value }
        }
        throw ParseError(expected: "a line \"Version=…\"", line: beginning)
    }
}

/// Parses the versions of installed Python packages. The engine's Python prints lines `glm-package NAME VERSION`, with
/// `-` for a missing package. Other lines are ignored.
public enum PythonPackages {
    /// The packages on which an engine depends most, by their names on PyPI.
    public static let names = [
        "torch", "torch_npu", "sglang", "sglang-router", "sgl-kernel-npu", "memfabric-hybrid",
        "triton-ascend", "transformers", "deep-ep", "triton", "fastapi",
    ]

    /// The Python program that prints the versions. It does not import the packages.
    public static let program = """
        import importlib.metadata as metadata, platform, sys
        print("glm-package", "python", platform.python_version())
        for name in sys.argv[1:]:
            try:
                version = metadata.version(name)
            except metadata.PackageNotFoundError:
                version = "-"
            print("glm-package", name, version)
        """

    public static func parse(_ text: String) throws(ParseError) -> [PackageVersion] {
        let packages = lines(of: text).compactMap { line -> PackageVersion? in
            let words = words(of: line)
            guard words.count == 3, words[0] == "glm-package" else { return nil }
            return PackageVersion(name: String(words[1]), version: words[2] == "-" ? nil : String(words[2]))
        }
        guard !packages.isEmpty else {
            throw ParseError(expected: "lines \"glm-package NAME VERSION\"", line: lastLine(of: text))
        }
        return packages
    }
}

public struct PackageVersion: Codable, Hashable, Sendable {
    public let name: String
    /// Nil if the package is not installed.
    public let version: String?

    public init(name: String, version: String?) {
        self.name = name
        self.version = version
    }
}
