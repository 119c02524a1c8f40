package import ConcordReplica
package import ConcordState

/// One protocol. It has no socket, clock or randomness: bytes come and go through channels, and everything else through
/// the gateway. See docs/internals/decisions/0046.
///
/// The calls of one turn come in the order of their declaration. The state is lent between two entries. A front end
/// keeps it only through `Gateway.copy`, since the next write then copies its pages.
package protocol FrontEnd: AnyObject {
    func open(_ channel: Channel)
    /// The channel has new input or has reached its end, or it was marked as runnable.
    /// - Returns: whether the front end could use more input in this turn.
    func wake(_ channel: Channel) -> Bool
    /// The channel's deadline has passed, or it must make way for another. It is closed unless this call leaves last
    /// words in it.
    func timeOut(_ channel: Channel)
    /// A request has waited too long for admission, and has had no effect.
    func refuse(_ ticket: Ticket)
    /// The last chance to submit requests before the replica's turn.
    func prepare(_ state: StateMachine)
    /// The replica has had its turn, and `Gateway.member` is current.
    func observe(_ changes: ChangedSubjects?)
    func deliver(_ reply: ReplicaReply, for ticket: Ticket, queuedMilliseconds: UInt64)
    /// All replies of this turn have been delivered.
    func advance(_ state: StateMachine)
    /// The port has sent what the socket would take. This is the time to set `Channel.wantsInput`.
    func didSend(on channel: Channel)

    /// The channel is gone. This can happen within any call that closes it.
    func close(_ channel: Channel)
    func stop(_ phase: StopPhase)

    /// When the channel times out unless its client makes progress.
    func deadline(of channel: Channel) -> UInt64
    /// When the front end needs a turn even without input; 0 if it has work now.
    var nextDeadline: UInt64 { get }
    /// Whether the front end needs no `prepare`, `observe` or `advance`, has no `nextDeadline` and is not watching,
    /// until it calls `Gateway.wakeFrontEnds` or `Gateway.requestBarrier`.
    var isIdle: Bool { get }
    /// Whether a shutdown should wait for a client.
    var isBusy: Bool { get }
    /// Whether the replica must track its changes, so that no event is compacted unread.
    var isWatching: Bool { get }
    func writeMetrics(to page: inout MetricsText)
}

extension FrontEnd {
    package var isIdle: Bool { false }
    package func timeOut(_ channel: Channel) {}
    package func prepare(_ state: StateMachine) {}
    package func observe(_ changes: ChangedSubjects?) {}
    package func deadline(of channel: Channel) -> UInt64 { .max }
}

/// The steps of a graceful shutdown.
package enum StopPhase: Sendable {
    /// The ports accept no more connections. Requests are still served, but nothing should wait for a change.
    case draining
    /// Connections close as soon as their requests are answered.
    case closing
    /// The process exits. What is still in flight can only be recorded.
    case ended
}
