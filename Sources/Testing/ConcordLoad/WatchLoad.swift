import ConcordBytes
import ConcordLinux
package import ConcordText

/// Drives one writer and many watchers of the same nodes from one thread. Checks that every watch receives every change
/// exactly once and in order.
package final class WatchLoad {
    package struct Outcome {
        /// The time from sending a write to its delivery, recorded once per watcher.
        package var latencyNanoseconds = Histogram()
        package var changes = 0
        package var nanoseconds: UInt64 = 0
    }

    private final class Watcher {
        let connection: HTTPConnection
        /// The number of changes that each of the connection's watches has received.
        var seen: [Int]

        init(_ connection: HTTPConnection, watches: Int) {
            seen = Array(repeating: 0, count: watches)
            self.connection = connection
        }
    }

    private struct Change {
        var startedAt: UInt64
        /// The revision reported to the first watcher that received this change.
        var revision: UInt64 = 0
        var watchesReached = 0
    }

    /// How long watchers may take to receive the outstanding changes after a run.
    private static let drainNanoseconds: UInt64 = 20_000_000_000
    /// The requests in flight while connections and watches are set up. A burst of thousands would raise the members'
    /// peak memory, which would then be mistaken for the cost of a watch.
    package static let setUpInFlightMax = 60
    /// The server's limits.
    package static let watchesPerStreamMax = 100
    package static let streamsPerMemberMax = 8000

    private let loop: EventLoop
    private let scratch = ScratchBuffer()
    private let watchers: [Watcher]
    private let writer: HTTPConnection
    private var scanner = HTTPResponseScanner()
    private let change: [UInt8]
    private var changes: [Change] = []
    /// The number of changes that every watcher has received.
    private var completed = 0
    private var isWriting = false
    private var latency = Histogram()

    /// Starts a watch on each of `paths` on each connection. A change writes all of them, in one transaction.
    package init(_ connections: HTTPConnections, paths: [String], valueBytes: Int, writer endpoint: HostAndPort) throws
    {
        loop = try EventLoop()
        watchers = connections.all.map { Watcher($0, watches: paths.count) }
        writer = try HTTPConnection(endpoint)
        let value = String(repeating: "x", count: valueBytes)
        change =
            paths.count == 1
            ? HTTPConnection.request("PUT", "/v1/kv\(paths[0])", body: value)
            : LoadRequests.transaction(paths.map { LoadRequests.putStep($0, value: value) })
        let watch = WatchLoad.request(paths)
        try connections.beginWatches { _ in watch }
        for (index, connection) in (connections.all + [writer]).enumerated() {
            try loop.watch(connection.stream.socket.number, token: UInt64(index), interest: .readable)
        }
    }

    /// Returns the request for a stream that watches `paths`. With several, each watch has its index as its id.
    package static func request(_ paths: [String]) -> [UInt8] {
        if paths.count == 1 { return HTTPConnection.request("GET", "/v1/watch?path=\(paths[0])&timeout=30s") }
        let watches = paths.enumerated().map { #"{"id":"\#($0)","path":"\#($1)"}"# }.joined(separator: ",")
        return HTTPConnection.request("POST", "/v1/watch?timeout=30s", body: #"{"watches":[\#(watches)]}"#)
    }

    /// Writes for `seconds`, then waits until every watcher has received every change.
    /// - Parameter depth: the maximum number of changes that have not yet reached every watcher.
    package func run(seconds: Double, depth: Int) throws -> Outcome {
        let first = changes.count
        let start = SystemClock.monotonicNanoseconds()
        let end = start + UInt64(seconds * 1e9)
        latency = Histogram()
        try wait(until: end + WatchLoad.drainNanoseconds, for: "every watcher to receive every change") {
            let now = SystemClock.monotonicNanoseconds()
            if now >= end { return completed == changes.count && !isWriting }
            if !isWriting, changes.count - completed < depth { try makeChange(now) }
            return false
        }
        return Outcome(
            latencyNanoseconds: latency, changes: changes.count - first,
            nanoseconds: SystemClock.monotonicNanoseconds() - start)
    }

    /// Writes once and waits until every watcher has received the change.
    package func runOnce() throws {
        try makeChange(SystemClock.monotonicNanoseconds())
        let deadline = SystemClock.monotonicNanoseconds() + WatchLoad.drainNanoseconds
        try wait(until: deadline, for: "a change to be delivered") { completed == changes.count && !isWriting }
    }

    private func makeChange(_ now: UInt64) throws {
        changes.append(Change(startedAt: now))
        isWriting = true
        try writer.send(change)
    }

    private func wait(until deadline: UInt64, for what: String, _ isOver: () throws -> Bool) throws {
        var ready: [ReadyDescriptor] = []
        while try !isOver() {
            guard SystemClock.monotonicNanoseconds() < deadline else {
                throw BenchFailure(description: "timed out waiting for \(what)")
            }
            try loop.wait(until: SystemClock.monotonicMilliseconds() + 10, into: &ready)
            for descriptor in ready {
                let index = Int(descriptor.token)
                if index < watchers.count { try read(watchers[index]) } else { try readAnswer() }
            }
        }
    }

    private func readAnswer() throws {
        switch writer.stream.socket.receive(into: &writer.input, scratch: scratch) {
        case .moved: break
        case .blocked: return
        case .ended, .failed: throw BenchFailure(description: "the connection of the writer was closed")
        }
        switch scanner.next(&writer.input) {
        case .needMore: break
        case .response(let status) where (200...299).contains(status): isWriting = false
        case .response(let status): throw BenchFailure(description: "a change was answered with \(status)")
        case .malformed: throw BenchFailure(description: "a write received a malformed response")
        }
    }

    private func read(_ watcher: Watcher) throws {
        switch watcher.connection.stream.socket.receive(into: &watcher.connection.input, scratch: scratch) {
        case .moved: break
        case .blocked: return
        case .ended, .failed: throw BenchFailure(description: "the connection of a watcher was closed")
        }
        let now = SystemClock.monotonicNanoseconds()
        while let line = WatchScanner.next(&watcher.connection.input) {
            switch line {
            case .begun: break
            case .events(let revision): try take(revision, watcher, watch: 0, now)
            case .sharedEvents(let watch, let revision): try take(revision, watcher, watch: Int(clamping: watch), now)
            case .ended(let text): throw BenchFailure(description: "a watch has ended: \(text)")
            }
        }
    }

    private func take(_ revision: UInt64, _ watcher: Watcher, watch: Int, _ now: UInt64) throws {
        guard watch < watcher.seen.count else {
            throw BenchFailure(description: "a watcher received events for an unknown watch, at \(revision)")
        }
        let index = watcher.seen[watch]
        guard index < changes.count else {
            throw BenchFailure(description: "a watcher received more changes than were written, at \(revision)")
        }
        if changes[index].revision == 0 { changes[index].revision = revision }
        guard changes[index].revision == revision else {
            throw BenchFailure(
                description: "a watcher received revision \(revision), and another \(changes[index].revision) instead")
        }
        watcher.seen[watch] += 1
        changes[index].watchesReached += 1
        if changes[index].watchesReached == watchers.count * watcher.seen.count { completed = index + 1 }
        latency.record(now - changes[index].startedAt)
    }
}
