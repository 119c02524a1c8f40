import Foundation

/// Finds and runs the programs and files that faults need.
enum HostTools {
    /// Searches `PATH` for a program.
    static func program(_ name: String) -> String? {
        (ProcessInfo.processInfo.environment["PATH"] ?? "").split(separator: ":").map { "\($0)/\(name)" }
            .first(where: FileManager.default.isExecutableFile)
    }

    /// Finds a file of Jepsen-style/ in the repository that contains this program, or in the one that built it.
    static func bundled(_ name: String) -> String? {
        for start in [try? RunCommand.besideThisProgram("concord-jepsen"), #filePath] {
            var parts = (start ?? "").split(separator: "/")
            while parts.popLast() != nil {
                let root = parts.map { "/\($0)" }.joined()
                let path = "\(root)/Jepsen-style/\(name)"
                if [path, "\(root)/Package.swift"].allSatisfy(FileManager.default.fileExists) { return path }
            }
        }
        return nil
    }

    /// Runs a program to its end and returns its output.
    @discardableResult
    static func run(_ name: String, _ arguments: [String]) throws -> String {
        guard let path = name.hasPrefix("/") ? name : program(name) else { throw RunError("\(name) is not installed") }
        let process = Process()
        let pipe = Process.pipe()
        process.executableURL = URL(fileURLWithPath: path)
        process.arguments = arguments
        process.environment = ProcessInfo.processInfo.environment.filter { !$0.key.hasPrefix("CONCORD_") }
        process.standardOutput = pipe
        process.standardError = pipe
        try process.runAlone()
        let output = String(decoding: try pipe.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
        process.waitUntilExit()
        guard process.terminationStatus == 0 else { throw RunError("\(name) failed: \(output)") }
        return output.trimmingCharacters(in: .whitespacesAndNewlines)
    }

    /// Reads in a loop, because /proc returns one page at a time and `FileManager` treats a short read as end of file.
    static func contents(of path: String, from offset: Int = 0) -> Data {
        var contents = Data()
        guard let file = FileHandle(forReadingAtPath: path) else { return contents }
        defer { try? file.close() }
        if offset > 0 { try? file.seek(toOffset: UInt64(offset)) }
        while let piece = try? file.read(upToCount: 1 << 16), !piece.isEmpty { contents += piece }
        return contents
    }

    static func text(of path: String, from offset: Int = 0) -> String {
        String(decoding: contents(of: path, from: offset), as: UTF8.self)
    }

    /// The size of a file, or 0 if it is missing.
    static func size(of path: String) -> Int {
        guard let file = FileHandle(forReadingAtPath: path) else { return 0 }
        defer { try? file.close() }
        return Int((try? file.seekToEnd()) ?? 0)
    }

    /// The sorted entries of a directory, or none if it is missing.
    static func names(in directory: String) -> [String] {
        ((try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []).sorted()
    }
}

extension Process {
    private static let launching = NSLock()

    /// A pipe that no process inherits by starting at the same moment.
    static func pipe() -> Pipe { launching.withLock { Pipe() } }

    /// Starts the process while no other is being started. Foundation learns of an exit when a socket closes, and a
    /// process that starts at the same moment can inherit that socket, so that `waitUntilExit` never returns.
    func runAlone() throws { try Self.launching.withLock { try run() } }
}
