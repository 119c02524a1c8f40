import ConcordBytes
import ConcordModel
import ConcordState

// Replays the committed log on `EtcdModel`, and compares everything that etcd's clients were told with it.

/// An operation in the log, with what the model says that its client must be told.
private struct Prediction {
    let operation: EtcdOperation
    let result: Result<EtcdResponse?, EtcdRule>
    let before: UInt64
    let after: UInt64
    var isAnswered = false
}

extension ClusterSimulation {
    func checkEtcdClients() {
        var (model, predictions, floor) = replayOnEtcdModel()
        for call in etcd.calls where problems.isEmpty {
            guard let wrong = check(call, model, &predictions, floor: floor) else { continue }
            problem(
                "\(wrong): \(call.request) from \(call.invokedAt) µs → \(call.code) \(call.message) \(call.response as Any)"
            )
        }
        checkAppliedOnce(predictions)
        let conditional = predictions.filter { $0.operation.isConditionOnClaim && $0.after > $0.before }
        checkChangesOfClaims(at: Set(conditional.map(\.after)), model)
        for watch in etcd.watches where problems.isEmpty && watch.start > 0 {
            let expected = model.events.filter { event in
                event.current.modified >= watch.start && event.current.modified <= watch.covered
                    && watch.range.holds(event.current.key) && watch.filter != (event.isDeletion ? 1 : 0)
            }
            if watch.events
                != expected.map({ EtcdEvent($0.current, previous: watch.wantsPrevious ? $0.previous : nil) })
            {
                problem(
                    "a watch of \(watch.range) from \(watch.start) to \(watch.covered) got \(watch.events), not \(expected)"
                )
            }
            guard let compacted = watch.compactedAt else { continue }
            coverage.reached(.etcdWatchCompacted)
            if compacted <= watch.covered + 1 || compacted > floor {
                problem("a watch at \(watch.covered) was compacted at \(compacted), and the floor is \(floor)")
            }
        }
    }

    private func replayOnEtcdModel() -> (EtcdModel, [Prediction], floor: Int64) {
        var (model, predictions, floor) = (EtcdModel(), [Prediction](), Int64(-1))
        var ids: [LeaseID: Int64] = [:]
        forEachCommittedCommand { committed, state in
            defer { floor = state.etcdFloor }
            guard problems.isEmpty, !committed.outcome.replayed,
                committed.outcome.refusalCode != .otherTerm, committed.outcome.refusalCode != .superseded
            else { return }
            switch committed.command.operation {
            case .etcd(var operation):
                let (before, chosen) = (model.revision, committed.outcome.firstNumber)
                // The clients name small ids, or leave the choice to the member.
                if case .grant((1 << 62)..., let seconds) = operation { operation = .grant(id: 0, seconds: seconds) }
                let result = model.apply(operation, floor: floor, chosenID: chosen)
                predictions.append(
                    Prediction(operation: operation, result: result, before: before, after: model.revision))
                if case .grant = operation, let lease = state.etcdLease(chosen) { ids[lease] = chosen }
            case .lease(.expire(let leases)):
                // The leases of other protocols end first, and the containers that they have emptied go last.
                let othersCount = committed.expired.count { ids[$0] == nil }
                model.advance(to: model.revision + UInt64(othersCount))
                for lease in leases.sorted(by: { $0.rawValue < $1.rawValue }) {
                    guard let id = ids[lease], ids.keys.allSatisfy({ ids[$0] != id || $0.rawValue <= lease.rawValue })
                    else { continue }
                    if case .success = model.apply(.revoke(id: id), floor: floor, chosenID: 0) {
                        coverage.reached(.etcdLeaseExpired)
                    }
                }
                if othersCount > 0 { model.advance(to: state.etcdRevision) }
            default: model.advance(to: state.etcdRevision)
            }
            guard model.revision != state.etcdRevision || model.leases != Set(state.etcdLeaseIDs) else { return }
            problem(
                "the model is at \(model.revision) with \(model.leases) after \(committed.command) → \(committed.outcome)"
            )
        }
        return (model, predictions, floor)
    }

    /// Locks write by themselves, below their name.
    private func checkAppliedOnce(_ predictions: [Prediction]) {
        var sent = etcd.calls.compactMap {
            if case .operation(let operation, _) = $0.request { operation } else { nil }
        }
        for prediction in predictions {
            if let position = sent.firstIndex(of: prediction.operation) {
                sent.remove(at: position)
            } else if !prediction.operation.isOfLock {
                return problem("\(prediction.operation) was applied more often than it was sent")
            }
        }
    }

    // MARK: Calls

