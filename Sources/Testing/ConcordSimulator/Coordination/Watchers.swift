import ConcordBytes
import ConcordChecker
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

// Clients that watch the lease holders' changes. Each streams from one member and resumes on another if the stream
// breaks.

struct Watcher {
    struct Stream {
        var member: Int
        /// Whether there may be events after the watcher's revision.
        var isBehind = true
        /// The stream's buffer is full until this time.
        var fullUntil: UInt64 = 0
    }

    let number: Int
    let subject: WatchSubject
    /// The approximate number of events that the watcher reads per turn.
    let eventsMax: Int
    var random: SeededRandom
    /// All events up to this revision have been delivered.
    var revision: Revision?
    var stream: Stream?
    var request: (id: RequestID, isInitial: Bool, position: Int)?
    /// The watcher's index in `HolderObservations.deliveries`.
    var deliveryIndex: Int?

    static let services = WatchSubject.subtree(Key(ServiceInstanceKey.root.dropLast()))

    var process: HistoryValue { .int(1000 + Int64(number)) }

    init(number: Int, _ random: SeededRandom) {
        self.number = number
        var random = random
        let guarded = CoordinationWorkload.guardedPath(of: CoordinationWorkload.locks[0])
        let subjects: [WatchSubject] = [
            .subtree(CoordinationWorkload.guardedRoot), .children(guarded), .node(CoordinationWorkload.guardedNode),
            .subtree(CoordinationWorkload.ephemeralRoot), Watcher.services,
        ]
        subject = subjects[Int(random.below(UInt64(subjects.count)))]
        eventsMax = 1 << Int(random.below(4))
        self.random = random
    }
}

extension ClusterSimulation {
    /// Marks a watch request in `SimulatedMember.waiting`.
    static let watcher = -6

    func startWatchers() {
        for number in coordination.watchers.indices {
            events.schedule(.watcher(number), at: coordination.watchers[number].random.below(1_000_000))
            events.schedule(.poller(number), at: coordination.pollers[number].random.below(1_000_000))
        }
    }

    /// Wakes a watcher. If connected, it receives a progress update and may disconnect or stall. Otherwise it connects.
    func runWatcher(_ number: Int) {
        var watcher = coordination.watchers[number]
        var wakesAt = now + 50_000 + watcher.random.below(400_000)
        defer {
            events.schedule(.watcher(number), at: wakesAt)
            coordination.watchers[number] = watcher
        }
        if let stream = watcher.stream {
            let member = members[stream.member]
            guard !member.isPaused, !member.isInTurn else { return }
            if !stream.isBehind, let revision = member.running?.replica.revision {
                sendProgress(revision, to: &watcher)
            }
            switch watcher.random.below(10) {
            case 0: end(&watcher)
            case 1:
                // Stay disconnected long enough for the next events to be compacted.
                end(&watcher)
                wakesAt += watcher.random.below(3_000_000)
            case 2: watcher.stream?.fullUntil = now + watcher.random.below(1_500_000)
            default: break
            }
        } else if watcher.request == nil, let member = drawMember(&watcher.random) {
            // Services have no parent node, so there is no initial listing for them.
            let isService = watcher.subject == Watcher.services
            let isInitial = watcher.revision == nil && !isService && watcher.random.chance(percent: 60)
            let id = coordination.nextRequest()
            watcher.request = (id, isInitial, coordination.history.nextPosition())
            coordination.watchers[number] = watcher
            let request = WatchRequest(subject: watcher.subject, after: watcher.revision, isInitial: isInitial)
            submit(
                member, ReplicaRequest(id: id, timeoutMilliseconds: 1000, body: .watch([request])),
                by: ClusterSimulation.watcher)
        }
    }

    /// Picks a random running member that clients may use.
    func drawMember(_ random: inout SeededRandom) -> SimulatedMember? {
        let running = members.filter {
            $0.isUp && healing?.quorum.contains($0.position) != false && (healing == nil || serves($0))
        }
        return running.isEmpty ? nil : running[Int(random.below(UInt64(running.count)))]
    }

    private func end(_ watcher: inout Watcher) {
        if let stream = watcher.stream { members[stream.member].watchers.removeAll { $0 == watcher.number } }
        watcher.stream = nil
    }

    private func sendProgress(_ revision: Revision, to watcher: inout Watcher) {
        guard let deliveryIndex = watcher.deliveryIndex, watcher.revision.map({ $0 < revision }) ?? true else { return }
        watcher.revision = revision
        coordination.observations.deliveries[deliveryIndex].through = revision
        coordination.history.deliver(
            [(HistoryTerm.type, HistoryTerm.progress), (HistoryTerm.revision, revision.history)], to: watcher)
    }

    // MARK: Starting a watch

