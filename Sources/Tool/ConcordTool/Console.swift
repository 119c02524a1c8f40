import CConcordProcess
import ConcordClient
package import ConcordCommandLine
import Foundation

/// The standard streams of a command. Tests substitute in-memory ones.
package struct Console: Sendable {
    package var write: @Sendable ([UInt8]) -> Void
    package var writeError: @Sendable (String) -> Void
    /// Returns the next chunk of standard input, which is empty at the end.
    package var readInput: @Sendable () throws -> [UInt8]
    /// Whether a write to standard output has failed, in which case a streaming command must stop.
    package var hasOutputFailed: @Sendable () -> Bool
    /// Makes the process end once nobody reads standard output, even if it has nothing more to write.
    package var endWithReader: @Sendable () -> Void = {}
    /// Call this before a secret goes to standard output.
    package var makeOutputPrivate: @Sendable () -> Void = {}
    package var style: TerminalStyle
    package var errorStyle: TerminalStyle
    package var outputIsTerminal: Bool
    package var errorIsTerminal: Bool
    package var inputIsTerminal = false

    package init(
        write: @escaping @Sendable ([UInt8]) -> Void, writeError: @escaping @Sendable (String) -> Void,
        readInput: @escaping @Sendable () throws -> [UInt8],
        hasOutputFailed: @escaping @Sendable () -> Bool = { false }, style: TerminalStyle = .plain,
        errorStyle: TerminalStyle = .plain, outputIsTerminal: Bool = false, errorIsTerminal: Bool = false
    ) {
        self.write = write
        self.writeError = writeError
        self.readInput = readInput
        self.hasOutputFailed = hasOutputFailed
        self.style = style
        self.errorStyle = errorStyle
        self.outputIsTerminal = outputIsTerminal
        self.errorIsTerminal = errorIsTerminal
    }

    /// The streams of this process.
    package static func system(environment: [String: String]) -> Console {
        var console = Console(
            write: { StandardStream.output.write($0) },
            writeError: { StandardStream.error.write($0) },
            readInput: { try FileHandle.standardInput.readChunk() },
            hasOutputFailed: { StandardStream.outputFailure != nil },
            style: .of(.output, environment: environment),
            errorStyle: .of(.error, environment: environment),
            outputIsTerminal: StandardStream.output.isTerminal,
            errorIsTerminal: StandardStream.error.isTerminal)
        console.inputIsTerminal = isatty(STDIN_FILENO) == 1
        console.endWithReader = { Foundation.Thread.detachNewThread(Console.awaitEndOfReader) }
        console.makeOutputPrivate = { StandardStream.output.makePrivate() }
        return console
    }

    /// Ends the process as its next write would: by SIGPIPE or, if that is ignored, with a message.
    @Sendable private static func awaitEndOfReader() {
        guard concord_await_broken_output(ToolLimits.brokenOutputMilliseconds) == 0 else { return }
        StandardStream.error.write("concord: standard output cannot be written: \(errorText(EPIPE))\n")
        _exit(ExitCode.outputFailed.rawValue)
    }

    func print(_ text: String) {
        write([UInt8]((text + "\n").utf8))
    }

    /// Passes the contents of `file`, or of standard input if it is `-`, to `take` in chunks.
    func read(_ file: String, _ take: ([UInt8]) throws -> Void) throws {
        let handle = file == "-" ? nil : try FileHandle(forReadingFrom: URL(fileURLWithPath: file))
        defer { try? handle?.close() }
        while true {
            let chunk = try handle?.readChunk() ?? readInput()
            if chunk.isEmpty { return }
            try take(chunk)
        }
    }

    /// Returns the text of `file`, or of standard input if it is `-`, as UTF-8.
    func readText(_ file: String, bytesMax: Int) throws(Tool.FileReadError) -> [UInt8] {
        do {
            guard file == "-" else { return Array(try TextInput.read(file, bytesMax: bytesMax).utf8) }
            var bytes: [UInt8] = []
            try read(file) { chunk in
                bytes += chunk
                if bytes.count > bytesMax { throw Tool.FileReadError(message: "it is too large") }
            }
            return Array(try TextInput.text(ofStream: bytes).utf8)
        } catch {
            let reason = (error as? TextInput.Failure)?.reason ?? "cannot be read: \(Tool.reason(error))"
            throw Tool.FileReadError(message: "\(Console.inputName(file)) \(reason)")
        }
    }

    /// Returns the name that messages use for an argument of `read`.
    static func inputName(_ file: String) -> String {
        file == "-" ? "standard input" : Tool.sanitized(file)
    }
}

extension FileHandle {
    /// Calls read(2) once. Foundation would consume a terminal's end-of-file along with the data before it.
    fileprivate func readChunk() throws -> [UInt8] {
        try readOnce(from: fileDescriptor, count: ToolLimits.readBytes)
    }
}
