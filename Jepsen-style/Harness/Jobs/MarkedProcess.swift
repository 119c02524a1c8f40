import Foundation
import Glibc

/// A client process with all its descendants.
final class MarkedProcess: Sendable {
    /// All of them inherit this variable, by which each is found even after it has lost its parent.
    static let marker = "JEPSEN_HOLDER"

    enum Streams {
        /// There is no input, and the output goes to a file.
        case file(FileHandle)
        case lines(LineChannel)
    }

    private let process = Process()
    private let mark: String

    /// - Parameter mark: a path below `directory` that is no prefix of another process's.
    /// - Parameter credentials: the variables for TLS and a token. With them, the endpoints have `https`.
    init(
        _ command: [String], mark: String, ports: [UInt16], credentials: [String: String]? = nil, directory: String,
        streams: Streams, log: FileHandle
    ) throws {
        self.mark = mark
        var environment = ProcessInfo.processInfo.environment.filter {
            !$0.key.hasPrefix("CONCORD_") && !$0.key.lowercased().hasSuffix("_proxy")
        }
        let scheme = credentials == nil ? "http" : "https"
        environment["CONCORD_ENDPOINTS"] = ports.map { "\(scheme)://127.0.0.1:\($0)" }.joined(separator: ",")
        environment.merge(credentials ?? [:]) { $1 }
        environment[Self.marker] = mark
        process.environment = environment
        // The harness's threads block signals, and a harness in the background ignores SIGINT. Jobs must do neither.
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments = ["--default-signal", "--chdir", directory] + command
        switch streams {
        case .file(let output):
            process.standardInput = FileHandle.nullDevice
            process.standardOutput = output
        case .lines(let channel):
            process.standardInput = channel.input
            process.standardOutput = channel.output
        }
        process.standardError = log
        try process.runAlone()
    }

    var isRunning: Bool { process.isRunning }

    /// `nil` while the first process runs, and if a signal has ended it.
    var exitCode: Int32? { !isRunning && process.terminationReason == .exit ? process.terminationStatus : nil }

    /// Whether the kernel reports the first process as stopped.
    var isStopped: Bool { HostTools.text(of: "/proc/\(process.processIdentifier)/stat").contains(") T ") }

    /// Signals only the first process, and returns whether it was still there.
    @discardableResult
    func signal(_ number: Int32) -> Bool { isRunning && kill(process.processIdentifier, number) == 0 }

    /// Stops every process, parents first, so that none sees its child stop.
    /// - Returns: the processes, in the order in which to continue them.
    func freeze() -> [Int32] {
        let first = process.processIdentifier
        var frozen: [Int32] = []
        while true {
            let found = Self.processes(marked: mark).filter { !frozen.contains($0) }
            if found.isEmpty { return frozen.reversed() }
            // Process IDs wrap around.
            for id in found.sorted(by: { UInt32(bitPattern: $0 - first) < UInt32(bitPattern: $1 - first) }) {
                _ = kill(id, SIGSTOP)
                frozen.append(id)
            }
        }
    }

    /// Kills all processes of a run's holders, and returns whether none is left.
    static func killAll(in directory: String) -> Bool {
        var emptyScans = 0
        // A process shows no environment during an exec, so a single scan can miss it.
        return eventually(within: .seconds(10)) {
            let found = processes(marked: directory + "/")
            for id in found { _ = kill(id, SIGKILL) }
            emptyScans = found.isEmpty ? emptyScans + 1 : 0
            return emptyScans == 3
        }
    }

    private static func processes(marked prefix: String) -> [Int32] {
        let wanted = Data("\(marker)=\(prefix)".utf8)
        return HostTools.names(in: "/proc").compactMap { Int32($0) }.filter {
            HostTools.contents(of: "/proc/\($0)/environ").range(of: wanted) != nil
        }
    }
}