    func handleWatchReply(_ reply: ReplicaReply, by member: SimulatedMember) {
        guard let number = coordination.watchers.firstIndex(where: { $0.request?.id == reply.id }),
            let request = coordination.watchers[number].request
        else { return }
        coordination.watchers[number].request = nil
        switch reply.result {
        case .watch(let starts) where starts.count == 1:
            begin(starts[0], request.isInitial, request.position, number, at: member)
        case .failed: break
        default: problem("\(member.name) answers a watcher with \(reply.result)")
        }
    }

    func loseWatcherRequest(_ id: RequestID) {
        guard let number = coordination.watchers.firstIndex(where: { $0.request?.id == id }) else { return }
        coordination.watchers[number].request = nil
    }

    private func begin(
        _ start: WatchStart, _ isInitial: Bool, _ position: Int, _ number: Int, at member: SimulatedMember
    ) {
        var watcher = coordination.watchers[number]
        defer { coordination.watchers[number] = watcher }
        if start.isDiverged {
            return problem("\(member.name) does not know revision \(start.revision.rawValue), which a watcher has seen")
        }
        traceEvent("watcher \(number) of \(watcher.subject) resumes at \(member.name) from \(start.revision.rawValue)")
        coordination.history.recordWatch(watcher, after: watcher.revision, isInitial: isInitial, begun: position)
        watcher.stream = Watcher.Stream(member: member.position)
        member.watchers.append(number)
        guard watcher.revision == nil else { return }
        if var listing = start.listing { deliver(&listing, start.revision, to: watcher) }
        coordination.history.deliver(
            [(HistoryTerm.type, HistoryTerm.synced), (HistoryTerm.revision, start.revision.history)], to: watcher)
        watcher.revision = start.revision
        watcher.deliveryIndex = coordination.observations.deliveries.count
        coordination.observations.deliveries.append(
            .init(subject: watcher.subject, after: start.revision, through: start.revision))
    }

    private func deliver(_ listing: inout WatchListing, _ revision: Revision, to watcher: Watcher) {
        var nodes: [Node] = []
        while let page = listing.next(nodesMax: watcher.eventsMax, bytesMax: 1000) { nodes += page }
        coordination.observations.listings.append((watcher.subject, revision, nodes))
    }

    // MARK: Streaming events

    /// Delivers events to the affected watchers at the end of a turn, as far as their buffers allow, like the server.
    func serveWatchers(of member: SimulatedMember, _ changes: ChangedSubjects?) {
        guard let running = member.running, !member.watchers.isEmpty || member.tracksChanges else { return }
        let (level, isDiverged) = running.withReplica { ($0.state.featureLevel, $0.isStateDiverged) }
        // Events from a diverged state are unreliable, so the watchers must resume on another member.
        if isDiverged { return loseWatchers(of: member) }
        // A turn's events are retained for up-to-date watchers, unless the turn installed a snapshot.
        let isKept = level >= 3 && changes?.subjects != nil
        for number in member.watchers {
            var watcher = coordination.watchers[number]
            let wasBehind = watcher.stream?.isBehind ?? false
            if !wasBehind, let changes, changes.subjects?.contains(watcher.subject) ?? true {
                sendProgress(changes.since, to: &watcher)
                watcher.stream?.isBehind = true
            }
            if watcher.stream?.isBehind == true, now >= watcher.stream?.fullUntil ?? 0 {
                readEvents(&watcher, running, mayBeCompacted: wasBehind || !isKept)
            }
            coordination.watchers[number] = watcher
        }
        member.tracksChanges = !member.watchers.isEmpty
        running.withReplica { $0.trackChanges(member.tracksChanges) }
    }

    private func readEvents(_ watcher: inout Watcher, _ running: Member, mayBeCompacted: Bool) {
        guard let revision = watcher.revision, let deliveryIndex = watcher.deliveryIndex else { return }
        let (read, newest, floor) = running.withReplica {
            (
                $0.events(of: watcher.subject, after: revision, limit: watcher.eventsMax), $0.revision,
                $0.state.historyFloor
            )
        }
        switch read {
        case .events(let events, let through):
            coordination.observations.deliveries[deliveryIndex].events += events
            coordination.observations.deliveries[deliveryIndex].through = through
            coordination.history.deliver(events, to: watcher)
            watcher.revision = through
            watcher.stream?.isBehind = through < newest
        case .compacted:
            if !mayBeCompacted { problem("a watcher that had seen everything was cut off at \(revision.rawValue)") }
            coverage.reached(.watcherCutOff)
            coordination.history.deliver(
                [(HistoryTerm.type, HistoryTerm.compacted), (HistoryTerm.firstAvailable, floor.history)], to: watcher)
            end(&watcher)
            watcher.revision = nil
            watcher.deliveryIndex = nil
        }
    }

    /// Disconnects the member's watchers. Each resumes elsewhere from its last revision.
    func loseWatchers(of member: SimulatedMember) {
        for number in member.watchers { coordination.watchers[number].stream = nil }
        member.watchers = []
    }
}
