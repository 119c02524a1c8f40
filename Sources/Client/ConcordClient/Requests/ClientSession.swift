import Synchronization

/// Numbers a client's writes so that each takes effect once, however often it is retried. A write carries a random
/// 128-bit client id, a sequence number starting at 1, and `answeredThrough`, up to which all writes have completed.
///
/// The cluster accepts an unknown client id only with sequence 1, so other writes wait until the first is answered. The
/// cluster retains a limited window of outcomes above `answeredThrough`, so writes beyond that window wait too.
final class ClientSession: Sendable {
    /// Identifies one write across all its attempts.
    struct WriteID: Hashable, Sendable {
        let generation: Int
        /// 32 hex digits, formatted once because every write sends them.
        let clientID: String
        let sequence: UInt64
    }

    private let environment: ClientEnvironment
    private let state: Mutex<ClientSessionState>

    init(environment: ClientEnvironment) {
        self.environment = environment
        self.state = Mutex(ClientSessionState(clientID: ClientSession.makeClientID(environment)))
    }

    /// Allocates the next sequence number, waiting until `deadline` if the write cannot be sent yet.
    func beginWrite(by deadline: Duration) async throws(ConcordError) -> WriteID {
        if let writeID = state.withLock({ $0.admitAtOnce() }) { return writeID }
        let id = state.withLock { $0.prepareWaiter() }
        let timer = Task {
            await environment.sleep(deadline - environment.now())
            if !Task.isCancelled { abandon(id, ClientSession.waitedTooLong) }
        }
        defer { timer.cancel() }
        let result = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                wait(id, continuation)
            }
        } onCancel: {
            abandon(id, ConcordError(.cancelled, detail: "the task was cancelled before the write was sent"))
        }
        return try result.get()
    }

    /// Returns the sequence number up to which all writes with this client id have completed; below `writeID.sequence`.
    func answeredThrough(for writeID: WriteID) -> UInt64 {
        state.withLock { $0.answeredThrough(writeID.generation) }
    }

    /// Completes a write, which must not be sent again.
    /// - Parameter answered: whether a member returned a definitive reply, as opposed to the call giving up.
    func endWrite(_ writeID: WriteID, answered: Bool) {
        let admitted = state.withLock { state in
            state.endWrite(writeID)
            if writeID.sequence == 1 {
                if answered {
                    state.markRegistered(writeID.generation)
                } else {
                    state.retire(writeID.generation, ClientSession.makeClientID(environment))
                }
            }
            return state.admitWaiters()
        }
        ClientSession.resume(admitted)
    }

    /// Retires a client id that the cluster no longer knows. Writes not yet sent use a new id.
    func expire(_ writeID: WriteID) {
        let admitted = state.withLock { state in
            state.endWrite(writeID)
            state.retire(writeID.generation, ClientSession.makeClientID(environment))
            return state.admitWaiters()
        }
        ClientSession.resume(admitted)
    }

    private static let waitedTooLong = ConcordError(
        .timeout, detail: "the write was not sent: too many writes of this client are waiting for their answers")

    private static func resume(_ admitted: [ClientSessionState.AdmittedWrite]) {
        for (continuation, writeID) in admitted {
            continuation.resume(returning: .success(writeID))
        }
    }

    private func wait(_ id: UInt64, _ continuation: WriteIDContinuation) {
        let outcome = state.withLock { state -> (Result<WriteID, ConcordError>?, [ClientSessionState.AdmittedWrite]) in
            if case .abandoned(let error) = state.waiters[id] {
                state.waiters[id] = nil
                return (.failure(error), state.admitWaiters())
            }
            state.waiters[id] = .waiting(continuation)
            return (nil, state.admitWaiters())
        }
        if let result = outcome.0 { continuation.resume(returning: result) }
        ClientSession.resume(outcome.1)
    }

    private func abandon(_ id: UInt64, _ error: ConcordError) {
        let continuation = state.withLock { state -> WriteIDContinuation? in
            switch state.waiters[id] {
            case .waiting(let continuation):
                state.waiters[id] = nil
                return continuation
            case .preparing:
                state.waiters[id] = .abandoned(error)
                return nil
            case .abandoned, nil:
                return nil
            }
        }
        continuation?.resume(returning: .failure(error))
    }

    private static func makeClientID(_ environment: ClientEnvironment) -> String {
        let digits = String(UInt128(environment.random()) << 64 | UInt128(environment.random()), radix: 16)
        return String(repeating: "0", count: 32 - digits.count) + digits
    }
}
