import ConcordBytes
import ConcordLinux
import ConcordText
import Glibc
import Synchronization
import Testing

// Helpers that run real `concordd` processes on free loopback ports and clean them up after the test. A test
// target uses this file through a symbolic link in its `Support` folder.

/// A `concordd` process that is killed on deinit.
final class ServerProcess: Sendable {
    let process: ChildProcess
    let logPath: String
    let outputPath: String

    /// The path of `concordd`, which is built into the same directory as the test binary.
    static var path: String {
        let own = ProcessEnvironment.executablePath
        return (own.lastIndex(of: "/").map { String(own[...$0]) } ?? "./") + "concordd"
    }

    /// - Parameter standardError: a descriptor to use instead of the log file.
    init(
        _ arguments: [String], in scratch: ScratchDirectory, name: String = "server", environment: [String] = [],
        standardError: Int32? = nil, through shell: String? = nil
    ) throws {
        logPath = "\(scratch.path)/\(name).log"
        outputPath = "\(scratch.path)/\(name).out"
        let log = try Descriptor.appending(logPath)
        let output = try Descriptor.appending(outputPath)
        let (path, arguments) =
            shell.map { ("/bin/sh", ["-c", "\($0); exec \"$0\" \"$@\"", ServerProcess.path] + arguments) }
            ?? (ServerProcess.path, arguments)
        process = try ChildProcess(
            path: path, arguments: arguments,
            environment: ProcessEnvironment.entries.filter { !$0.hasPrefix("CONCORD_") } + environment,
            standard: .init(output: output.number, error: standardError ?? log.number))
    }

    deinit { process.killAndWait() }

    /// Returns everything written to standard error so far.
    func log() throws -> String { try text(logPath) }
    /// Waits for `text` to be logged. Logging is asynchronous, so a line can appear after the related response.
    func waitUntilLogged(_ text: String, sourceLocation: SourceLocation = #_sourceLocation) throws {
        try eventually("its log says '\(text)'", sourceLocation: sourceLocation) { try log().contains(text) }
    }
    func output() throws -> String { try text(outputPath) }

    private func text(_ path: String) throws -> String {
        let file = try Descriptor.reading(path)
        var bytes: [UInt8] = []
        while case let piece = try file.read(count: 1 << 20), !piece.isEmpty { bytes += piece }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Waits for a graceful shutdown and checks its duration. Uses the duration that the member logs, which excludes
    /// delays in delivering the signal and reporting the exit on a busy machine.
    func expectPlannedStop(within milliseconds: Int = 5_000, sourceLocation: SourceLocation = #_sourceLocation) throws {
        #expect(exitCode() == .exited(code: 0), sourceLocation: sourceLocation)
        let line = try log().split(separator: "\n").last { $0.contains("\"event\":\"stopped\"") }
        let after = line.flatMap { $0.firstMatch(of: /"after_ms":([0-9]+)/) }.flatMap { Int($0.output.1) }
        #expect(try #require(after, "no line says when it ended") <= milliseconds, sourceLocation: sourceLocation)
    }

    /// Waits for the process to exit. Returns `nil` on timeout.
    func exitCode(within milliseconds: Int32 = 10_000) -> ChildProcess.ExitStatus? {
        process.wait(milliseconds: milliseconds)
    }
}

/// Polls until `condition` is true. A thrown error counts as false.
func eventually(
    _ what: String, within milliseconds: UInt64 = 10_000, sourceLocation: SourceLocation = #_sourceLocation,
    _ condition: () throws -> Bool
) throws {
    let pause = try Wakeup()
    let deadline = SystemClock.monotonicMilliseconds() + milliseconds
    while SystemClock.monotonicMilliseconds() < deadline {
        if (try? condition()) == true { return }
        _ = pause.wait(milliseconds: 10)
    }
    Issue.record("\(what) did not happen within \(milliseconds) ms", sourceLocation: sourceLocation)
    throw SystemError.timeout(what)
}

/// The ports of this process, below the ephemeral range. The second lane of `.ci/test` stays above the ports of the
/// first lane, the harness and the benchmarks, so that no lane takes the port of another's stopped member.
private let portRange: Range<UInt16> =
    ProcessEnvironment.entries.contains("TEST_LANE=second") ? 30_100..<32_700 : 10_000..<30_000
/// Ports are handed out in order, so that a test cannot get the same port twice before it listens on it.
private let nextPort = Mutex(UInt16.random(in: portRange))

/// Returns consecutive unused ports.
func freePorts(_ count: Int) throws -> [UInt16] {
    for _ in 0..<1000 {
        let base: UInt16 = nextPort.withLock { next in
            if next + UInt16(count) > portRange.upperBound { next = portRange.lowerBound }
            defer { next += UInt16(count) }
            return next
        }
        let ports = (0..<count).map { base + UInt16($0) }
        let allFree = ports.allSatisfy { port in
            guard let address = SocketAddress.literal(HostAndPort(host: "127.0.0.1", port: port)) else { return false }
            guard let listener = try? ListeningSocket(address, name: "a free port") else { return false }
            // Closing would not free the port while another test's new child holds a copy of the descriptor.
            return shutdown(listener.descriptor.number, Int32(SHUT_RDWR)) == 0
        }
        if allFree { return ports }
    }
    throw SystemError(operation: "find free ports", text: "there are none")
}

struct Answer: Equatable {
    var status: Int
    /// The headers, keyed by lower-case name.
    var headers: [String: String]
    var body: String
}

/// A connection that speaks just enough HTTP for a test.
final class RawClient {
    let stream: BlockingStream
    private var input = ByteQueue()
    private var streamed: [UInt8] = []
    private let scratch = ScratchBuffer()

