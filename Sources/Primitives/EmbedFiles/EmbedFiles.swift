// A build plugin that puts the data files of a target into the program. The bytes of `faults.yaml` become
// `PackageResources.faults_yaml`. The files must be UTF-8 text.
//
// SwiftPM's own `embedInCode` writes each byte as a number, and the compiler needs most of a minute for our files.
// This plugin writes string literals.

import PackagePlugin

@main struct EmbedFiles: BuildToolPlugin {
    /// The first argument is the output. The others are the files.
    private static let script = ##"""
        exec >"$0"
        echo 'enum PackageResources {'
        for file; do
            name=$(printf %s "${file##*/}" | tr -c A-Za-z0-9 _)
            printf 'static let %s = [UInt8](########"""\n' "$name"
            cat "$file"
            printf '\n"""%s.utf8)\n' '########'
        done
        echo '}'
        """##

    func createBuildCommands(context: PluginContext, target: any Target) throws -> [Command] {
        let files = (target.sourceModule?.sourceFiles.filter { $0.type == .unknown } ?? []).map(\.url)
        let output = context.pluginWorkDirectoryURL.appending(path: "PackageResources.swift")
        return [
            .buildCommand(
                displayName: "Embedding the files of \(target.name)",
                executable: .init(fileURLWithPath: "/bin/sh"),
                arguments: ["-ec", Self.script, output.path] + files.map(\.path).sorted(),
                inputFiles: files, outputFiles: [output])
        ]
    }
}
