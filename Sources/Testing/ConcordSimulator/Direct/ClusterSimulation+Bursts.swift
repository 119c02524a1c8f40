import ConcordBytes
import ConcordChecker
import ConcordModel
import ConcordReplica

// Reads and writes of the registers: bursts at an isolated leader or a newly elected one, and a trickle in between.

extension ClusterSimulation {
    /// A longer history would cost the checker time without finding more bugs.
    private static let callsMax = 700
    /// Limits the checker's search to a few seconds. A normal run needs far fewer configurations.
    private static let configurationsMax = 2_000_000

    func burst(at member: SimulatedMember, requests: UInt64, writePercent: UInt64) {
        guard member.isUp, !member.isPaused else { return }
        for _ in 0..<requests where healing != nil || registers.calls.count < Self.callsMax {
            let value = faultRandom.chance(percent: writePercent) ? newValue : nil
            request(at: member, key: .register(faultRandom.below(3)), value: value, timeout: burstTimeout)
        }
    }

    func trickle() {
        guard healing == nil, let interval = plan.trickleMicroseconds else { return }
        events.schedule(.trickle, at: now + 1 + faultRandom.below(2 * interval))
        guard !isQuiet, let member = drawMember(&faultRandom) else { return }
        // A paused member reads the request when it resumes, before it knows what it has missed.
        let value = faultRandom.chance(percent: 60) ? newValue : nil
        request(at: member, key: .register(faultRandom.below(3)), value: value, timeout: burstTimeout)
        if faultRandom.chance(percent: 5) { requestBackup(at: member) }
    }

    /// Whether no client starts anything, because an idle cluster fails in other ways than a busy one.
    var isQuiet: Bool {
        healing == nil && (now < quietUntil || plan.quietSpanMicroseconds.map { now % $0 > $0 / 2 } == true)
    }

    /// Sends a write and a read that must succeed, unless the member stops.
    func demandService(of member: SimulatedMember, timeout: UInt64) {
        for value in [newValue, nil] {
            request(at: member, key: .register(faultRandom.below(3)), value: value, timeout: timeout, isOwed: true)
        }
    }

    /// Sends a write, or without a value a read.
    func request(at member: SimulatedMember, key: Key, value: [UInt8]?, timeout: UInt64, isOwed: Bool = false) {
        let number = registers.begin(key, value: value, at: now)
        let body: ReplicaRequest.Body =
            value == nil
            ? .read(.node(NodeQuery(key: key)), .linearizable, minimum: .zero)
            : .write(.put(PutOperation(key: key, value: value)), .none)
        ask(member, body, timeout: timeout) { $0.finish(call: number, isOwed: isOwed, with: $1, by: $2) }
    }

    private var newValue: [UInt8] {
        let padding = healing == nil && plan.outlastsReserves ? 900 : 0
        return Array("b\(registers.calls.count)".utf8) + Array(repeating: UInt8(ascii: "_"), count: padding)
    }

    /// A random timeout in milliseconds. Under faults, half are short enough to expire while the request is in flight.
    private var burstTimeout: UInt64 {
        healing == nil && faultRandom.chance(percent: 50) ? 5 + faultRandom.below(300) : 300 + faultRandom.below(3000)
    }

    private func finish(call number: Int, isOwed: Bool, with reply: ReplicaReply, by member: SimulatedMember) {
        let call = registers.calls[number]
        switch reply.result {
        case .outcome(let outcome):
            healing?.writes += 1
            guard case .applied(let results) = outcome.verdict else {
                // The clients of the API lower limits, and their model knows whether one was reached.
                return api == nil ? problem("a plain write was refused: \(outcome)") : registers.fail(number)
            }
            if let node = results.first?.node { return registers.answer(number, with: node, outcome.revision, at: now) }
            // If a snapshot covered the write's entry, the retained history may no longer contain the node.
            if !outcome.valuesOmitted || member.snapshotInstalledAt < call.sentAt {
                problem("a plain write was answered without its node")
            }
        case .answer(.node(let node)): registers.answer(number, with: node, reply.revision, at: now)
        case .answer(.notFound): registers.answer(number, with: nil, reply.revision, at: now)
        case .failed(let failure):
            if failure != .outcomeUnknown { registers.fail(number) }
            let what = "\(call.value == nil ? "read" : "write") of \(call.sentAt) µs ended in \(failure)"
            if isOwed, owesAnswers(member), member.loop?.halt == nil {
                reportUnserved(by: member, "\(member.name) has a quorum, but its \(what)")
            }
            if let healthyTransfer, call.sentAt >= healthyTransfer.since {
                problem("while leadership moved in a healed cluster, a \(what)")
            }
        default: problem("a plain request was answered with \(reply.result)")
        }
    }

    /// Whether the member was being removed is known only at the end.
    private func reportUnserved(by member: SimulatedMember, _ what: String) {
        if plan.classes.contains(.membership) { unserved.append((member.position, what)) } else { problem(what) }
    }

    // MARK: The verdict

    private var recordedRegisters: (history: [RecordedOperation], log: [CommittedOperation]) {
        var writes: [(revision: Revision, put: PutOperation)] = []
        forEachCommittedCommand { committed, _ in
            guard case .put(let put) = committed.command.operation, put.key.isRegister,
                case .applied = committed.outcome.verdict, committed.outcome.revision > writes.last?.revision ?? .zero
            else { return }
            writes.append((committed.outcome.revision, put))
        }
        return registers.recorded(with: writes)
    }

    /// The registers' history, as JSON lines.
    package var historyLines: String { HistoryWriter.lines(recordedRegisters.history) }

    func checkRegisters() {
        let (history, log) = recordedRegisters
        switch Checker.checkTree(
            history, limits: CheckLimits(configurationsMax: Self.configurationsMax), committed: log)
        {
        case .valid: break
        case .violation(let violation):
            problem(violation.explanation + "\n" + HistoryWriter.lines(violation.operations))
        case .unknown(let why): problem("no verdict on the registers' history: \(why)")
        }
    }
}
