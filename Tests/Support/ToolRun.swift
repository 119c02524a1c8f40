import ConcordClient
import ConcordCommandLine
import ConcordTool
import Foundation
import Synchronization

/// The output and exit code of a `concord` command.
struct ToolRun: Sendable {
    let code: ExitCode
    let output: String
    let outputBytes: [UInt8]
    let errorOutput: String

    /// Runs `concord` in this process.
    static func run(
        _ arguments: [String], on transport: any ConcordTransport, input: [UInt8] = [],
        environment: [String: String] = [:], isTerminal: Bool = false
    ) async -> ToolRun {
        let output = Mutex<[UInt8]>([])
        let errorOutput = Mutex("")
        let unread = Mutex<[UInt8]?>(input)
        var console = Console(
            write: { bytes in output.withLock { $0 += bytes } },
            writeError: { text in errorOutput.withLock { $0 += text } },
            readInput: { unread.withLock { $0.take() ?? [] } }, outputIsTerminal: isTerminal)
        console.inputIsTerminal = isTerminal
        (transport as? MemberTransport)?.reopen()
        let code = await Tool.run(arguments, environment: environment, console: console, transport: transport)
        let bytes = output.withLock { $0 }
        return ToolRun(
            code: code, output: String(decoding: bytes, as: UTF8.self), outputBytes: bytes,
            errorOutput: errorOutput.withLock { $0 })
    }

    /// The output as a JSON object.
    var json: [String: Any] {
        (try? JSONSerialization.jsonObject(with: Data(outputBytes))) as? [String: Any] ?? [:]
    }
}

/// A temporary directory that is deleted on deinit.
final class TemporaryDirectory: Sendable {
    let path: String

    init() throws {
        let name = "concord-tests-\(UUID().uuidString)"
        path = FileManager.default.temporaryDirectory.appendingPathComponent(name).path
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    }

    deinit {
        try? FileManager.default.removeItem(atPath: path)
    }

    func write(_ name: String, _ bytes: [UInt8]) throws {
        let file = "\(path)/\(name)"
        let parent = URL(fileURLWithPath: file).deletingLastPathComponent().path
        try FileManager.default.createDirectory(atPath: parent, withIntermediateDirectories: true)
        try Data(bytes).write(to: URL(fileURLWithPath: file))
    }

    func write(_ name: String, _ text: String) throws {
        try write(name, [UInt8](text.utf8))
    }

    func link(_ name: String, to target: String) throws {
        try FileManager.default.createSymbolicLink(atPath: "\(path)/\(name)", withDestinationPath: target)
    }

    /// Returns the contents of all files by relative path. Directories appear as empty entries with a trailing slash.
    func contents(of subdirectory: String = "") throws -> [String: [UInt8]] {
        let base = subdirectory.isEmpty ? path : "\(path)/\(subdirectory)"
        var contents: [String: [UInt8]] = [:]
        for name in try FileManager.default.subpathsOfDirectory(atPath: base) {
            let file = "\(base)/\(name)"
            let type = try FileManager.default.attributesOfItem(atPath: file)[.type] as? FileAttributeType
            if type == .typeDirectory {
                contents[name + "/"] = []
            } else {
                contents[name] = [UInt8](try Data(contentsOf: URL(fileURLWithPath: file)))
            }
        }
        return contents
    }
}
