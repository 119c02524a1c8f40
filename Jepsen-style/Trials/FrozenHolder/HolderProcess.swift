import ConcordHarness
import Foundation
import Glibc

/// The parsed log of a `HolderProgram`.
struct HolderLog {
    /// The holder's token, once it has the lock.
    var token: Int64?
    /// The revisions of the holder's writes.
    var writes: [Int64] = []
    /// The error code of a refused write, after which the holder exits.
    var refusal: String?

    init(_ text: String) {
        // Skip an unterminated last line, which is still being written.
        for line in text.split(separator: "\n", omittingEmptySubsequences: false).dropLast() {
            let words = line.split(separator: " ", maxSplits: 1)
            guard words.count == 2 else { continue }
            switch words[0] {
            case "granted": token = Int64(words[1])
            case "wrote": writes += Int64(words[1]).map { [$0] } ?? []
            case "refused": refusal = String(words[1])
            default: break
            }
        }
    }
}

/// A running `HolderProgram` process that can be frozen and resumed.
final class HolderProcess {
    let path: String
    private let process: Process
    private let logPath: String

    /// - Parameter name: the base name of the log file, which is stored next to the members' logs.
    init(
        _ path: String, name: String, ttl: Duration, showsToken: Bool, of cluster: TrialCluster
    ) throws {
        self.path = path
        logPath = "\(cluster.directory)/\(name).log"
        guard FileManager.default.createFile(atPath: logPath, contents: nil) else {
            throw RunError("\(logPath) could not be created")
        }
        let holder = HolderProgram(path: path, ttl: ttl, showsToken: showsToken, log: logPath, ports: cluster.ports)
        process = try cluster.members.startClient(RunCommand.besideThisProgram("concord-jepsen"), holder.arguments)
    }

    deinit { end() }

    func log() throws -> HolderLog {
        HolderLog(String(decoding: try Data(contentsOf: URL(fileURLWithPath: logPath)), as: UTF8.self))
    }

    /// Waits until the holder's log satisfies `condition`.
    /// - Parameter what: describes the condition for the timeout message.
    func wait(_ what: String, until condition: (HolderLog) -> Bool) throws -> HolderLog {
        var last = try log()
        try waitUntil("\(what) (\(path))") {
            last = try log()
            // Reread the log, since the process may have written more just before it exited.
            if !process.isRunning, !condition(last) {
                last = try log()
                guard condition(last) else { throw RunError("the holder of \(path) has exited") }
            }
            return condition(last)
        }
        return last
    }

    func freeze() { signal(SIGSTOP) }

    func thaw() { signal(SIGCONT) }

    func end() {
        guard process.isRunning else { return }
        signal(SIGKILL)
        process.waitUntilExit()
    }

    private func signal(_ number: Int32) {
        if process.isRunning { _ = kill(process.processIdentifier, number) }
    }
}
