package import ConcordChecker
import Synchronization

/// Some clients change a few nodes while others watch them. All watchers must receive the same changes in revision
/// order, including every acknowledged one.
package final class WatchWorkload: Workload {
    static let root = "/jepsen/watched"
    static let nodesCount = 6
    /// The time allowed for a stream to catch up after all faults are healed.
    static let catchUpTime = Duration.seconds(30)

    private struct State {
        /// The revision before the workload's first change.
        var base: Int64 = 0
        var writersCount = 0
        var finishedWritersCount = 0
        /// The highest revision of an acknowledged change.
        var highest: Int64 = 0
        var problems: [String] = []
    }

    private let state = Mutex(State())

    package init() {}

    package func prepare(_ client: WorkloadClient) throws {
        let revision = try client.makeDirectory(Self.root)
        let target = WatchActor.target(after: revision)
        if case .refused(let answer) = EventStream.open(target, port: client.port(0), within: .seconds(5)) {
            throw RunError("this server has no \(target): \(answer.document["code"]?.text ?? "\(answer.status)")")
        }
        state.withLock { $0.base = revision }
    }

    /// Every third client is a watcher, and the others write.
    package func actor(_ index: Int) -> any WorkloadActor {
        if index % 3 == 0 { return WatchActor(self, after: state.withLock { $0.base }) }
        state.withLock { $0.writersCount += 1 }
        return ChangeActor(self)
    }

    package func check(_ history: History, limits: CheckLimits) -> Verdict {
        guard history.hasAnswer("event", with: "events") else { return .unknown("no watch delivered a change") }
        return WatchChecker.check(history.operations)
    }

    package var problems: [String] { state.withLock { $0.problems } }

    fileprivate func acknowledged(_ revision: Int64) { state.withLock { $0.highest = max($0.highest, revision) } }

    fileprivate func finishedWriting() { state.withLock { $0.finishedWritersCount += 1 } }

    /// The revision that every watcher must reach, or `nil` while writers are still running.
    fileprivate var lastRevision: Int64? {
        state.withLock { $0.finishedWritersCount < $0.writersCount ? nil : $0.highest }
    }

    fileprivate func report(_ problem: String) { state.withLock { $0.problems.append(problem) } }
}

private final class ChangeActor: WorkloadActor {
    private let workload: WatchWorkload
    private var valuesCount = 0

    init(_ workload: WatchWorkload) { self.workload = workload }

    func step(_ client: WorkloadClient) {
        let path = "\(WatchWorkload.root)/n\(client.random.below(WatchWorkload.nodesCount))"
        let completion = client.random.oneIn(4) ? delete(path, client) : put(path, client)
        if case .ok(let value, let revision?) = completion, value["refused"] == nil { workload.acknowledged(revision) }
    }

    func finish(_ client: WorkloadClient) {
        step(client)
        workload.finishedWriting()
    }

    private func put(_ path: String, _ client: WorkloadClient) -> WorkloadClient.Completion {
        valuesCount += 1
        let value = "\(client.index)-\(valuesCount)"
        return client.perform("put", key: path, .object(["value": .text(value)])) {
            client.put("/v1/kv\(path)", value).completion()
        }
    }

    private func delete(_ path: String, _ client: WorkloadClient) -> WorkloadClient.Completion {
        client.perform("delete", key: path) {
            client.send("DELETE", "/v1/kv\(path)").completion { .object(["number": $0.document["deleted_count"]]) }
        }
    }
}

private final class WatchActor: WorkloadActor {
    /// Progress notifications are due every second, so this much silence means a dead stream or a paused member.
    private static let quietMax = Duration.seconds(5)

    private let workload: WatchWorkload
    private var stream: EventStream?
    /// Everything up to this revision has been received.
    private var delivered: Int64
    private var lastHeard = ContinuousClock.now

    init(_ workload: WatchWorkload, after revision: Int64) {
        self.workload = workload
        delivered = revision
    }

    func step(_ client: WorkloadClient) {
        guard let stream else { return open(client) }
        switch stream.next(within: .milliseconds(250)) {
        case .document(let document):
            lastHeard = .now
            receive(document, client)
            if client.random.oneIn(10) { read(client) }
        case .quiet: if .now - lastHeard > Self.quietMax { self.stream = nil }
        case .ended:
            if let line = stream.invalidLine { workload.report("a watch received invalid JSON: \(line)") }
            self.stream = nil
        }
    }

    func finish(_ client: WorkloadClient) {
        var deadline: ContinuousClock.Instant?
        while true {
            if let last = workload.lastRevision {
                if delivered >= last { return }
                let end = deadline ?? .now + WatchWorkload.catchUpTime
                deadline = end
                if ContinuousClock.now > end {
                    return workload.report(
                        "client \(client.index) received everything up to \(delivered), but never reached \(last)")
                }
            }
            step(client)
        }
    }

    static func target(after revision: Int64) -> String {
        "/v1/watch?path=\(WatchWorkload.root)&scope=subtree&after=\(revision)&progress=1s"
    }

    private func open(_ client: WorkloadClient) {
        let argument = HistoryValue.object(["scope": .text("subtree"), "after": .int(delivered)])
        client.perform("watch", key: WatchWorkload.root, argument) {
            switch EventStream.open(
                Self.target(after: delivered), port: client.anyPort(), within: WorkloadClient.answerTime)
            {
            case .open(let stream):
                self.stream = stream
                lastHeard = .now
                return .ok()
            case .refused(let answer):
                let problem = answer.document
                guard problem["code"] == .text("compacted"), let first = problem["revision"]?.int else {
                    return .fail(problem["code"]?.text ?? "status \(answer.status)")
                }
                delivered = first - 1
                return .ok(.object(["refused": .text("compacted"), "first_available": .int(first)]))
            case .failed(let reason): return .fail(reason)
            }
        }
    }

    private func receive(_ document: HistoryValue, _ client: WorkloadClient) {
        let type = document["type"]?.text
        // These two documents concern the member, not the tree. Any other `end` is unexpected here, so it is recorded
        // verbatim, which prevents a valid verdict.
        if type == "no_leader" { return }
        if type == "end", document["reason"] == .text("stopping") { return stream = nil }
        client.deliver("event", document)
        let isWhole = document["part"] == nil || document["last"] == .bool(true)
        if let revision = document["revision"]?.int, isWhole { delivered = max(delivered, revision) }
    }

    /// Reads a node, so that the checker can verify that reads are never older than a delivered event.
    private func read(_ client: WorkloadClient) {
        let path = "\(WatchWorkload.root)/n\(client.random.below(WatchWorkload.nodesCount))"
        client.perform("get", key: path) {
            switch client.send("GET", "/v1/kv\(path)") {
            case .done(let answer): .ok(.object(["value": answer.document["value"]]), revision: answer.revision)
            case .refused("not_found", let answer):
                .ok(.object(["refused": .text("not_found")]), revision: answer.revision)
            case .refused(let reason, _), .none(let reason), .unknown(let reason): .fail(reason)
            }
        }
    }
}
