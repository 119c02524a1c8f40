import ConcordBytes
import ConcordEtcd
import ConcordModel
import ConcordScripted
import ConcordSimulator

// The Watch service. How events are batched is the member's choice, so each response is judged by rules.

/// A client's stream of watches.
final class EtcdWatchStream {
    final class Watch {
        var range = EtcdRange([])
        /// 0 drops puts, and 1 deletions.
        var filters: [UInt8] = []
        var wantsPrevious = false
        var notifiesProgress = false
        var allowsFragments = false
        /// The client has all events up to this revision.
        var covered: UInt64 = 0
        /// The events after that revision that came in fragments.
        var fragmentedCount = 0
        /// Whether no event has come since the last interval of progress notifications began.
        var isQuiet = true
        var isNotificationDue = false
    }

    var exchange: EtcdExchange
    /// The ids that the member regards as taken, and the next one that it tries.
    var taken: Set<Int64> = []
    var nextID: Int64 = 0
    /// The answers to the client's requests that have yet to come, and the watches that they create.
    var answers: [(message: WireMessage, id: Int64, created: Watch?)] = []
    var live: [Int64: Watch] = [:]
    /// Whether a progress request waits. Several share one answer.
    var wantsProgress = false
    /// The answers to progress requests that may still come.
    var progressAnswersMax = 0
    /// The watch whose next fragment must follow.
    var fragmented: Int64?
    var isPaused = false

    init(_ exchange: EtcdExchange) { self.exchange = exchange }

    func askForProgress() {
        wantsProgress = true
        progressAnswersMax += 1
    }
}

extension EtcdScenario {
    func useWatches() throws {
        let open = streams.watches.filter { !$0.exchange.link.speaksJSON && !$0.exchange.hasEndedInput }
        guard !open.isEmpty, chance(70) else { return try openWatches(on: nil) }
        let stream = random.draw(from: open)
        let body = encode(drawCommands(for: stream), for: stream.exchange.link)
        stream.exchange.link.send(body, on: stream.exchange, isLast: chance(5))
        try cluster.settle()
    }

    func openWatches(on link: EtcdLink?) throws {
        if streams.watches.count == 3 { try cancel(streams.watches.removeFirst().exchange) }
        let speaksJSON = chance(30)
        let link = link ?? drawLink(speaksJSON: speaksJSON, mayShare: !speaksJSON)
        // The answers depend only on the caller, so they can be predicted before the call is made.
        let stream = EtcdWatchStream(EtcdExchange(.watch, on: link, as: caller))
        let commands = drawCommands(for: stream, beginsStream: true)
        stream.exchange = start(.watch, commands, on: link)
        streams.watches.append(stream)
        try cluster.settle()
    }

    /// Returns some requests, and notes their answers.
    private func drawCommands(for stream: EtcdWatchStream, beginsStream: Bool = false) -> [WireMessage] {
        (0..<1 + random.below(3)).map { position in
            switch beginsStream && position == 0 ? 0 : random.below(10) + UInt64(stream.taken.count / 2) {
            case ..<5: return WireMessage().with(1, "create_request", [drawCreation(on: stream)])
            case ..<7:
                stream.askForProgress()
                return WireMessage().with(3, "progress_request", [WireMessage()])
            case ..<8: return WireMessage().with(4, "later_request", [WireMessage()])
            default:
                let id = random.draw(from: stream.taken.sorted() + [2])
                if stream.taken.remove(id) != nil {
                    stream.answers.append((header().with(2, "watch_id", id).with(4, "canceled", true), id, nil))
                }
                return WireMessage().with(2, "cancel_request", [WireMessage().with(1, "watch_id", id)])
            }
        }
    }

