import ConcordChecker
import ConcordHarness
import Foundation
import Synchronization

/// Watches a subtree, and resumes on another member if its member dies.
final class SubtreeWatcher: Sendable {
    /// One document of the stream: its revision, and a digest of all its bytes.
    struct ReceivedDocument: Equatable {
        var revision: Int64
        var digest: UInt64
    }

    private struct State {
        /// Everything up to this revision has been received.
        var revision: Int64
        var sequence: [ReceivedDocument] = []
        var recordsSequence = true
        /// The delivery latencies of timestamped values, in microseconds.
        var delays: [UInt32] = []
        var reconnections = 0
        var problem: String?
    }

    /// Progress notifications are due every second, so this much silence means a dead stream.
    private static let quietMax = Duration.seconds(5)

    private let ports: [UInt16]
    private let path: String
    private let state: Mutex<State>

    /// - Parameter revision: the watch starts after this revision.
    /// - Parameter ports: the members' client ports, in the order in which to try them.
    init(_ path: String, after revision: Int64, ports: [UInt16]) {
        self.path = path
        self.ports = ports
        state = Mutex(State(revision: revision))
    }

    var revision: Int64 { state.withLock { $0.revision } }

    var reconnections: Int { state.withLock { $0.reconnections } }

    /// A protocol violation that the watcher observed, if any.
    var problem: String? { state.withLock { $0.problem } }

    /// Returns the documents received up to and including revision `end`, in order.
    func sequence(through end: Int64) -> [ReceivedDocument] {
        state.withLock { $0.sequence.filter { $0.revision <= end } }
    }

    /// Stops recording the sequence and starts recording delivery latencies.
    func beginTiming() {
        state.withLock { state in
            state.recordsSequence = false
            state.delays = []
        }
    }

    /// The delays since the last call.
    func takeDelays() -> [UInt32] {
        state.withLock { state in
            defer { state.delays = [] }
            return state.delays
        }
    }

    func run(until end: RunSignal) {
        var member = 0
        while !end.isSet, problem == nil {
            let target = SubtreeWatcher.target(path, after: revision)
            switch EventStream.open(target, port: ports[member % ports.count], within: .seconds(2)) {
            case .open(let stream):
                follow(stream, until: end)
                if !end.isSet { state.withLock { $0.reconnections += 1 } }
            case .refused(let answer):
                if answer.status < 500 && answer.status != 429 {
                    report("a watch was refused: \(answer.document.json)")
                }
                Thread.sleep(forTimeInterval: 0.05)
            case .failed: Thread.sleep(forTimeInterval: 0.05)
            }
            member += 1
        }
    }

    static func target(_ path: String, after revision: Int64) -> String {
        "/v1/watch?path=\(path)&scope=subtree&after=\(revision)&progress=1s"
    }

    private func follow(_ stream: EventStream, until end: RunSignal) {
        var lastHeard = ContinuousClock.now
        while !end.isSet {
            switch stream.nextLine(within: .milliseconds(500)) {
            case .line(let line):
                lastHeard = .now
                guard take(line) else { return }
            case .quiet: if .now - lastHeard > Self.quietMax { return }
            case .ended: return
            }
        }
    }

    /// - Returns: whether to keep reading the stream.
    private func take(_ line: [UInt8]) -> Bool {
        // Nearly every line is a single event. Parsing them all as JSON would use more CPU than the cluster does.
        if let revision = EventLine.revision(of: line) {
            note(revision, line)
            return true
        }
        let document: HistoryValue
        do throws(HistoryError) { document = try HistoryValue(json: line) } catch {
            report("a line is not valid JSON: \(error)")
            return false
        }
        switch document["type"]?.text {
        case "progress": state.withLock { $0.revision = max($0.revision, document["revision"]?.int ?? 0) }
        case "no_leader": break
        case "end":
            if document["reason"] != .text("stopping") { report("a stream ended: \(document.json)") }
            return false
        default: report("an unexpected document: \(document.json)")
        }
        return true
    }

    private func note(_ revision: Int64, _ line: [UInt8]) {
        state.withLock { state in
            if revision <= state.revision {
                state.problem = "revision \(revision) came after \(state.revision)"
            }
            state.revision = revision
            if state.recordsSequence {
                state.sequence.append(ReceivedDocument(revision: revision, digest: EventLine.digest(line)))
            } else if let delay = EventLine.delay(of: line) {
                state.delays.append(delay)
            }
        }
    }

    private func report(_ problem: String) { state.withLock { $0.problem = problem } }
}