    init(port: UInt16) throws {
        stream = try BlockingStream.connect(
            to: HostAndPort(host: "127.0.0.1", port: port), timeoutMilliseconds: 5_000)
    }

    func send(_ text: String) throws {
        try stream.sendAll(Array(text.utf8), deadline: SystemClock.monotonicMilliseconds() + 10_000)
    }

    func request(_ method: String, _ target: String, body: String? = nil, headers: [String] = []) throws -> Answer {
        try send(RawClient.text(method, target, body: body, headers: headers))
        return try answer()
    }

    static func text(_ method: String, _ target: String, body: String? = nil, headers: [String] = []) -> String {
        var lines = ["\(method) \(target) HTTP/1.1", "Host: localhost"] + headers
        if let body { lines.append("Content-Length: \(body.utf8.count)") }
        return lines.joined(separator: "\r\n") + "\r\n\r\n" + (body ?? "")
    }

    /// Reads the next response.
    func answer(within milliseconds: UInt64 = 15_000) throws -> Answer {
        let deadline = SystemClock.monotonicMilliseconds() + milliseconds
        var lines: [String] = []
        while case let line = try framingLine(deadline), !line.isEmpty { lines.append(line) }
        let status = Int(lines.removeFirst().split(separator: " ")[1]) ?? 0
        var headers: [String: String] = [:]
        for line in lines {
            let parts = line.split(separator: ":", maxSplits: 1)
            headers[parts[0].lowercased()] = parts[1].drop { $0 == " " }.description
        }
        let count = headers["content-length"].flatMap { Int($0) } ?? 0
        while input.count < count { try receive(deadline) }
        return Answer(status: status, headers: headers, body: String(decoding: input.take(count), as: UTF8.self))
    }

    /// Pipelines one request repeatedly until `bytesMax` bytes are sent, sending blocks for half a second, or two
    /// seconds have passed.
    /// - Parameter reads: whether to read and discard the responses.
    /// - Returns: the number of bytes sent.
    func flood(_ request: String, bytesMax: Int, reads: Bool) throws -> Int {
        let batch = [UInt8](String(repeating: request, count: 1000).utf8)
        var output = ByteQueue()
        var thrownAway = ByteQueue()
        var sent = 0
        let deadline = SystemClock.monotonicMilliseconds() + 2000
        while sent < bytesMax, SystemClock.monotonicMilliseconds() < deadline {
            if output.isEmpty { output.append(batch) }
            switch stream.socket.send(from: &output) {
            case .moved(let count): sent += count
            case .blocked:
                let wait: Int32 = reads ? 1 : 500
                guard try stream.socket.descriptor.waitWritable(milliseconds: wait) || reads else { return sent }
            case .ended, .failed: throw SystemError(operation: "send requests", text: "the connection was closed")
            }
            while reads, case .moved(let count) = stream.socket.receive(into: &thrownAway, scratch: scratch) {
                thrownAway.consume(count)
            }
        }
        return sent
    }

    /// Discards the remaining input and returns whether the server closed the connection in time.
    func isEnded(within milliseconds: UInt64 = 10_000) throws -> Bool {
        let deadline = SystemClock.monotonicMilliseconds() + milliseconds
        var rest = ByteQueue()
        do throws(SystemError) {
            while try stream.receive(into: &rest, scratch: scratch, deadline: deadline) {}
            return true
        } catch {
            return !error.isTimeout
        }
    }

    /// Reads the next line of a chunked response whose headers have already been read.
    func line(within milliseconds: UInt64 = 15_000) throws -> String {
        let deadline = SystemClock.monotonicMilliseconds() + milliseconds
        while true {
            if let end = streamed.firstIndex(of: UInt8(ascii: "\n")) {
                defer { streamed.removeFirst(end + 1) }
                return String(decoding: streamed[..<end], as: UTF8.self)
            }
            guard try readChunk(deadline) else { throw SystemError(operation: "read a stream", text: "it has ended") }
        }
    }

    /// Reads the rest of a chunked response, or as much as arrives before the server ends the connection.
    func rest() throws -> (body: [UInt8], isWhole: Bool) {
        let deadline = SystemClock.monotonicMilliseconds() + 30_000
        do {
            while try readChunk(deadline) {}
            return (streamed, true)
        } catch let error as SystemError where !error.isTimeout {
            return (streamed + input.take(input.count), false)
        }
    }

    /// - Returns: whether another chunk follows.
    private func readChunk(_ deadline: UInt64) throws -> Bool {
        let size = try framingLine(deadline)
        let count = try #require(Int(size, radix: 16))
        while input.count < count + 2 { try receive(deadline) }
        streamed += input.take(count + 2).dropLast(2)
        return count > 0
    }

    /// Reads a header line or a chunk size, and drops its CRLF.
    private func framingLine(_ deadline: UInt64) throws -> String {
        let (carriageReturn, lineFeed) = (UInt8(ascii: "\r"), UInt8(ascii: "\n"))
        var length = 0
        while true {
            while input.count < length + 2 { try receive(deadline) }
            if input[length] == carriageReturn, input[length + 1] == lineFeed { break }
            length += 1
        }
        defer { input.consume(2) }
        return String(decoding: input.take(length), as: UTF8.self)
    }

    private func receive(_ deadline: UInt64) throws {
        guard try stream.receive(into: &input, scratch: scratch, deadline: deadline) else {
            throw SystemError(operation: "receive an answer", text: "the connection was closed")
        }
    }
}