    private func drawCreation(on stream: EtcdWatchStream) -> WireMessage {
        let watch = EtcdWatchStream.Watch()
        let range = chance(45) ? EtcdRange(random.draw(from: [[], [0], [0x61]]), end: [0]) : requests.range()
        watch.range = EtcdRange(range.key.isEmpty ? [0] : range.key, end: range.end)
        watch.filters = random.draw(from: [[], [], [], [0], [1], [0, 1], [1, 0], [2]])
        watch.wantsPrevious = chance(50)
        watch.notifiesProgress = chance(50)
        watch.allowsFragments = chance(50)
        requests.revision = model.revision
        let start = random.draw(from: [0, 0, requests.someRevision(), Int64(model.revision) + 3, max(floor, 1)])
        watch.covered = start == 0 ? model.revision : UInt64(start - 1)
        let wanted: Int64 = chance(70) ? 0 : random.draw(from: [1, 2, 5])
        noteCreation(of: watch, id: wanted, isCompacted: start != 0 && start < floor, on: stream)
        var request = WireMessage(range).with(3, "start_revision", start).with(
            4, "progress_notify", watch.notifiesProgress)
        if !stream.exchange.link.speaksJSON, chance(50) {
            request = request.with(5, "filters", watch.filters)
        } else {
            for filter in watch.filters { request = request.with(5, "filters[]", filter, of: ["NOPUT", "NODELETE"]) }
        }
        return request.with(6, "prev_kv", watch.wantsPrevious).with(7, "watch_id", wanted)
            .with(8, "fragment", watch.allowsFragments)
    }

    private func noteCreation(of watch: EtcdWatchStream.Watch, id: Int64, isCompacted: Bool, on stream: EtcdWatchStream)
    {
        var reason: String?
        if stream.taken.contains(id), id != 0 { reason = "mvcc: duplicate watch ID provided on the WatchStream" }
        if watch.range.isEmpty { reason = "mvcc: watcher range is empty" }
        if let denial = denial(of: watch, on: stream) {
            audit(denial, of: watch, on: stream)
            reason = denial.goText
        }
        if let reason {
            let refusal = header().with(2, "watch_id", -1).with(3, "created", true).with(4, "canceled", true)
            return stream.answers.append((refusal.with(6, "cancel_reason", text: reason), -1, nil))
        }
        var id = id
        if id == 0 {
            id = (stream.nextID...).first { !stream.taken.contains($0) } ?? 0
            stream.nextID = id + 1
        }
        stream.taken.insert(id)
        stream.answers.append((header().with(2, "watch_id", id).with(3, "created", true), id, watch))
        if isCompacted { stream.answers.append((compaction(of: id, at: floor), id, nil)) }
    }

    private func compaction(of id: Int64, at floor: Int64) -> WireMessage {
        header(at: 0).with(2, "watch_id", id).with(4, "canceled", true).with(5, "compact_revision", floor)
    }

    private func denial(of watch: EtcdWatchStream.Watch, on stream: EtcdWatchStream) -> EtcdStatus? {
        do {
            try users.require(stream.exchange.caller, reads: [watch.range])
            return nil
        } catch {
            return error as? EtcdStatus
        }
    }

    /// The end of the stream does not name the watch again.
    private func audit(_ denial: EtcdStatus, of watch: EtcdWatchStream.Watch, on stream: EtcdWatchStream) {
        stream.exchange.subject = watch.range.key
        audit(stream.exchange, denial.name, isDenial: true)
        stream.exchange.subject = []
    }

    // MARK: Responses

    private func dueEvents(of watch: EtcdWatchStream.Watch) -> [EtcdEvent] {
        events(after: watch.covered)
            .filter { watch.range.holds($0.current.key) && !watch.filters.contains($0.isDeletion ? 1 : 0) }
            .dropFirst(watch.fragmentedCount).map {
                EtcdEvent($0.current, previous: watch.wantsPrevious ? $0.previous : nil)
            }
    }

    /// Judges all that has come. Then nothing may be missing.
    func check(_ stream: EtcdWatchStream) throws {
        guard !stream.isPaused else { return }
        let exchange = stream.exchange
        while !exchange.messages.isEmpty {
            if stream.fragmented == nil, let (message, id, created) = stream.answers.first, exchange.take(message) {
                stream.answers.removeFirst()
                stream.live[id] = created
            } else {
                try expect(judge(exchange.next, on: stream), on: exchange)
            }
        }
        try require(stream.answers.isEmpty, "\(exchange.summary), not \(stream.answers[0].message.json)")
        // A token that is no longer valid ends the whole stream, instead of its next event.
        if stream.live.values.contains(where: {
            denial(of: $0, on: stream) == .invalidToken && !dueEvents(of: $0).isEmpty
        }) {
            streams.watches.removeAll { $0 === stream }
            return try expectEnd(.invalidToken, of: exchange)
        }
        for (id, watch) in stream.live.sorted(by: { $0.key < $1.key }) {
            try require(
                dueEvents(of: watch).isEmpty, "watch \(id) lacks \(dueEvents(of: watch).map { WireMessage($0).json })")
            try require(!watch.isNotificationDue, "watch \(id) lacks a progress notification")
            watch.covered = max(watch.covered, model.revision)
        }
        let isDeferred = stream.live.values.contains { $0.covered > model.revision }
        try require(!stream.wantsProgress || isDeferred, "a progress request has no answer")
        if !stream.wantsProgress { stream.progressAnswersMax = 0 }
        try expectSilence(of: exchange)
    }

