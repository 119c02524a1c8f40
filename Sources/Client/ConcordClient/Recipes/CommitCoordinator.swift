extension ConcordClient {
    /// Returns a two-phase commit coordinator that keeps its log below `path`.
    /// - Parameters:
    ///   - participants: the resources by name. Every process that shares the log must use the same names.
    ///   - ttl: how long after a coordinator's death its transactions can be recovered.
    ///   - participantTimeout: the time after which a call to a participant is cancelled and counts as failed.
    public func commitCoordinator(
        at path: String, participants: [String: any CommitParticipant], ttl: Duration = .seconds(10),
        participantTimeout: Duration = .seconds(30)
    ) -> CommitCoordinator {
        CommitCoordinator(
            path: path, client: self, participants: participants, ttl: ttl, participantTimeout: participantTimeout)
    }
}

/// A two-phase commit coordinator whose transactions any other process can finish after its death.
///
/// A transaction is recorded in `pending/ID` before any participant prepares, and its decision is recorded there before
/// any participant learns it. The record moves to `finished/ID` once all have acknowledged. The coordinator holds a lock
/// per transaction meanwhile, whose fencing token keeps a paused coordinator from overruling its successor.
///
/// At least one process must call ``recover()`` regularly, or run ``runRecovery(every:_:)``.
public struct CommitCoordinator: Sendable {
    /// The node dedicated to the coordinator's log.
    public let path: String
    let client: ConcordClient
    let participants: [String: any CommitParticipant]
    let ttl: Duration
    let participantTimeout: Duration

    private struct Record: Codable {
        /// The participants that have yet to acknowledge a decision.
        var participants: [String]
        var decision: CommitOutcome.Decision?
        var reason: String?
    }

    /// Runs a transaction. Participants prepare one after another, in order of name, so that two transactions cannot
    /// deadlock across them.
    ///
    /// If `id` is already known, this finishes that transaction and returns its outcome. After an error, call it again
    /// with the same id to learn the decision.
    /// - Parameters:
    ///   - id: a unique name that is valid as a path component.
    ///   - payloads: the change for each participant that takes part, by name.
    /// - Throws: `invalidArgument` if a participant is unknown, or the same errors as `ConcordClient.withLock`.
    public func run(_ id: String, _ payloads: [String: ConcordValue]) async throws -> CommitOutcome {
        let names = payloads.keys.sorted()
        for name in names { _ = try participant(name) }
        let pending = try node("pending", id)
        return try await client.withLock(pending, ttl: ttl) { _ in
            if let outcome = try await resume(id) { return outcome }
            var record = Record(participants: names)
            try await client.putJSON(pending, record, if: .absent, createsParents: true)
            record.reason = await objection(to: id, payloads)
            let decision: CommitOutcome.Decision = record.reason == nil ? .committed : .aborted
            record.decision = decision
            try await client.putJSON(pending, record)
            return try await deliver(decision, of: id, record)
        }
    }

    /// Finishes the pending transactions that have no living coordinator. Undecided ones are aborted.
    /// - Returns: their outcomes.
    /// - Throws: `invalidValue` if a record cannot be decoded, after finishing the others; or the same errors as
    ///   `ConcordClient.tryLock`.
    @discardableResult
    public func recover() async throws -> [CommitOutcome] {
        var outcomes: [CommitOutcome] = []
        if let undecodable = try await recoverEach({ outcomes.append($0) }) { throw undecodable }
        return outcomes
    }

    /// - Returns: the error of the first record that cannot be decoded. Such records stay, as they may hold a decision.
    private func recoverEach(_ report: (CommitOutcome) -> Void) async throws -> ConcordError? {
        var undecodable: ConcordError?
        for pending in try await client.oldestChildren(of: path + "/pending").nodes {
            do {
                let outcome = try await client.tryLock(pending.path, ttl: ttl) { _ in try await resume(pending.name) }
                if let outcome = outcome ?? nil { report(outcome) }
            } catch let error as ConcordError where error.code == .invalidValue {
                undecodable = undecodable ?? error
            }
        }
        return undecodable
    }

    /// Calls ``recover()`` at every `interval` until the task is cancelled, and waits out outages. It skips
    /// records that cannot be decoded.
    /// - Parameter report: receives the outcome of each recovered transaction, for logging.
    public func runRecovery(
        every interval: Duration = .seconds(5), _ report: @Sendable (CommitOutcome) -> Void = { _ in }
    ) async throws {
        while !Task.isCancelled {
            do {
                _ = try await recoverEach(report)
            } catch let error as ConcordError where error.isTransient || [.staleToken, .guarded].contains(error.code) {
                try LeaseScope.requireValid()
            }
            await client.executor.environment.sleep(interval)
        }
        throw ConcordError.taskCancelled
    }

