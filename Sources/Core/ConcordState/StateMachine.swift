import ConcordBytes
package import ConcordModel

/// The replicated state machine. Members that have applied the same entries hold identical state.
///
/// The state depends only on the log, never on local clocks, randomness or hash table order. It is a copy-on-write
/// value, so a copy is an O(1) snapshot that later writes do not affect.
package struct StateMachine: Sendable {
    package private(set) var epoch = Epoch.zero
    package private(set) var clock: UInt64 = 0
    package private(set) var featureLevel = ModelLimits.initialFeatureLevel
    /// The revision of the latest change.
    package internal(set) var revision = Revision.zero
    /// The revision before the current entry. Derived from the log, so neither hashed nor serialized.
    private var entryRevision = Revision.zero
    var settings = ReplicatedSettings()
    var roomDigest: UInt128 = 0
    var tree = Tree()
    var locks = LockTable()
    var guards = GuardTable()
    @Indirect var accessTable = AccessTable() {
        didSet {
            isAccessEnabled = accessTable.isEnabled
            accessVersion = accessTable.digest
            nextTokenExpiry = accessTable.nextExpiry
        }
    }
    /// Every turn asks for these three, and to ask the table would copy it.
    package private(set) var isAccessEnabled = false
    package private(set) var accessVersion: UInt128 = 0
    package private(set) var nextTokenExpiry: UInt64?
    /// Derived, so neither hashed nor serialized.
    var writers = KnownCallers()
    /// Is set only while a command is applied.
    var sender = Sender()
    @Indirect var sightingTable = SightingTable() { didSet { sightingsDigest = sightingTable.digest } }
    private(set) var sightingsDigest: UInt128 = 0
    @Indirect var moveTable = MoveTable() {
        didSet {
            movesDigest = moveTable.digest
            hasHeldKeys = !moveTable.holding.isEmpty
        }
    }
    private(set) var movesDigest: UInt128 = 0
    /// Whether a move holds any keys.
    package private(set) var hasHeldKeys = false
    @Indirect var topics = TopicTable()
    var idempotency = IdempotencyTables()
    package internal(set) var membership = Membership()
    /// What the searches of commands may still spend from the turn. Once it is negative, this copy is void.
    package var turnStepsLeft = StepBudget.unlimited

    /// Creates an empty state with the default settings.
    package init() {}

    /// Creates an empty state with the given settings, which must be within their ranges.
    package init(settings changes: [SettingValue]) {
        do {
            try settings.change(changes)
        } catch {
            preconditionFailure("an initial setting is out of range")
        }
    }

    /// Loads an image's global fields, which precede its other records.
    mutating func restore(_ globals: StateImageRecord.Globals) throws(RefusalError) {
        try settings.change(globals.settings)
        (featureLevel, epoch, clock) = (globals.featureLevel, Epoch(globals.epoch), globals.clock)
        revision = Revision(globals.revision)
        locks.lastFreed = globals.revision
        tree.services.panicSettingRevision = revision
        tree.history.restore(floor: globals.floor)
        membership = globals.membership
    }

    package var access: AccessTable { accessTable }

    /// The number of nodes, excluding the root and the hidden node for its value.
    @inline(__always) package var nodesCount: UInt64 {
        if tree.uncountedNodes > 0, tree.nodes.find(Tree.rootKey.bytes) != nil { return tree.nodes.count - 2 }
        return tree.nodes.count - 1
    }

    /// The oldest revision whose events are all retained; `revision + 1` if all events have been evicted.
    package var historyFloor: Revision { Revision(tree.history.floor) }

    /// When a key of any protocol was last changed, since 1970; `nil` if the history is empty.
    package var lastChangeWallMilliseconds: UInt64? {
        tree.history.events.count == 0 ? nil : tree.history.events.read(tree.history.next - 1) { $0.wallMilliseconds }
    }

    /// A running count of events, used to measure how much work a command did.
    package var eventsMade: UInt64 { tree.history.next }

    /// The running counts of events that were made and evicted. As a mutating method, this reads the state in place,
    /// where a getter would have it copied.
    package mutating func eventCounts() -> (made: UInt64, evicted: UInt64) {
        (tree.history.next, tree.history.events.first)
    }

    /// The value in force, which the room may keep below the chosen one.
    package func setting(_ setting: Setting) -> UInt64 {
        setting == .historyBytesMax ? historyBytesMax : settings[setting]
    }

    package func chosen(_ setting: Setting) -> UInt64 { settings.chosen(setting) }

    /// Sets the epoch and cluster clock for the next entry, even one without commands. The clock never goes backwards.
    package mutating func beginEntry(epoch: Epoch, clock: UInt64) {
        self.epoch = epoch
        self.clock = Swift.max(self.clock, clock)
        entryRevision = revision
    }

    /// Stores the digests that an entry's commands have put off. The state and its hash are the same without this call.
    package mutating func endEntry() { idempotency.origins.seal() }

    /// Returns the events after `revision`: as many whole revisions as fit in `limit`, but at least one revision. The
    /// caller must check that `revision + 1 >= historyFloor`.
    package func events(after revision: Revision, limit: Int) -> [Event] {
        tree.events(after: revision.rawValue, limit: limit)
    }
}

