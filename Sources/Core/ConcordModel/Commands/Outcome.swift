/// The result of one applied operation.
package struct OperationResult: Equatable, Sendable {
    package enum Status: UInt8, Sendable {
        case created = 1
        case replaced = 2
        case deleted = 3
        case settingsChanged = 4
        /// A membership change was started; `number` identifies the change.
        case memberChangeBegun = 5
        /// A membership change was cancelled; `number` identifies the change.
        case memberChangeCancelled = 6
        /// A member's self-reported information was recorded.
        case memberInfoChanged = 7
        /// The lease id is the command's revision; `number` is the TTL in milliseconds. Without one, leases were
        /// prolonged.
        case leaseGranted = 8
        /// `number` is the count of leases that were revoked or expired.
        case leaseEnded = 9
        /// `number` is the fencing token.
        case lockGranted = 10
        /// The lease already held the lock; `number` is its fencing token.
        case lockHeldAlready = 11
        /// `number` is the queue position, starting at 1.
        case lockQueued = 12
        case lockReleased = 13
        case guardChanged = 14
        /// All comparisons of a transaction held.
        case comparisonsHeld = 15
        case comparisonFailed = 16
        /// A transaction read `node`.
        case found = 17
        /// A transaction read or listed a node that does not exist.
        case missing = 18
        /// A transaction listed `nodes`; `number` is 1 if more follow.
        case listed = 19
        /// Marks the step that caused a refusal. It appears only in stored outcomes.
        case stepRefused = 20
        /// `number` is the offset of the message.
        case published = 21
        case topicCreated = 22
        case topicChanged = 23
        case topicDeleted = 24
        /// A token or role was changed.
        case accessChanged = 25
        /// `number` is that of the session's new attachment.
        case sessionResumed = 26
        /// The requests of a session have run, with the results in `Outcome.znodeResults`.
        case sessionWritten = 27
        /// `number` is the count of nodes.
        case nodesImported = 28
        /// `number` is the count of nodes.
        case nodesExpired = 29
        /// `number` is the count of reports or health changes that took a revision.
        case healthChanged = 30
        /// An operation of an etcd client was applied. `number` is the id of a granted lease as the client knows it, or the
        /// `LeaseID` of a revoked one.
        case etcdChanged = 31
        /// An operation of a Consul client was applied. `number` is 0 if a step of its transaction failed, and otherwise 1.
        case consulChanged = 32
        /// `number` is the leader's wall clock, here and in the next two. A second result has the fencing token.
        case runStarted = 33
        /// The period has had its run.
        case runSkipped = 34
        /// The period is due, but another lease holds the lock.
        case runBlocked = 35
        /// A run has got its result, or a schedule was forgotten.
        case scheduleChanged = 36
        /// The next occurrence is so close that the caller should wait for it; `number` is the leader's wall clock.
        case runEarly = 37
        /// One of the numbers of a `RunAnswer`.
        case runDetail = 38
    }

    package var status: Status
    /// The position of the operation among its command's steps; `nil` in the command's own result.
    package var step: UInt16?
    package var key: Key
    /// The node after the operation (or before a deletion), without its value. `nil` if the operation has no node, or
    /// if this is a replay and the node's revision has been compacted.
    package var node: Node?
    /// Depends on the operation: the sequence number, the new counter value, the membership change number, or the count
    /// of deleted nodes. See `Status` for leases and locks.
    package var number: Int64?
    /// The nodes that a step of a transaction listed.
    package var nodes: [Node]?
}

extension OperationResult {
    package init(status: Status, key: Key, node: Node?, number: Int64? = nil) {
        self.init(status: status, step: nil, key: key, node: node, number: number, nodes: nil)
    }
}

