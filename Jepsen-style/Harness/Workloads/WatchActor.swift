import ConcordChecker

/// A client that follows up to three watches on one stream. From time to time it leaves, and comes back at any member
/// with other options, positions or subjects.
final class WatchActor: WorkloadActor {
    private struct Watch {
        var path = WatchWorkload.root
        var scope = "subtree"
        /// Everything up to this revision has been received. It is `nil` until an initial listing is complete.
        var delivered: Int64?
    }

    /// Progress notifications are due at least every second, so this much silence means a dead stream or a paused member.
    private static let quietMax = Duration.seconds(5)

    private let workload: WatchWorkload
    /// The changes up to this revision are not in the history.
    private let base: Int64
    private var watches: [Watch]
    private var stream: EventStream?
    /// The port of the member that sends the stream.
    private var member: UInt16 = 0
    private var lastHeard = ContinuousClock.now
    /// When the client leaves its stream; `nil` for never.
    private var departure: ContinuousClock.Instant?
    private var isWandering: Bool

    init(_ workload: WatchWorkload, after revision: Int64) {
        self.workload = workload
        base = revision
        watches = [Watch(delivered: revision)]
        isWandering = workload.isVaried
    }

    func step(_ client: WorkloadClient) {
        guard let stream else { return open(client) }
        if isWandering, let departure, .now > departure { return wander(client) }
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
        isWandering = false
        var deadline: ContinuousClock.Instant?
        while true {
            if let last = workload.lastRevision {
                let delivered = watches.map { $0.delivered ?? 0 }.min() ?? 0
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

    /// Leaves the stream, and decides where the next one begins.
    private func wander(_ client: WorkloadClient) {
        stream = nil
        if client.random.oneIn(4) { client.wait(client.random.duration(0...1)) }
        let delivered = watches[0].delivered
        switch client.random.below(8) {
        case 0: watches[0].delivered = nil
        case 1: watches[0].delivered = delivered.map { max(base, $0 - Int64(client.random.below(400))) }
        case 2..<5:
            watches = (0...client.random.below(3)).map { _ in
                let path = client.random.oneIn(3) ? WatchWorkload.root : workload.anyPath(&client.random)
                let scope = ["node", "children", "subtree"][client.random.below(3)]
                return Watch(path: path, scope: scope, delivered: client.random.oneIn(3) ? nil : delivered)
            }
        default: break
        }
    }

    private func open(_ client: WorkloadClient) {
        let options = watches.map { self.options(of: $0, &client.random) }
        let first = client.perform("watch", key: watches[0].path, options[0]) {
            member = client.anyPort()
            switch EventStream.open(request(options), port: member, within: WorkloadClient.answerTime) {
            case .open(let stream):
                self.stream = stream
                return .ok()
            case .refused(let answer): return .fail(answer.document["code"]?.text ?? "status \(answer.status)")
            case .failed(let reason): return .fail(reason)
            }
        }
        for lane in watches.indices.dropFirst() {
            client.inLane(lane) {
                client.perform("watch", key: watches[lane].path, options[lane], isPaced: false) {
                    client.askedPort = member
                    return first
                }
            }
        }
        lastHeard = .now
        departure = .now + client.random.duration(0...2)
    }

    /// Returns the parameters of a watch, which the API and the history name alike.
    private func options(of watch: Watch, _ random: inout RunRandom) -> HistoryValue {
        let isInclusive = isWandering && random.oneIn(2)
        return .object([
            "path": .text(watch.path), "scope": .text(watch.scope),
            "initial": watch.delivered == nil ? .bool(true) : nil,
            "from": isInclusive ? watch.delivered.map { .int($0 + 1) } : nil,
            "after": isInclusive ? nil : watch.delivered.map { .int($0) },
            "values": isWandering && random.oneIn(3) ? .bool(false) : nil,
            "progress": .text(isWandering && random.oneIn(2) ? "100ms" : "1s"),
        ])
    }

    private func request(_ options: [HistoryValue]) -> HTTPClient.Request {
        let fields: [[HistoryValue: HistoryValue]] = options.map {
            if case .map(let fields) = $0 { fields } else { [:] }
        }
        guard fields.count > 1 else {
            let query = fields[0].map { "\($0.key.text ?? "")=\($0.value.text ?? $0.value.json)" }.sorted()
            return .init("GET", "/v1/watch?" + query.joined(separator: "&"))
        }
        let named = fields.enumerated().map { HistoryValue.map($1.merging([.text("id"): .text("\($0)")]) { $1 }) }
        let body = HistoryValue.object(["watches": .list(named)]).json
        return .init("POST", "/v1/watch", headers: [("Content-Type", "application/json")], body: Array(body.utf8))
    }

    private func receive(_ document: HistoryValue, _ client: WorkloadClient) {
        // This document concerns the member, not the tree.
        if document["type"] == .text("no_leader") { return }
        let id = document["id"]?.text
        let lanes = watches.indices.filter { id == nil || id == "\($0)" }
        if lanes.isEmpty { workload.report("a stream received a document for no watch: \(document.json)") }
        for lane in lanes { client.inLane(lane) { receive(document, in: lane, client) } }
    }

    private func receive(_ document: HistoryValue, in lane: Int, _ client: WorkloadClient) {
        // Any other `end` is unexpected here, so it is recorded verbatim, which prevents a valid verdict.
        guard document["type"] == .text("end"), let reason = document["reason"]?.text,
            reason == "stopping" || reason == "compacted", let revision = document["revision"]?.int
        else {
            client.deliver("event", document, from: member)
            let isWhole = document["part"] == nil || document["last"] == .bool(true)
            if let revision = document["revision"]?.int, isWhole { watches[lane].delivered = revision }
            return
        }
        stream = nil
        guard watches[lane].delivered != nil else { return }
        // The end names the last revision that was sent in full, as a progress notification does.
        client.deliver("event", .object(["type": .text("progress"), "revision": .int(revision)]), from: member)
        watches[lane].delivered = reason == "stopping" ? revision : nil
        guard reason == "compacted" else { return }
        // The end does not say where the history begins. A read shows whether the revision is really gone.
        var first = revision + 2
        if case .done = client.send("GET", "/v1/kv\(WatchWorkload.root)?revision=\(revision)") { first = revision + 1 }
        client.deliver("event", .object(["type": .text("compacted"), "first_available": .int(first)]), from: member)
    }

    /// Reads a node, so that the checker can verify that reads are never older than a delivered event.
    private func read(_ client: WorkloadClient) {
        let path = workload.anyPath(&client.random)
        client.perform("get", key: path) {
            client.send("GET", "/v1/kv\(path)").reading(missing: .object(["refused": .text("not_found")])) {
                .object(["value": $0["value"]])
            }
        }
    }
}