// MARK: - Applying

extension StateMachine {
    /// Applies one command and returns its outcome.
    ///
    /// The checks run in this order: required term, origin (a member's resend), idempotency token (a client's retry),
    /// and finally the operation itself. A superseded command or one from another term changes nothing. Every other
    /// outcome is stored under the command's origin, including refusals, so that a refused write cannot succeed when it
    /// is resent.
    package mutating func apply(_ command: Command) -> Outcome {
        defer { removeEmptiedContainers(after: command) }
        switch execute(command, isAnswered: true) {
        case .outcome(var outcome):
            if enforcesACLs { hideValues(in: &outcome, of: command) }
            return outcome
        case .nodeWrite(let done):
            let key = command.operation.namedKey(status: done.status, number: done.number)
            let result = OperationResult(
                status: done.status, key: key, node: done.node?.node(key: key, withValue: false), number: done.number)
            return Outcome(revision: revision, verdict: .applied([result]))
        }
    }

    /// Like `apply`, for a command that no request on this member waits for.
    /// - Returns: the outcome, unless the command is a plain write to a node, whose outcome is then never built.
    package mutating func applyUnanswered(_ command: Command) -> Outcome? {
        defer { removeEmptiedContainers(after: command) }
        switch execute(command, isAnswered: false) {
        case .outcome(let outcome): return outcome
        case .nodeWrite: return nil
        }
    }

    /// The removal is a revision of its own, so that the command's outcome and its replay show only the command.
    @inline(__always) private mutating func removeEmptiedContainers(after command: Command) {
        guard tree.deadlines.next == 0, command.operation != .expireNodes else { return }
        let reserve = reserveLevels
        enforceRetention(added: removeNodes(dueAt: 0, wallMilliseconds: command.wallMilliseconds))
        settleReserve(since: reserve, by: nil)
    }

    enum Execution {
        case outcome(Outcome)
        /// A write that has made the current revision.
        case nodeWrite(NodeWriteResult)
    }

    @inline(__always) private func stored(_ execution: Execution) -> StoredOutcome {
        switch execution {
        case .outcome(let outcome): StoredOutcome(outcome)
        case .nodeWrite(let done):
            StoredOutcome(
                revision: revision.rawValue, verdict: .applied(done.status),
                number: done.number.map { UInt64(bitPattern: $0) }, setting: nil, wasReplay: false)
        }
    }

    // A method that is not mutating gets a copy of the state, which its caller makes even if it never calls it. These two
    // keep that copy off the path of a command that succeeds.

    @inline(never) private mutating func refuse(_ command: Command, _ refused: RefusalError) -> Outcome {
        outcome(refused, of: command.operation)
    }

    @inline(never) private mutating func replay(_ stored: StoredOutcome, to command: Command) -> Outcome {
        replay(stored, of: command.operation)
    }

