import ConcordBytes
import ConcordChecker
import ConcordModel
import ConcordReplica

// Bursts of simultaneous requests, such as writes to an isolated leader or reads from a newly elected one.

/// A request that belongs to no client. It is sent once; without a response, its outcome is unknown.
struct BurstRequest {
    var key: Key
    /// The value to write, or `nil` for a read.
    var value: [UInt8]?
    var invoked: Int
    var invokedAt: UInt64
    /// Whether the request must succeed, unless its member stops.
    var isOwed = false
}

extension ClusterSimulation {
    /// Marks a burst request in `SimulatedMember.waiting`.
    static let burst = -1
    /// The first history process ID for bursts, far above the clients' IDs.
    private static let burstProcess = 10_000_000
    private static let burstsMax = 400

    func burst(at member: SimulatedMember, requests: UInt64, writePercent: UInt64) {
        guard member.isUp, !member.isPaused else { return }
        for _ in 0..<requests where healing != nil || bursts.count + burstsEnded < ClusterSimulation.burstsMax {
            let isWrite = faultRandom.chance(percent: writePercent)
            let key = Key(text: "/\(faultRandom.below(3))")
            let value = isWrite ? [UInt8]("b\(lastRequest + 1)".utf8) : nil
            request(at: member, key: key, value: value, timeoutMilliseconds: burstTimeout)
        }
    }

    /// Sends a write, or without a value a read.
    func request(
        at member: SimulatedMember, key: Key, value: [UInt8]?, timeoutMilliseconds: UInt64, isOwed: Bool = false
    ) {
        lastRequest += 1
        let id = RequestID(lastRequest)
        bursts[id] = BurstRequest(key: key, value: value, invoked: seen.nextPosition(), invokedAt: now, isOwed: isOwed)
        let body: ReplicaRequest.Body =
            value == nil
            ? .read(.node(NodeQuery(key: key)), .linearizable, minimum: .zero)
            : .write(.put(PutOperation(key: key, value: value)), .none)
        let request = ReplicaRequest(id: id, timeoutMilliseconds: timeoutMilliseconds, body: body)
        submit(member, request, by: ClusterSimulation.burst)
    }

    /// A random timeout in milliseconds. Under faults, half are short enough to expire while the request is in flight.
    private var burstTimeout: UInt64 {
        healing == nil && faultRandom.chance(percent: 50) ? 5 + faultRandom.below(300) : 300 + faultRandom.below(3000)
    }

    func handleBurstReply(_ reply: ReplicaReply, by member: SimulatedMember) {
        guard let request = bursts.removeValue(forKey: reply.id) else { return }
        burstsEnded += 1
        switch reply.result {
        case .outcome(let outcome):
            healing?.writes += 1
            guard case .applied(let results) = outcome.verdict else {
                // A write refused by a limit has no effect. It is not recorded, because the model has no limits.
                guard api == nil, case .refused(let refusal) = outcome.verdict else { return }
                if let setting = refusal.setting, seen.asked.mayReach(setting, refusal.number ?? .max) { return }
                return problem("a plain write of a child of the root was refused: \(refusal)")
            }
            guard let node = results.first?.node else {
                // If a snapshot covered the write's entry, the retained history may no longer contain the node.
                guard outcome.valuesOmitted,
                    seen.snapshotInstalledAt.values.contains(where: { $0 >= request.invokedAt })
                else {
                    return problem("a plain write was answered without its node")
                }
                return record(reply.id, request, .unknown, .null, nil)
            }
            record(reply.id, request, .ok, node.burstAnswer(withValue: false), outcome.revision)
        case .answer(.node(let node)): record(reply.id, request, .ok, node.burstAnswer(withValue: true), reply.revision)
        case .answer(.notFound): record(reply.id, request, .ok, HistoryTerm.refused("not_found"), reply.revision)
        case .answer(let other): problem("a plain read was answered with \(other)")
        case .cluster, .leader, .backup, .leases, .watch: problem("a plain read was answered with the cluster")
        case .failed(let failure):
            if request.isOwed, owesAnswers(member), member.loop?.halt == nil {
                let kind = request.value == nil ? "read" : "write"
                problem("\(member.name) has a quorum, but its \(kind) of \(request.invokedAt) µs ended in \(failure)")
            }
            if let healthyTransfer, request.invokedAt >= healthyTransfer.since {
                problem("while leadership moved in a healed cluster a plain request ended in \(failure)")
            }
            if failure == .outcomeUnknown { record(reply.id, request, .unknown, .null, nil) }
        }
    }

    /// Records all unanswered burst writes with an unknown outcome.
    func endBursts() {
        for (id, request) in bursts.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
            record(id, request, .unknown, .null, nil)
        }
        bursts = [:]
    }

    private func record(
        _ id: RequestID, _ request: BurstRequest, _ outcome: RecordedOperation.Outcome, _ result: HistoryValue,
        _ revision: Revision?
    ) {
        guard outcome == .ok || request.value != nil else { return }
        seen.record(
            RecordedOperation(
                process: .int(Int64(ClusterSimulation.burstProcess) + Int64(id.rawValue)),
                function: request.value == nil ? "get" : "put", key: .text(request.key.text),
                argument: request.value == nil
                    ? .null : HistoryTerm.map([(HistoryTerm.value, ValueText.history(request.value))]),
                result: result, outcome: outcome, invoked: request.invoked,
                returned: outcome == .ok ? seen.nextPosition() : .max, invokedTime: Int64(request.invokedAt) * 1000,
                returnedTime: outcome == .ok ? Int64(now) * 1000 : nil, revision: revision.map { Int64($0.rawValue) }))
    }
}

extension Node {
    fileprivate func burstAnswer(withValue: Bool) -> HistoryValue { history(withValue: withValue) }
}
