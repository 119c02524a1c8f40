/// What a run of `Takeovers` can show. A batch of seeds must show each.
package enum TakeoverCase: CaseIterable, Sendable {
    case fromBackup, fromSurvivor, fromObserver, secondTakeover, drill, refused, wayBack
    /// An old cluster has served after the takeover, as it may while it is out of reach.
    case ancestorServed
    case stoppedAtStart, stoppedWhileRunning, stoppedByNotice, stoppedByJoiner, successorStopped
    /// A member that the source lacked was stopped, because another had named it.
    case stoppedByHearsay
    case lockPassedToSuccessor
}
