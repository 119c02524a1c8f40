internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordReplica
internal import ConcordState

// The Lock and Election services. They use the keys of etcd's Go library, so that its mutexes and elections exclude
// them: each claim is the name, a slash and its lease in hexadecimal, and the oldest claim holds.

private struct Claim {
    let name: [UInt8]
    let key: [UInt8]
    let lease: Int64
    var created: UInt64 = 0

    /// As in etcd, a claim without a lease gets one of this length, which nobody renews.
    static let defaultSeconds: Int64 = 60
}

extension EtcdCall {
    // MARK: Claims

    func claim(_ name: [UInt8], lease: Int64, value: [UInt8]) throws(GRPCStatus) {
        subject = name
        // This has the length of the longest key that a lease can make.
        _ = try EtcdPut(checking: name + "/-8000000000000000".utf8, SharedBytes(value), lease: lease)
        guard lease == 0 else { return enqueue(name, lease: lease, value: value) }
        try grantLease(id: 0, seconds: Claim.defaultSeconds) { [self] lease in
            if isOpen { enqueue(name, lease: lease, value: value) }
        }
    }

    /// The key is written even if it exists. A retry thereby takes the claim over from a call that the client has given
    /// up on, whose withdrawal might otherwise come later and delete it.
    private func enqueue(_ name: [UInt8], lease: Int64, value: [UInt8]) {
        var claim = Claim(name: name, key: name + "/\(String(lease, radix: 16))".utf8, lease: lease)
        var put = EtcdPut(claim.key, method == .lock ? [] : value, lease: lease)
        put.returnsPrevious = true
        transact(EtcdTransaction(then: [.put(put)])) { [self] result, revision in
            let previous = result.steps[0].entries.first
            claim.created = previous?.created ?? revision
            let withdraw = { [frontEnd, principal, key = claim.key] (status: GRPCStatus) in
                guard status.code != .ok else { return }
                let isUntouched = EtcdComparison(EtcdRange(key), .modify, .equal, number: Int64(revision))
                let removal = EtcdTransaction(
                    if: [isUntouched], then: [.delete(EtcdRange(key), returnsPrevious: false)])
                frontEnd.submit(.write(.etcd(.transaction(removal)), .none), as: principal, cost: nil) { _, _ in }
            }
            guard isOpen else { return previous == nil ? withdraw(GRPCStatus(.canceled)) : () }
            // A client that asks again for a lock that it holds must not lose it.
            if previous == nil { onEnd = withdraw }
            withState { [self, claim] state in wait(for: claim, in: state, withdraw) }
        }
    }

    private func wait(for claim: Claim, in state: StateMachine, _ withdraw: @escaping (GRPCStatus) -> Void) {
        var predecessor = EtcdRead(claimsOf: claim.name, .descending)
        predecessor.createdMax = Int64(claim.created - 1)
        predecessor.isKeysOnly = true
        let exists = EtcdComparison(EtcdRange(claim.key), .create, .equal, number: Int64(claim.created))
        let question = EtcdTransaction(if: [exists], then: [.read(predecessor)])
        if let denial = denial(of: .transaction(question), in: state) { return end(denial) }
        read(question, in: state, shape: { ($0, $1) }) { [self] result, revision in
            guard result.hasSucceeded else { return end(GRPCStatus(.unknown, "mutex: session is expired")) }
            guard let ahead = result.steps[0].entries.first else { return grant(claim, at: revision) }
            onEnd = withdraw
            frontEnd.watches.trigger(self, on: EtcdRange(ahead.key), after: revision) { [self] _ in
                afterBarrier { [self] state in wait(for: claim, in: state, withdraw) }
            }
        }
    }

    private func grant(_ claim: Claim, at revision: UInt64) {
        reply(at: revision) { response in
            guard method == .campaign else { return response.add(2, bytes: claim.key) }
            response.add(2) {
                $0.add(1, bytes: claim.name)
                $0.add(2, bytes: claim.key)
                $0.add(3, claim.created)
                $0.add(4, signed: claim.lease)
            }
        }
    }

    func unlock(_ key: [UInt8]) throws(GRPCStatus) {
        subject = try EtcdPut(checking: key, SharedBytes([]), lease: 0).key
        write(.transaction(EtcdTransaction(then: [.delete(EtcdRange(key), returnsPrevious: false)])))
    }

    // MARK: Leaders

    /// Proclaims a value, or resigns.
    func changeLeadership(_ request: ProtoFields) throws(GRPCStatus) {
        guard request.has(1) else { throw GRPCStatus(.unknown, #""leader" field must be provided"#) }
        let leader = try ProtoFields(request.reader(1), as: .leaderKey)
        let put = try EtcdPut(checking: leader.bytes(2), request.shared(2), lease: leader.signed(4))
        subject = put.key
        let notLeader = GRPCStatus(.unknown, "election: not leader")
        // A missing key has the revision 0, and must not be made a claim this way.
        guard leader.signed(3) != 0 || method == .resign else { throw notLeader }
        let holds = EtcdComparison(EtcdRange(put.key), .create, .equal, number: leader.signed(3))
        let step: EtcdTransaction.Step =
            method == .proclaim ? .put(put) : .delete(EtcdRange(put.key), returnsPrevious: false)
        transact(EtcdTransaction(if: [holds], then: [step])) { [self] result, revision in
            if result.hasSucceeded || method == .resign { reply(at: revision) } else { end(notLeader) }
        }
    }

    /// Answers with the leader, or sends each leader and each of its values.
    func follow(leaderOf name: [UInt8]) {
        subject = name
        afterBarrier { [self] state in showLeader(of: name, at: nil, shown: 0, state) }
    }

    /// - Parameter past: the revision of the next change, so that a quick succession skips no leader.
    /// - Parameter shown: the revision of the last value that was sent.
    private func showLeader(of name: [UInt8], at past: UInt64?, shown: UInt64, _ state: StateMachine) {
        var oldest = EtcdRead(claimsOf: name, .ascending)
        let past = past.flatMap { $0 >= state.etcdFloor ? $0 : nil }
        oldest.revision = Int64(past ?? 0)
        if let denial = denial(of: .reading(oldest.range), in: state) { return end(denial) }
        read(EtcdTransaction(then: [.read(oldest)]), in: state, shape: { ($0.steps[0].entries, past ?? $1) }) {
            [self, range = oldest.range] leaders, revision in
            var answer = response(at: revision)
            answer.add(2, entries: leaders)
            guard method == .observe else {
                return leaders.isEmpty ? end(GRPCStatus(.unknown, "election: no leader")) : reply(answer)
            }
            if let leader = leaders.first, leader.modified != shown { send(answer) }
            frontEnd.watches.trigger(self, on: range, after: revision) { [self] next in
                withState { [self] in showLeader(of: name, at: next, shown: leaders.first?.modified ?? 0, $0) }
            }
        }
    }
}

extension EtcdRead {
    /// Reads the oldest or the newest claim.
    fileprivate init(claimsOf name: [UInt8], _ order: Order) {
        self.init(EtcdRange(prefix: name + "/".utf8))
        (self.order, target, limit) = (order, .create, 1)
    }
}