    @inline(__always) private mutating func execute(_ command: Command, isAnswered: Bool) -> Execution {
        if let requiredEpoch = command.requiredEpoch, requiredEpoch != epoch {
            return .outcome(refuse(command, RefusalError(.otherTerm)))
        }
        if let origin = command.origin {
            switch idempotency.origins.lookUp(origin) {
            case .refused(let refused): return .outcome(refuse(command, refused))
            case .known(let stored): return .outcome(replay(stored, to: command))
            case .fresh: break
            }
        }
        let added = tree.history.next
        let execution: Execution
        if isAccessEnabled, hasShares {
            execution = applyCharged(command, isAnswered: isAnswered)
        } else {
            execution = applyOnce(command, isAnswered: isAnswered)
        }
        if let origin = command.origin { idempotency.origins.store(stored(execution), for: origin, clock: clock) }
        enforceRetention(added: tree.history.next - added)
        return execution
    }

    /// Returns the outcome stored under a command's origin, if any. A member needs this when it installs a snapshot
    /// instead of applying the command's entry.
    package func storedOutcome(_ command: Command) -> Outcome? {
        guard let origin = command.origin, let stored = idempotency.origins.stored(for: origin) else { return nil }
        var outcome = replay(stored, of: command.operation)
        outcome.replayed = stored.wasReplay
        if enforcesACLs { hideValues(in: &outcome, of: command) }
        return outcome
    }

    @inline(never) private mutating func applyCharged(_ command: Command, isAnswered: Bool) -> Execution {
        charging(command) { $0.applyOnce(command, isAnswered: isAnswered) }
    }

    /// Applies a command, or replays its outcome if its idempotency token has been seen before.
    @inline(__always) private mutating func applyOnce(_ command: Command, isAnswered: Bool) -> Execution {
        // Rights come first, so that a replay is shown only to a caller who may still send the operation.
        if mayDeny(command.operation), let refused = accessRefusal(of: command) {
            return .outcome(refuse(command, refused))
        }
        if case .none = command.retry { return perform(command, isAnswered: isAnswered) }
        return applyDeduplicated(command)
    }

    @inline(never) private mutating func applyDeduplicated(_ command: Command) -> Execution {
        let account = retryAccount(for: command.operation)
        switch idempotency.lookUp(
            command.retry, of: command.operation, for: account, clock: clock, level: featureLevel, settings)
        {
        case .refused(let refused): return .outcome(refuse(command, refused))
        case .known(let stored): return .outcome(replay(stored, to: command))
        case .fresh(let place):
            let execution = perform(command, isAnswered: true)
            idempotency.store(stored(execution), at: place, clock: clock)
            return execution
        }
    }

    @inline(__always) private mutating func perform(_ command: Command, isAnswered: Bool) -> Execution {
        let change = change(.client, wallMilliseconds: command.wallMilliseconds)
        do throws(RefusalError) {
            guard command.formatFeatureLevel <= featureLevel else {
                throw RefusalError(.featureLevelTooLow, number: UInt64(featureLevel))
            }
            if guards.records.count > 0 || hasHeldKeys || !command.tokens.isEmpty { try checkTokens(command) }
            if enforcesACLs { try checkACLs(of: command) }
            guard case .put(let put) = command.operation else {
                return try perform(other: command, change, isAnswered: isAnswered)
            }
            let done = try tree.put(put, settings, change)
            revision = Revision(change.revision)
            return .nodeWrite(done)
        } catch {
            return .outcome(refuse(command, error))
        }
    }