    /// - Returns: what a response must be that answers no creation or cancellation.
    private func judge(_ response: WireMessage, on stream: EtcdWatchStream) throws -> WireMessage {
        let (id, revision) = (response.number(2, "watch_id"), response.revision)
        let wrong = Violation(
            "\(stream.exchange.summary), expecting \(stream.answers.first?.message.json ?? "no answer")")
        guard revision <= model.revision, stream.fragmented ?? id == id else { throw wrong }
        let start = header(at: revision).with(2, "watch_id", id)
        func isComplete(_ watch: EtcdWatchStream.Watch) -> Bool {
            watch.covered <= revision && dueEvents(of: watch).first?.current.modified ?? .max > revision
        }
        guard id != -1 else {
            guard stream.progressAnswersMax > 0, stream.live.values.allSatisfy(isComplete) else { throw wrong }
            stream.wantsProgress = false
            stream.progressAnswersMax -= 1
            return start
        }
        guard let watch = stream.live[id] else { throw wrong }
        let due = dueEvents(of: watch)
        if case let compacted = response.number(5, "compact_revision"), compacted != 0 {
            guard hasShortHistory, compacted > watch.covered + 1, compacted <= floor else { throw wrong }
            stream.live[id] = nil
            return compaction(of: id, at: compacted)
        }
        if let denial = denial(of: watch, on: stream), !due.isEmpty {
            stream.live[id] = nil
            stream.taken.remove(id)
            audit(denial, of: watch, on: stream)
            return start.with(4, "canceled", true).with(6, "cancel_reason", text: denial.goText)
        }
        let count = response.messages(11, "events").count
        guard count > 0 else {
            guard watch.isNotificationDue, isComplete(watch), revision == model.revision else { throw wrong }
            watch.isNotificationDue = false
            return start
        }
        let isFragment = response.number(7, "fragment") != 0
        guard count <= due.count, isWellCut(due, after: count, isFragment: isFragment, watch),
            due[count - 1].current.modified <= revision
        else { throw wrong }
        stream.fragmented = isFragment ? id : nil
        watch.fragmentedCount = isFragment ? watch.fragmentedCount + count : 0
        if !isFragment { watch.covered = due[count - 1].current.modified }
        watch.isQuiet = false
        records.eventsCount += count
        return start.with(7, "fragment", isFragment).with(11, "events[]", due.prefix(count).map { WireMessage($0) })
    }

    /// Only fragments split a revision, and only for their size. A batch takes no further revision once it is full.
    private func isWellCut(_ due: [EtcdEvent], after count: Int, isFragment: Bool, _ watch: EtcdWatchStream.Watch)
        -> Bool
    {
        let sizes = due.prefix(count + 1).map { WireMessage($0).protobuf.count }
        let (last, bytesMax) = (due[count - 1].current.modified, setting(.etcdRequestBytesMax))
        let earlierBytes = zip(due, sizes).filter { $0.0.current.modified < last }.reduce(0) { $0 + $1.1 }
        guard earlierBytes < budgets.eventBytes else { return false }
        if watch.allowsFragments, count > 1, sizes.prefix(count).reduce(0, +) > bytesMax { return false }
        guard isFragment else { return count == due.count || due[count].current.modified > last }
        return watch.allowsFragments && count < due.count && sizes.reduce(0, +) > bytesMax / 2
    }

    /// Moves the front end's clock by whole intervals of the progress notifications.
    func advanceFrontEnd(by milliseconds: UInt64) throws {
        try checkStreams()
        for stream in streams.watches where !stream.isPaused {
            for watch in stream.live.values where watch.notifiesProgress {
                watch.isNotificationDue = watch.isQuiet && watch.covered <= model.revision
                watch.isQuiet = true
            }
        }
        cluster.frontEndTime += milliseconds
        try cluster.settle()
    }
}
