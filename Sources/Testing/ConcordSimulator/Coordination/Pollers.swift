import ConcordBytes
import ConcordChecker
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState

// Clients that repeatedly long-poll a node, a lock or a service.

/// The resource that a poller observes.
enum PolledQuestion {
    case node(Key)
    case lock(Key)
    case instances(service: [UInt8])
    case services

    var query: Query {
        switch self {
        case .node(let key): .node(NodeQuery(key: key))
        case .lock(let lock): .coordination(.lock(lock))
        case .instances(let service): .coordination(.instances(service: service))
        case .services: .coordination(.services)
        }
    }

    var subject: WatchSubject {
        switch self {
        case .node(let key): .node(key)
        case .lock(let lock): .lock(lock)
        case .instances(let service): .children(Key(ServiceInstanceKey.prefix(of: service).dropLast()))
        case .services: .subtree(Key(ServiceInstanceKey.root.dropLast()))
        }
    }

    /// Whether two results show different states. Changes to a node's children do not count as changes to the node.
    func differ(_ one: QueryResult, _ other: QueryResult) -> Bool {
        switch (one, other) {
        case (.node(let one), .node(let other)): one.modifyRevision != other.modifyRevision
        case (.coordination(.lock(let one)), .coordination(.lock(let other))):
            one.holder != other.holder || one.queue != other.queue
        default: one != other
        }
    }
}

struct Poller {
    struct Pending {
        var id: RequestID
        var member: Int
        var position: Int
        /// The end of the wait, in milliseconds on the member's clock.
        var until: UInt64
    }

    let number: Int
    let question: PolledQuestion
    var random: SeededRandom
    var pending: Pending?
    /// The last result and its revision.
    var last: (result: QueryResult, revision: Revision)?

    var process: HistoryValue { .int(2000 + Int64(number)) }

    /// - Parameter question: `nil` draws one.
    init(number: Int, _ question: PolledQuestion?, _ random: SeededRandom) {
        self.number = number
        var random = random
        let questions: [PolledQuestion] = [
            .node(CoordinationWorkload.guardedNode), .node(CoordinationWorkload.ephemeralNode),
            .lock(CoordinationWorkload.locks[0]),
            .lock(CoordinationWorkload.locks[1]),
            .instances(service: CoordinationWorkload.services[0]), .services,
        ]
        self.question = question ?? questions[Int(random.below(UInt64(questions.count)))]
        self.random = random
    }
}

extension ClusterSimulation {
    /// Marks a long poll in `SimulatedMember.waiting`.
    static let poller = -7

    func runPoller(_ number: Int) {
        var poller = coordination.pollers[number]
        guard poller.pending == nil else { return }
        defer { coordination.pollers[number] = poller }
        guard let member = drawMember(&poller.random) else { return wakePoller(&poller, longest: 300_000) }
        let wait = 100 + poller.random.below(2000)
        let id = coordination.nextRequest()
        poller.pending = Poller.Pending(
            id: id, member: member.position, position: coordination.history.nextPosition(),
            until: member.clock.milliseconds(now) + wait)
        coordination.pollers[number] = poller
        let known = poller.last?.revision
        submit(
            member,
            ReplicaRequest(
                id: id, timeoutMilliseconds: wait + 500,
                body: .poll(
                    poller.question.query, poller.question.subject, after: known, minimum: known ?? .zero,
                    waitMilliseconds: wait)), by: ClusterSimulation.poller)
    }

    private func wakePoller(_ poller: inout Poller, longest: UInt64) {
        events.schedule(.poller(poller.number), at: now + 1 + poller.random.below(longest))
    }

    func handlePollReply(_ reply: ReplicaReply, by member: SimulatedMember) {
        guard let number = coordination.pollers.firstIndex(where: { $0.pending?.id == reply.id }),
            let pending = coordination.pollers[number].pending
        else { return }
        var poller = coordination.pollers[number]
        defer { coordination.pollers[number] = poller }
        poller.pending = nil
        wakePoller(&poller, longest: 100_000)
        switch reply.result {
        case .answer(let result):
            traceEvent("\(member.name) tells poller \(number) at \(reply.revision.rawValue): \(result)")
            if let last = poller.last { checkEarliness(result, last, poller.question, pending, of: member) }
            let answer = HolderObservations.Answer(
                question: poller.question, result: result, revision: reply.revision)
            coordination.observations.answers.append(answer)
            coordination.history.record(answer, by: poller, begun: pending.position)
            poller.last = (result, reply.revision)
        case .failed: break
        default: problem("\(member.name) answers a long poll with \(reply.result)")
        }
    }

    func losePoll(_ id: RequestID) {
        guard let number = coordination.pollers.firstIndex(where: { $0.pending?.id == id }) else { return }
        coordination.pollers[number].pending = nil
        wakePoller(&coordination.pollers[number], longest: 100_000)
    }

    /// Checks that a poll does not return early without a change. Only polls of existing nodes are checked, because the
    /// member knows exactly when those changed.
    private func checkEarliness(
        _ result: QueryResult, _ last: (result: QueryResult, revision: Revision), _ question: PolledQuestion,
        _ pending: Poller.Pending, of member: SimulatedMember
    ) {
        guard case .node = question, case .node = result, !question.differ(result, last.result),
            member.clock.milliseconds(now) + 20 < pending.until
        else { return }
        problem("\(member.name) ends a wait early, and nothing has changed since \(last.revision.rawValue)")
    }

    /// Checks that a member answers a long poll in the same turn in which it applies the awaited change.
    func checkPollsWereWoken() {
        for poller in coordination.pollers {
            guard let pending = poller.pending, let last = poller.last else { continue }
            let member = members[pending.member]
            guard member.isUp, !member.isPaused, !member.isInTurn, member.waiting[pending.id] != nil else {
                continue
            }
            let present = member.running?.withReplica {
                $0.awaitsChange(pending.id) ? $0.state.answer(poller.question.query) : nil
            }
            guard let present = present ?? nil, poller.question.differ(present, last.result) else { continue }
            problem("\(member.name) has not woken a poll despite a change since \(last.revision.rawValue): \(present)")
        }
    }
}
