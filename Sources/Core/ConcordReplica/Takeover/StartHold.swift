/// Lets the clients of a member that starts wait, until it would have heard of a cluster that has taken over from its own.
///
/// A successor at the address of a peer shows at the member's first attempt there. One at another address must dial the
/// member, so a member that was away for long enough to be replaced waits for the whole time.
package struct StartHold: Sendable {
    /// The hold ends then at the latest, because a frozen peer would take the whole time of a handshake.
    package let deadline: UInt64
    private let awaitsSuccessor: Bool

    /// - Parameter absence: the milliseconds since the member last ran. It is 0 if no other machine can dial the member.
    package init(absence: UInt64, now: UInt64) {
        deadline = now + TakeoverLimits.holdMilliseconds
        awaitsSuccessor = absence >= TakeoverLimits.absenceMilliseconds
    }

    /// - Parameter hasTriedAll: whether each address has been reached, or an attempt at it has failed.
    package func isOver(hasTriedAll: Bool, now: UInt64) -> Bool { now >= deadline || hasTriedAll && !awaitsSuccessor }
}
