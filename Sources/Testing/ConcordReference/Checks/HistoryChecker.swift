/// Replays the committed log on the model, and compares with it everything that the clients were told, and when.
///
/// A request that is in the log must have got the reply that the model gives at that place. Any other must have got one
/// that the model gives, without changing, at some index between the request and its response.
package struct HistoryChecker {
    package private(set) var problems: [String] = []
    package private(set) var coverage = ShapeCoverage()

    let history: APIHistory
    let archive = Archive()
    /// The model after each entry, by its index.
    private(set) var versions: [ClusterModel] = []
    /// The model after each command but the last of an entry, by its index. Only a wait for a lock can end there.
    private(set) var versionsWithin: [Int: [ClusterModel]] = [:]
    private var model: ClusterModel
    private var retries = Retries()
    /// When the log ended each lease that expired.
    private(set) var expiries: [Int: Int] = [:]
    /// The ZooKeeper sessions that the log has opened. One may end in the same entry, so that no version has it.
    private(set) var sessions: [Int] = []
    /// When a client asked for another leader, which may hold everything up for an election timeout.
    private let leaderMoves: [ClosedRange<Int>]
    /// The last entry that may have come from each call.
    private var lastEntries: [ObjectIdentifier: Int] = [:]
    /// The calls that each command may have come from, for those that are yet to be replayed.
    private var laterCandidates: ArraySlice<[APICall]> = []

    package init(checking history: APIHistory) {
        self.history = history
        model = ClusterModel(archive)
        leaderMoves = history.calls.filter(\.request.movesLeader).map {
            $0.sent.time...max($0.ended.time, $0.sent.time) + 600_000
        }
        versions = [model]
        for (index, entry) in zip(1..., history.log) {
            for case .call(let candidates, _) in entry.commands.map(\.action) {
                for call in candidates where index <= call.ended.index { lastEntries[ObjectIdentifier(call)] = index }
                laterCandidates.append(candidates.filter { $0.sent.index < index })
            }
        }
        for entry in history.log where problems.isEmpty { replay(entry) }
        for call in history.calls where problems.isEmpty {
            if let complaint = check(call) { problems.append("\(complaint): \(call)") }
            coverage.count(call)
        }
        for conversation in history.zooKeeper where problems.isEmpty {
            if let complaint = check(conversation) {
                problems.append("session \(conversation.session?.id ?? 0): \(complaint)")
            }
            coverage.count(conversation)
        }
        if problems.isEmpty { problems += checkLifetimes() }
        if problems.isEmpty { problems += history.commands.compactMap(check) + history.processes.compactMap(check) }
        coverage.count(archive)
    }

    /// Whether nothing disturbed the cluster between these times.
    func isCalm(from start: Int, to end: Int) -> Bool {
        history.calmTimes.contains { $0.contains(start) && $0.contains(end) }
            && !leaderMoves.contains { $0.overlaps(min(start, end)...end) }
    }

    // MARK: The log

    private mutating func replay(_ entry: LogEntry) {
        model.epoch = entry.epoch
        model.clock = max(model.clock, entry.clock)
        for (position, command) in entry.commands.enumerated() where problems.isEmpty {
            if position > 0 { versionsWithin[versions.count, default: []].append(model) }
            model.command = command
            model.featureLevel = command.featureLevel
            apply(command.action, of: entry)
            if case .expireNodes = command.action {} else { model.removeNodes(dueAt: 0) }
            for var revision in model.commits {
                revision.committedAt = entry.committedAt
                archive.revisions.append(revision)
            }
            model.commits = []
            model.command = nil
            if problems.isEmpty, model.revision != command.revision {
                problems.append(
                    "entry \(versions.count) leads to revision \(command.revision), not \(model.revision): \(command.action)"
                )
            }
            let kept = model.setting("history_bytes_max") < 1 << 20 ? 0 : model.setting("history_revisions_max")
            if command.floor > max(model.floor, model.nextRevision - kept, 1) {
                problems.append("entry \(versions.count) cuts the history at \(command.floor), which is too early")
            }
            model.floor = command.floor
        }
        versions.append(model)
    }

    private mutating func apply(_ action: LoggedCommand.Action, of entry: LogEntry) {
        switch action {
        case .none: break
        case .ofGuest: while model.revision < model.command?.revision ?? 0 { model.commit() }
        case .call(let candidates, let operation): execute(oneOf: candidates, operation: operation)
        case .direct(let request): _ = model.serve(request)
        case .expireLeases(let leases, let timers):
            for lease in leases where model.leases[lease] != nil { expiries[lease] = entry.committedAt }
            model.end(leases, cause: "lease_expired")
            for timer in timers { model.expire(timer) }
        case .expireWaits(let waits):
            if waits.contains(where: { $0.deadline > model.clock }) {
                problems.append("entry \(versions.count) ends a wait early")
            }
            model.expire(waits)
        case .expireNodes:
            model.removeNodes(dueAt: model.clock)
            // Consul's lock delays end in the same revision.
            if history.hasGuests, model.commits.isEmpty, model.command?.revision == model.nextRevision {
                model.commit()
            }
        case .expireMessages: model.expireMessages()
        case .expireTokens: model.expireTokens()
        case .removeInstances(let names):
            for (service, id) in names { model.removeIfDue(InstanceName(service: service, id: id)) }
        case .openSession(let ttl):
            guard model.allows(.anonymous, "leases", "write") else { break }
            let id = model.nextRevision
            try? model.grant(Lease(ttlMilliseconds: ttl, revision: id, attachment: 1))
            if model.leases[id] != nil { sessions.append(id) }
        case .resumeSession(let session):
            if model.isLive(session: session), model.allows(.anonymous, toUse: session) {
                model.leases[session]?.attachment? += 1
            }
        case .closeSession(let session, let attachment):
            if model.isLive(session: session, attachment: attachment) { model.end([session], cause: "lease_revoked") }
        case .writeInSession(let session, let attachment, let requests):
            guard model.isLive(session: session, attachment: attachment) else { break }
            // A client sends nothing before it is connected, and a later connection would have another attachment.
            let conversation = history.zooKeeper.last {
                $0.session?.id == session && $0.calls[0].reply?.moment.index ?? .max < versions.count
            }
            if let token = conversation.flatMap({ caller(on: $0).token }), model.access.isEnabled {
                guard model.caller(showing: token) != nil else { break }
                model.leases[session]?.writer = token
            }
            for labels in requests where conversation.map({ execute(labels, of: $0) }) != true {
                problems.append(
                    "entry \(versions.count) has a write that session \(session) has not sent, or not in this order")
            }
        }
    }

    /// Equal requests to one member cannot be told apart in the log, so the one whose response fits is taken,
    /// and of those the one whose chances end first.
    private mutating func execute(oneOf candidates: [APICall], operation: Int) {
        let index = versions.count
        var open = laterCandidates.removeFirst().filter { $0.execution == nil }
        if open.count > 1 { open.removeAll(where: isNeededLater) }
        let trials = open.map { call in
            var (model, retries) = (model, retries)
            let whole = retries.serve(call.request, operation: operation, on: &model)
            let reply = model.hidingValues(in: whole, to: call.request)
            return (rank: rank(of: call, for: reply), call: call, reply: reply, model: model, retries: retries)
        }
        let due = { [lastEntries] (call: APICall) in lastEntries[ObjectIdentifier(call)] ?? call.ended.index }
        guard let best = trials.min(by: { ($0.rank, due($0.call)) < ($1.rank, due($1.call)) }) else {
            return problems.append("entry \(index) has a write that nobody has sent, or not so often: \(candidates)")
        }
        if best.rank == 2 { problems.append("entry \(index) must be answered with \(best.reply): \(best.call)") }
        best.call.execution = (index, best.reply)
        model = best.model
        retries = best.retries
    }

    /// Whether a later command can have come from no other call.
    private func isNeededLater(_ call: APICall) -> Bool {
        laterCandidates.contains { $0.filter { $0.execution == nil }.elementsEqual([call], by: ===) }
    }

    /// - Returns: 0 if the response is this reply, 1 if it leaves the outcome open, and 2 if it contradicts the reply.
    private func rank(of call: APICall, for reply: ModelReply) -> Int {
        guard let response = call.response, let answered = call.answered, response.status != 504 else { return 1 }
        guard answered.index >= versions.count, !response.isRefusedBeforeLog else { return 2 }
        // A grant that is no repetition needs an entry, which an equal request without an answer does not.
        if reply.isQueued, response.status == 200, response.document?["repeated"] == nil { return 0 }
        if reply.isQueued { return response.isFailure ? 2 : 1 }
        // Whether the holder may be missing depends on later entries, so `checkHolder` decides that.
        var reply = reply
        if response.lacksHolder { reply.body = .document(.including(reply.document.without("holder").members)) }
        return reply.matches(response, isHead: false, floor: floor(at: answered.index)) ? 0 : 2
    }

    func floor(at index: Int) -> Int {
        history.log.prefix(index).last { !$0.commands.isEmpty }?.commands.last?.floor ?? 0
    }

    /// Finds the connection's next write with these steps. Only writes that were refused outside the log may precede it.
    private mutating func execute(_ labels: [LoggedCommand.StepLabel?], of conversation: ZooKeeperConversation) -> Bool
    {
        var best: (position: Int, reply: ZooKeeperPacket, model: ClusterModel)?
        for (position, call) in conversation.calls.enumerated().dropFirst(conversation.nextUnmatched) {
            guard case .write(let steps, let isMulti) = call.request,
                call.reply?.moment.index ?? .max >= versions.count,
                steps.elementsEqual(
                    labels, by: { $1 == nil || $1 == LoggedCommand.StepLabel(path: $0.path, value: $0.value) })
            else { continue }
            var trial = model
            let reply = trial.write(steps, isMulti: isMulti, as: caller(on: conversation))
            // A refused write may have the same labels, so the first one whose reply fits is taken.
            let fits = call.reply.map { ($0.packet.zxid, $0.packet.error) == (reply.zxid, reply.error) } ?? true
            if fits || best == nil { best = (position, reply, trial) }
            // Any write matches a step without a label, so a denied one is taken only if no later one fits.
            if fits, reply.error != ZooKeeperFailure.noAuth.rawValue || !labels.contains(nil) { break }
        }
        guard let best else { return false }
        conversation.calls[best.position].execution = best.reply
        conversation.nextUnmatched = best.position + 1
        model = best.model
        return true
    }
}

extension APIResponse {
    /// Whether the member could not serve the request. Such a response says nothing about the state.
    var isFailure: Bool {
        [408, 503, 504].contains(status) || status == 429 && code != "limit_exceeded"
            || status == 507 && document?["retry_after_ms"] != nil
    }

    /// A full table is found in the log, and has the same code as an overloaded member.
    var isRefusedBeforeLog: Bool { status == 429 && document?["detail"]?.string?.hasPrefix("nothing happened") == true }

    var lacksHolder: Bool { code == "lock_held" && document?["holder"] == nil }
}

extension APICall: CustomStringConvertible {
    package var description: String {
        "\(request) at \(sent.time) µs, index \(sent.index) → \(response?.description ?? "nothing") at \(ended.time) µs, index \(ended.index)"
    }
}