/// The reason `apply` rejected a command. Raw values are stored on disk.
package enum RefusalCode: UInt8, Sendable, CaseIterable {
    case notFound = 1
    case parentNotFound = 2
    case notEmpty = 3
    case revisionMismatch = 4
    case alreadyExists = 5
    case limitExceeded = 6
    /// The idempotency tables are full. This outcome is not stored for replay.
    case overloaded = 7
    case idempotencyConflict = 8
    case clientExpired = 9
    case conflict = 10
    case noSpace = 11
    case tooLarge = 12
    case invalidRequest = 13
    /// The command is ignored because its origin has already completed this sequence number or has since restarted.
    case superseded = 14
    /// The command is ignored because it was issued by the leader of a different term.
    case otherTerm = 15
    /// Another membership change is in progress; `number` identifies it.
    case memberChangeUnderWay = 16
    /// The id or peer address to add belongs to a current member, or the id belonged to a former member.
    case memberKnown = 17
    case memberNotFound = 18
    /// The change would leave no voters.
    case noVoterLeft = 19
    /// There is no membership change to cancel.
    case noMemberChange = 20
    /// It is too late to cancel the membership change; `number` identifies it.
    case memberChangeNotCancellable = 21
    /// The operation needs a higher feature level; `number` is the active level.
    case featureLevelTooLow = 22
    /// Information from a later boot of this member has already been recorded.
    case memberInfoOutdated = 23
    /// The lease has expired or been revoked.
    case leaseExpired = 24
    /// No lease with this id was ever granted.
    case leaseNotFound = 25
    /// Another lease holds the lock; `number` is the queue position that the request has or would get.
    case lockHeld = 26
    /// The lease neither holds the lock nor waits for it.
    case lockNotClaimed = 27
    /// The path is guarded by a lock, and either the write lacks its fencing token or the lock is not held.
    case guarded = 28
    /// The write carries a fencing token that is not the lock's current one.
    case staleToken = 29
    /// The node is ephemeral and the write does not specify an owner; `number` is the owning lease.
    case ownerNotSpecified = 30
    /// The node or instance belongs to a newer lease; `number` is that lease.
    case ownedByNewerLease = 31
    /// The parent is an ephemeral node, which cannot have children.
    case parentIsEphemeral = 32
    /// The reads of a transaction return too many nodes or bytes; `number` is the limit that was exceeded.
    case readsTooLarge = 33
    /// A transaction would take so long that it would stall other requests.
    case tooMuchWork = 34
    /// The message alone exceeds the bytes that its topic retains, which are in `number`.
    case messageTooLarge = 35
    /// The session has been resumed on another connection.
    case sessionMoved = 36
    /// A service operation does not fit the instance or exceeds a limit; `number` is the `ServiceRule`.
    case serviceRule = 37
    /// `number` is the `EtcdRule`.
    case etcdRule = 38
    /// The caller's wall clock is too far from the leader's, which is in `number`.
    case clocksDisagree = 39
    /// The latest run of a schedule is `number` milliseconds ahead of the leader's wall clock.
    case runInFuture = 40
    /// A schedule cannot be forgotten while its run holds the lock.
    case runInProgress = 41
    /// `number` is the limit of a quota, and `setting` the setting that limits the same for the whole cluster.
    case overQuota = 42
    /// The caller has no valid token. This outcome and the next are not stored under the client's idempotency token.
    case unauthenticated = 43
    case forbidden = 44
    /// A change to the tokens or roles is not possible; `number` is the `AccessRule`.
    case accessRule = 45
    /// A run for a named time is not possible; `number` is the `NamedRunRule`.
    case namedRunRule = 46
    /// `number` is the `MoveRule`.
    case moveRule = 47
}

package struct Refusal: Equatable, Sendable {
    package var code: RefusalCode
    /// The position of the step at which a transaction was refused.
    package var step: UInt16?
    package var key: Key?
    /// The current node, if a condition failed.
    package var node: Node?
    /// The limit or other number to report; its meaning depends on `code`.
    package var number: UInt64?
    /// The setting whose limit was exceeded.
    package var setting: Setting?
    /// The holder that a lock request failed for. A replay omits it once it has lost the lock.
    package var holder: LockTenure?
    /// A lock that guards the path, or the stored prefix of a quota.
    package var lock: Key?
    /// What the caller's token holds of the pool that has refused it. A replay omits it.
    package var share: PoolShare?

    package init(
        _ code: RefusalCode, key: Key? = nil, node: Node? = nil, number: UInt64? = nil, setting: Setting? = nil,
        holder: LockTenure? = nil
    ) {
        self.holder = holder
        self.code = code
        self.key = key
        self.node = node
        self.number = number
        self.setting = setting
    }
}

/// The result of applying a command.
package struct Outcome: Equatable, Sendable {
    package enum Verdict: Equatable, Sendable {
        /// The command's own result, followed by one for each step that it ran.
        case applied([OperationResult])
        indirect case refused(Refusal)
    }

    /// The revision that the command created (for a replay, the original revision). If the command changed nothing, the
    /// revision of the state it was evaluated against.
    package var revision: Revision
    package var verdict: Verdict
    /// Whether the command was a duplicate and this is the original outcome.
    package var replayed: Bool
    /// Whether this is a replay whose nodes have been compacted out of the history.
    package var valuesOmitted: Bool
    package var details: Details?

    /// Further results, mostly in another protocol's terms. They are not stored, so a replay has none.
    package indirect enum Details: Equatable, Sendable {
        case znodes([ZNodeResult])
        case etcd(EtcdResponse)
        case consul(ConsulResult)
        /// The new lease has its first lock, or another lease has it.
        case firstLock(isGranted: Bool)
    }

    /// One result for each request of a `SessionWrite`.
    package var znodeResults: [ZNodeResult] { if case .znodes(let results) = details { results } else { [] } }

    package init(revision: Revision, verdict: Verdict, replayed: Bool = false, valuesOmitted: Bool = false) {
        self.revision = revision
        self.verdict = verdict
        self.replayed = replayed
        self.valuesOmitted = valuesOmitted
    }
}
