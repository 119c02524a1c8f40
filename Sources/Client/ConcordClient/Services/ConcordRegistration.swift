import Synchronization

/// A registration that `withRegistration` keeps up. Its body can observe it, and drain it before the server stops.
public struct ConcordRegistration: Sendable {
    /// How far the registration has come.
    public enum Status: Hashable, Sendable {
        /// The instance's address and port accept no connection yet.
        case waitingForPort
        /// The cluster has not answered the first request yet.
        case registering
        /// The cluster has the instance, and lists it while its checks pass.
        case registered
        /// The instance may be missing from the list for this reason. The library keeps trying.
        case failing(String)
        /// The instance has been taken out of the list for good.
        case draining
        /// `withRegistration` has ended.
        case ended
    }

    let registrar: Registrar
    let drainPeriod: Duration

    /// The current status.
    public var status: Status { registrar.progress.status }

    /// Yields the status now and after each change, and finishes after `ended`. A slow reader may miss some.
    public var statuses: AsyncStream<Status> { registrar.progress.follow() }

    /// Takes the instance out of the list, and returns once the drain period is over and the server may stop.
    ///
    /// It returns at once if the instance is not registered. A second call, or the cancellation of `withRegistration`,
    /// waits only for the rest of the same period.
    public func drain() async { await registrar.drain(for: drainPeriod) }
}

/// The status of a registration, and those who follow it. After `draining` it can only end.
final class RegistrationProgress: Sendable {
    typealias Status = ConcordRegistration.Status

    private struct State {
        var status = Status.registering
        var followers: [Int: AsyncStream<Status>.Continuation] = [:]
        var nextFollower = 0
    }

    private let state = Mutex(State())

    var status: Status { state.withLock { $0.status } }

    /// - Returns: whether that is a change.
    @discardableResult
    func advance(to status: Status) -> Bool {
        let (isChange, finished) = state.withLock { state -> (Bool, [AsyncStream<Status>.Continuation]) in
            guard state.status != status, state.status != .ended, state.status != .draining || status == .ended else {
                return (false, [])
            }
            state.status = status
            for follower in state.followers.values { follower.yield(status) }
            return (true, status == .ended ? Array(state.followers.values) : [])
        }
        // Finishing a stream calls its termination handler, which takes the lock.
        for follower in finished { follower.finish() }
        return isChange
    }

    func follow() -> AsyncStream<Status> {
        let (stream, follower) = AsyncStream.makeStream(
            of: Status.self, bufferingPolicy: .bufferingNewest(ClientLimits.unreadStatusesMax))
        let number = state.withLock { state -> Int? in
            follower.yield(state.status)
            guard state.status != .ended else { return nil }
            state.nextFollower += 1
            state.followers[state.nextFollower] = follower
            return state.nextFollower
        }
        if let number {
            follower.onTermination = { [self] _ in state.withLock { $0.followers[number] = nil } }
        } else {
            follower.finish()
        }
        return stream
    }
}