    @inline(never) private mutating func perform(other command: Command, _ change: ChangeContext, isAnswered: Bool)
        throws(RefusalError) -> Execution
    {
        let done: NodeWriteResult
        switch command.operation {
        case .put: preconditionFailure("a put is performed by the caller")
        case .createSequential(let create): done = try tree.createSequential(create, settings, change)
        case .increment(let increment): done = try tree.increment(increment, settings, change)
        case .delete(let delete): done = try tree.delete(delete, settings, change)
        case .changeSettings(let values):
            try changeSettings(values)
            return .outcome(settingsChanged)
        case .capacity(let operation):
            try perform(operation)
            return .outcome(settingsChanged)
        case .sighting(let operation):
            perform(operation, wallMilliseconds: command.wallMilliseconds)
            return .outcome(settingsChanged)
        case .move(let operation):
            try perform(operation, wallMilliseconds: command.wallMilliseconds)
            return .outcome(settingsChanged)
        case .raiseFeatureLevel(let level):
            guard level >= featureLevel else {
                throw RefusalError(.invalidRequest, number: UInt64(featureLevel))
            }
            featureLevel = level
            if hasShares { tree.quotas.capDebts(at: clock) }
            return .outcome(settingsChanged)
        case .changeMembers(let change):
            return .outcome(membershipChanged(.memberChangeBegun, try membership.begin(change, at: featureLevel)))
        case .cancelMemberChange:
            return .outcome(membershipChanged(.memberChangeCancelled, try membership.cancel()))
        case .memberInfo(let update):
            try membership.updateInfo(update)
            return .outcome(membershipChanged(.memberInfoChanged, nil))
        case .lease(let lease): return .outcome(try perform(lease, of: command))
        case .lock(let lock): return .outcome(try perform(lock, wallMilliseconds: command.wallMilliseconds))
        case .pathGuard(let pathGuard):
            return .outcome(try perform(pathGuard, wallMilliseconds: command.wallMilliseconds))
        case .topic(let topic): return .outcome(try perform(topic, change))
        case .access(let change): return .outcome(try perform(change, wallMilliseconds: command.wallMilliseconds))
        case .transaction, .zooKeeper, .etcd, .consul, .undo:
            let outcome = try judgingNetEffect(of: command.operation) { state throws(RefusalError) in
                try state.perform(compound: command, isAnswered: isAnswered)
            }
            return .outcome(outcome)
        case .expireNodes:
            let count = removeNodes(dueAt: clock, wallMilliseconds: command.wallMilliseconds)
            return .outcome(outcome(.nodesExpired, number: count))
        case .service(let service): return .outcome(try perform(service, of: command))
        }
        revision = Revision(change.revision)
        return .nodeWrite(done)
    }

    private mutating func perform(compound command: Command, isAnswered: Bool) throws(RefusalError) -> Outcome {
        switch command.operation {
        case .transaction(let transaction): perform(transaction, of: command)
        case .undo(let undo): perform(undo, of: command)
        case .zooKeeper(let operation): try perform(operation, of: command)
        case .etcd(let operation):
            try perform(operation, wallMilliseconds: command.wallMilliseconds, isAnswered: isAnswered)
        case .consul(let operation): try perform(operation, of: command, isAnswered: isAnswered)
        default: preconditionFailure("a simple operation is performed by the caller")
        }
    }

    private var settingsChanged: Outcome {
        let result = OperationResult(status: .settingsChanged, key: .root, node: nil)
        return Outcome(revision: revision, verdict: .applied([result]))
    }

    /// Sets a parent's sequence counter, so that tests can exhaust it.
    /// - Returns: false if the parent has never had a child.
    package mutating func setSequentialCounter(of parent: Key, to number: UInt64) -> Bool {
        guard let directory = tree.directories.record(parent.bytes), directory.nodeExists else { return false }
        tree.setSequence(number, of: parent)
        return true
    }

    /// Trims the history and expires old idempotency records after a command.
    @inline(__always) mutating func enforceRetention(added: UInt64) {
        if tree.history.exceeds(
            bytes: settings[.historyBytesMax], revisions: settings[.historyRevisionsMax], at: revision)
        {
            trimHistory(added: added)
        }
        guard idempotency.keysCount > 0 || idempotency.clients.count > 0 else { return }
        idempotency.expire(clock: clock, settings, limit: StateLimits.expiriesPerCommandMax)
    }

    @inline(never) private mutating func trimHistory(added: UInt64) {
        // Keep the current entry's events, because watchers can read only between entries.
        tree.trimHistory(
            to: revision, keepingAfter: featureLevel >= 3 ? entryRevision : Revision(.max),
            bytesMax: historyBytesMax, revisionsMax: settings[.historyRevisionsMax],
            added: added)
    }
}