    private func check(_ call: EtcdClient.Call, _ model: EtcdModel, _ predictions: inout [Prediction], floor: Int64)
        -> String?
    {
        guard call.code != 14, call.code != 8 else { return nil }
        guard (call.code == 0) == (call.response != nil), call.response?.revision ?? 0 <= model.revision else {
            return "the response is malformed"
        }
        switch call.request {
        case .operation(.transaction(let transaction), let isSerializable) where !transaction.hasWrites:
            return check(call, reading: transaction, isLocal: isSerializable, model, floor: floor)
        case .operation(let operation, _):
            guard
                let match = predictions.firstIndex(where: {
                    !$0.isAnswered && $0.operation == operation && $0.explains(call)
                })
            else { return "the log has no such result; it has \(predictions.filter { $0.operation == operation })" }
            predictions[match].isAnswered = true
        case .keepAlive(let id), .timeToLive(let id):
            guard let seconds = call.response?.number(3, "TTL") else { return "a missing lease is no error" }
            guard case .keepAlive = call.request else { return check(call, lease: id, lives: seconds >= 0) }
            return [0, 2].contains(seconds)
                ? check(call, lease: id, lives: seconds > 0) : "the TTL is not the granted one"
        case .lock, .unlock, .campaign, .proclaim, .resign, .leader: return check(claiming: call, model)
        }
        return nil
    }

    private func check(
        _ call: EtcdClient.Call, reading transaction: EtcdTransaction, isLocal: Bool, _ model: EtcdModel, floor: Int64
    )
        -> String?
    {
        var named: [Int64] = []
        transaction.forEachStep { if case .read(let read) = $0, read.revision > 0 { named.append(read.revision) } }
        guard let response = call.response else {
            if call.message.contains("compacted") {
                return named.contains { $0 < floor } ? nil : "nothing is compacted"
            }
            let isFuture = call.message.contains("future") && named.contains { isLocal || $0 > call.revisionMin }
            return isFuture ? nil : "the error is unexpected"
        }
        guard isLocal || response.revision >= call.revisionMin else {
            return "the read misses revision \(call.revisionMin)"
        }
        if !isLocal, call.request.resultKind == 1, named.contains(where: { $0 < call.compactedMin }) {
            return "the read misses the compaction at \(call.compactedMin)"
        }
        let expected = model.answer(transaction, at: response.revision)
        return expected == .success(call.result(of: response)) ? nil : "the model answers \(expected)"
    }

    /// A lease lives for at least its TTL after its grant was sent, and not after its revocation was acknowledged.
    private func check(_ call: EtcdClient.Call, lease id: Int64, lives: Bool) -> String? {
        let grants = etcd.calls.filter { if case .operation(.grant(id, _), _) = $0.request { true } else { false } }
        let revocations = etcd.calls.filter { if case .operation(.revoke(id), _) = $0.request { true } else { false } }
        /// Whether one of `others` may have taken effect between `first` and the call.
        func isUndone(_ first: EtcdClient.Call, by others: [EtcdClient.Call]) -> Bool {
            others.contains { $0.invokedAt <= call.returnedAt && ($0.code == 14 || $0.returnedAt >= first.invokedAt) }
        }
        let settled = (lives ? revocations : grants).filter { $0.code == 0 && $0.returnedAt < call.invokedAt }
        guard let first = settled.last, !isUndone(first, by: lives ? grants : revocations) else { return nil }
        if lives { return "the lease was revoked at \(first.returnedAt) µs" }
        return plan.hasTrueClocks && call.returnedAt < first.invokedAt + 1_900_000
            ? "the lease was granted at \(first.invokedAt) µs" : nil
    }
}

extension Prediction {
    fileprivate func explains(_ call: EtcdClient.Call) -> Bool {
        guard before >= call.revisionMin else { return false }
        switch (result, call.response) {
        case (.success(let expected), let response?):
            return response.revision == after && expected.map { $0 == call.result(of: response) } ?? true
        case (.failure(let rule), nil):
            let words: [EtcdRule: String] = [
                .keyNotFound: "key not found", .compacted: "compacted", .futureRevision: "future",
                .leaseNotFound: "lease not found", .leaseExists: "already exists",
            ]
            return words[rule].map { call.message.contains($0) } ?? false
        default: return false
        }
    }
}

extension EtcdClient.Call {
    fileprivate func result(of response: WireMessage) -> EtcdResponse {
        let result = response.result(ofKind: request.resultKind)
        return request.resultKind == 4 ? result : .transaction(succeeded: true, [result])
    }
}

extension EtcdOperation {
    fileprivate var isConditionOnClaim: Bool {
        if case .transaction(let transaction) = self { isOfLock && !transaction.comparisons.isEmpty } else { false }
    }

    fileprivate var isOfLock: Bool {
        guard case .transaction(let transaction) = self else { return false }
        return switch transaction.success.first {
        case .put(let put): put.key.starts(with: EtcdClient.Request.lockName)
        case .delete(let range, _): range.key.starts(with: EtcdClient.Request.lockName)
        default: false
        }
    }
}

extension Outcome {
    fileprivate var firstNumber: Int64 {
        if case .applied(let results) = verdict { results.first?.number ?? 0 } else { 0 }
    }
}