    /// Returns the recorded decision, or `nil` if the transaction is undecided, unknown or forgotten.
    public func decision(of id: String) async throws(ConcordError) -> CommitOutcome.Decision? {
        try await record(of: id)?.decision
    }

    /// Deletes the record of a finished transaction. Call it once nobody will repeat `run` with this id.
    /// - Returns: false if no such transaction has finished. A pending one is never deleted.
    @discardableResult
    public func forget(_ id: String) async throws(ConcordError) -> Bool {
        let finished = try node("finished", id)
        return try await client.transaction(if: [.exists(finished)], then: [.delete(finished)]).succeeded
    }

    // MARK: Phases

    /// Asks the participants to prepare, and returns the first reason to abort.
    private func objection(to id: String, _ payloads: [String: ConcordValue]) async -> String? {
        for (name, payload) in payloads.sorted(by: { $0.key < $1.key }) {
            do {
                guard try await call(name, { try await $0.prepare(id, payload) }) else { return "\(name) refused" }
            } catch {
                // The record must stay small enough to be written.
                return String(decoding: "\(name) failed to prepare: \(error)".utf8.prefix(1024), as: UTF8.self)
            }
        }
        return nil
    }

    /// Continues a transaction whose lock this task holds. Returns `nil` if there is no record of it.
    private func resume(_ id: String) async throws -> CommitOutcome? {
        guard var record = try await record(of: id) else { return nil }
        if record.decision == nil {
            record.decision = .aborted
            record.reason = "the coordinator stopped before deciding"
            try await client.putJSON(try node("pending", id), record)
        }
        return try await deliver(record.decision ?? .aborted, of: id, record)
    }

    private func deliver(_ decision: CommitOutcome.Decision, of id: String, _ record: Record) async throws
        -> CommitOutcome
    {
        let failures = await withTaskGroup(of: (String, (any Error)?).self) { group in
            for name in record.participants {
                group.addTask {
                    do {
                        try await call(name) { try await decision == .committed ? $0.commit(id) : $0.abort(id) }
                        return (name, nil)
                    } catch {
                        return (name, error)
                    }
                }
            }
            return await group.reduce(into: [String: any Error]()) { $0[$1.0] = $1.1 }
        }
        let rest = Record(participants: failures.keys.sorted(), decision: decision, reason: record.reason)
        let pending = try node("pending", id)
        if failures.isEmpty {
            try await client.transaction(
                if: [.exists(pending)],
                then: [.delete(pending), .put(node("finished", id), ConcordValue(json: rest), parents: true)])
        } else if rest.participants != record.participants {
            try await client.putJSON(pending, rest)
        }
        return CommitOutcome(id: id, decision: decision, reason: record.reason, unacknowledged: failures)
    }

    // MARK: Participants and records

    private func call<Result: Sendable>(
        _ name: String, _ method: @escaping @Sendable (any CommitParticipant) async throws -> Result
    ) async throws -> Result {
        try LeaseScope.requireValid()
        let participant = try participant(name)
        let environment = client.executor.environment
        let deadline = environment.now() + participantTimeout
        guard let result = try await environment.run(until: deadline, { try await method(participant) }) else {
            throw ConcordError(.timeout, detail: "\(name) did not answer within \(participantTimeout)")
        }
        return result
    }

    private func participant(_ name: String) throws(ConcordError) -> any CommitParticipant {
        guard let participant = participants[name] else {
            throw ConcordError(.invalidArgument, detail: "this coordinator has no participant named '\(name)'")
        }
        return participant
    }

    /// A record only moves from pending to finished, so reading in this order cannot miss it.
    private func record(of id: String) async throws(ConcordError) -> Record? {
        if let pending = try await client.getJSON(try node("pending", id), as: Record.self) { return pending }
        return try await client.getJSON(try node("finished", id), as: Record.self)
    }

    private func node(_ directory: String, _ id: String) throws(ConcordError) -> String {
        guard !id.isEmpty, !id.utf8.contains(UInt8(ascii: "/")) else {
            throw ConcordError(.invalidArgument, detail: "a transaction id must not be empty or contain '/'")
        }
        return "\(path)/\(directory)/\(id)"
    }
}
