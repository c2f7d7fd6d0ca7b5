// The published deployments. Their profile files are built into the binary.

import YAML

/// The built-in profiles.
public enum ProfileCatalog {
    /// The names page by page, the oldest page first. On each page, low latency comes before high throughput.
    public static let names = deployments.map { text in
        guard let name = (try? YAMLNode(parsing: text, file: ""))?["profile"]?.scalarText else {
            fatalError("a built-in profile has no name")
        }
        return name
    }

    /// The nine deployments of the first page. They include every published topology.
    public static let firstPage = Array(names.prefix(9))

    /// Base files with the common parts of the published profiles. They are not deployments themselves.
    public static let baseNames = bases.map(\.key)

    private static let deployments: [String] = [
        PackageResources.glm_5_1_w4a8_1p1d_32p_in64k_out1k_20ms_yaml,
        PackageResources.glm_5_1_w4a8_1p1d_32p_in65k_out1k5_prefix90_25ms_yaml,
        PackageResources.glm_5_1_w4a8_16p_in3k5_out1k5_50ms_yaml,
        PackageResources.glm_5_1_w4a8_1p1d_32p_in128k_out1k_yaml,
        PackageResources.glm_5_1_w4a8_1p1d_32p_in16k_out1k_50ms_yaml,
        PackageResources.glm_5_1_w4a8_1p1d_32p_in64k_out1k_50ms_yaml,
        PackageResources.glm_5_1_w4a8_1p1d_48p_in65k_out1k5_prefix100_33ms_yaml,
        PackageResources.glm_5_1_w4a8_2p1d_48p_in128k_out1k_prefix90_50ms_yaml,
        PackageResources.glm_5_1_w4a8_4p1d_48p_in64k_out1k_prefix90_50ms_yaml,
        PackageResources.glm_5_1_w4a8_1p1d_32p_in65k_out1k5_prefix90_25ms_2026_12_yaml,
        PackageResources.glm_5_1_w4a8_16p_in3k5_out1k5_50ms_2026_12_yaml,
        PackageResources.glm_5_1_w4a8_1p1d_32p_in128k_out1k_56_4ms_2026_12_yaml,
        PackageResources.glm_5_1_w4a8_1p1d_32p_in16k_out1k_50ms_2026_12_yaml,
        PackageResources.glm_5_1_w4a8_1p1d_32p_in64k_out1k_55_2ms_2026_12_yaml,
        PackageResources.glm_5_1_w4a8_1p1d_32p_in64k_out1k_50ms_2026_12_yaml,
        PackageResources.glm_5_2_w4a8_3p1d_32p_in16k_out1k_50ms_yaml,
        PackageResources.glm_5_2_w4a8_8p_in128k_out1k_prefix90_50ms_yaml,
        PackageResources.glm_5_3_w8a8_8p_yaml,
        PackageResources.glm_5_3_w8a8_16p_yaml,
        PackageResources.glm_5_3_w8a8_1p1d_32p_yaml,
        PackageResources.glm_5_3_flash_w8a8_8p_yaml,
        PackageResources.glm_5_3_flash_w8a8_1p1d_16p_yaml,
    ].map { (bytes: [UInt8]) in String(decoding: bytes, as: UTF8.self) }

    private static let bases: KeyValuePairs<String, [UInt8]> = [
        "glm-5.1-w4a8": PackageResources.glm_5_1_w4a8_yaml,
        "glm-5.1-w4a8-2026-12": PackageResources.glm_5_1_w4a8_2026_12_yaml,
        "glm-5.1-w4a8-pd": PackageResources.glm_5_1_w4a8_pd_yaml,
        "glm-5.1-w4a8-pd-nextn": PackageResources.glm_5_1_w4a8_pd_nextn_yaml,
        "glm-5.1-w4a8-pd-pipeline": PackageResources.glm_5_1_w4a8_pd_pipeline_yaml,
        "glm-5.1-w4a8-1p1d-32p-pipeline": PackageResources.glm_5_1_w4a8_1p1d_32p_pipeline_yaml,
        "glm-5.1-w4a8-1p1d-32p-data-parallel": PackageResources.glm_5_1_w4a8_1p1d_32p_data_parallel_yaml,
    ]

    /// The published profiles, in the order of `names`.
    public static let published = names.indices.map(profile(at:))

    /// A published profile.
    public static func profile(named name: String) throws(UnknownProfile) -> Profile {
        guard let index = names.firstIndex(of: name) else { throw UnknownProfile(name: name) }
        return profile(at: index)
    }

    private static func profile(at index: Int) -> Profile {
        do {
            return try Profile.parse(deployments[index], file: "\(names[index]).yaml")
        } catch {
            fatalError("a built-in profile is invalid: \(error)")
        }
    }

    /// The file of a published profile or of a base. Nil if there is none with that name.
    public static func text(named name: String) -> String? {
        if let index = names.firstIndex(of: name) { return deployments[index] }
        return bases.first { $0.key == name }.map { String(decoding: $0.value, as: UTF8.self) }
    }
}

/// There is no published profile with that name.
public struct UnknownProfile: Error, Hashable, Sendable, CustomStringConvertible {
    public let name: String

    /// Suggests a similar name, the names that contain the text, or all names.
    public var description: String {
        let known = ProfileCatalog.names
        let unknown = "unknown profile \"\(name)\""
        let similar = known.filter { $0.contains(name.lowercased()) }
        // A text of one or two letters would match most names.
        guard name.count > 2, !similar.isEmpty, nearestName(to: name, in: known) == nil else {
            return unknown + suggestion(for: name, in: known)
        }
        return "\(unknown); these names contain it: \(similar.joined(separator: ", "))"
    }
}
