import Foundation
import Glibc

/// A process that waits for a lock and runs jobs under it, with all its descendants.
final class JobHolder: Sendable {
    /// Every process of a holder inherits this variable, by which it is found even after it has lost its parent.
    static let marker = "JEPSEN_HOLDER"

    let number: Int
    let client: Int
    let lock: JobLock
    let shape: JobShape
    let milliseconds: Int
    let command: [String]
    /// Reads what the jobs print.
    let output: FileHandle
    private let process = Process()
    private let mark: String

    init(
        _ number: Int, client: Int, _ shape: JobShape, milliseconds: Int, _ programs: JobPrograms, ports: [UInt16],
        directory: String, log: FileHandle
    ) throws {
        self.number = number
        self.client = client
        self.shape = shape
        self.milliseconds = milliseconds
        lock = JobLock.seats[client % JobLock.seats.count]
        command = programs.command(shape, lock, milliseconds: milliseconds)
        mark = "\(directory)/\(number).out"
        let printed = try LocalCluster.appending(mark)
        output = try FileHandle(forReadingFrom: URL(fileURLWithPath: mark))
        try FileManager.default.removeItem(atPath: mark)
        var environment = ProcessInfo.processInfo.environment.filter {
            !$0.key.hasPrefix("CONCORD_") && !$0.key.lowercased().hasSuffix("_proxy")
        }
        environment["CONCORD_ENDPOINTS"] = ports.map { "http://127.0.0.1:\($0)" }.joined(separator: ",")
        environment[Self.marker] = mark
        process.environment = environment
        // The harness's threads block signals, and a harness in the background ignores SIGINT. Jobs must do neither.
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments = ["--default-signal", "--chdir", directory] + command
        process.standardInput = FileHandle.nullDevice
        process.standardOutput = printed
        process.standardError = log
        try process.runAlone()
        try printed.close()
    }

    var isRunning: Bool { process.isRunning }

    /// Whether the kernel reports the first process as stopped.
    var isStopped: Bool { Machine.text(of: "/proc/\(process.processIdentifier)/stat").contains(") T ") }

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
        return Machine.names(in: "/proc").compactMap { Int32($0) }.filter {
            Machine.contents(of: "/proc/\($0)/environ").range(of: wanted) != nil
        }
    }
}
