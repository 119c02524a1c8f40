import Foundation

/// What a library's program can do beyond the protocol of release 0.5.0.
enum LibraryFeature: String, CaseIterable, Sendable {
    case tls, refusals, deadlines
}

/// Finds the program through which a client library is driven. Jepsen-style/libraries/README.md has its protocol.
enum LibraryCommand {
    static let names = ["swift", "python", "python-asyncio", "go"]

    private static let sources = [
        "python": (tool: "python3", file: "python/threads.py"),
        "python-asyncio": (tool: "python3", file: "python/tasks.py"),
        "go": (tool: "go", file: "go/main.go"),
    ]

    /// Says why a library cannot be driven on this machine, if it cannot.
    /// - Parameter library: one of `names`, or a path.
    static func obstacle(to library: String) -> String? {
        guard let source = sources[library] else {
            let isProgram = library.contains("/") && FileManager.default.isExecutableFile(atPath: library)
            return library == "swift" || isProgram
                ? nil : "is not one of \(names.joined(separator: ", ")), nor the path of an executable"
        }
        if HostTools.program(source.tool) == nil { return "needs \(source.tool)" }
        return HostTools.bundled("libraries/\(source.file)") == nil
            ? "needs Jepsen-style/libraries/\(source.file)" : nil
    }

    /// Asks a program for its features. One that does not know the command has none.
    static func features(of library: String?) throws -> Set<LibraryFeature> {
        guard let library else { return [] }
        guard !names.contains(library) else { return Set(LibraryFeature.allCases) }
        // A program that connects before it reads its arguments must not reach the user's own cluster.
        let listener = try LoopbackSocket.listening()
        let script = "CONCORD_ENDPOINTS=http://127.0.0.1:$1 timeout -s KILL 10 \"$0\" features </dev/null 2>/dev/null"
        let output = try? HostTools.run("sh", ["-c", script, library, "\(listener.port)"])
        withExtendedLifetime(listener) {}
        return Set((output ?? "").split(separator: " ").compactMap { LibraryFeature(rawValue: String($0)) })
    }

    /// Returns the words that start the program. One in Go is built in `directory`.
    static func make(_ library: String, in directory: String) throws -> [String] {
        if library == "swift" { return [try RunCommand.besideThisProgram("concord-jepsen"), "drive"] }
        guard let source = sources[library], let file = HostTools.bundled("libraries/\(source.file)") else {
            return [URL(fileURLWithPath: library).path]
        }
        guard library == "go" else {
            // The `python3` of a version manager is a script that takes longer to start than the interpreter.
            return [try HostTools.run(source.tool, ["-c", "import sys; print(sys.executable)"]), "-B", file]
        }
        let build = "cd \"${0%/*}\" && exec go build -buildvcs=false -o \"$1\" ."
        do { try HostTools.run("sh", ["-c", build, file, built(in: directory)]) } catch {
            throw RunError("\(file) could not be built: \(error)")
        }
        return [built(in: directory)]
    }

    static func removeFiles(in directory: String) { try? FileManager.default.removeItem(atPath: built(in: directory)) }

    private static func built(in directory: String) -> String { "\(directory)/library-go" }
}
