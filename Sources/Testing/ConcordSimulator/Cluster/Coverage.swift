/// An event counted for coverage. Each must occur in at least 5 % of the seeds to count as tested.
package enum CountedEvent: String, CaseIterable, Sendable {
    case electionsAfterTheFirst = "elections after the first"
    case lostMessages = "lost messages"
    case doubledMessages = "duplicated messages"
    case overtakenMessages = "messages that came late"
    case partialPartitions = "partial partitions"
    case isolations
    case slowLinks = "slow links"
    case closedConnections = "closed connections"
    case diskErrors = "disk errors"
    case fullDisks = "full disks"
    case slowDisks = "slow disks"
    case hungDisks = "hung disks"
    case rottenBits = "bit rot"
    case kills
    case powerCuts = "power cuts"
    case powerCutsOfAll = "power cuts of all"
    case crashesInDiskOperations = "crashes in a disk operation"
    case lostSectors = "lost sectors"
    case tornSectors = "torn sectors"
    case reorderedSectors = "reordered sectors"
    case plannedStops = "planned stops"
    case transfers = "transfers of leadership"
    case wipes
    case changedMemory = "memory corruption"
    case drifts = "drifting clocks"
    case wildDrifts = "wildly drifting clocks"
    case clockJumps = "clock jumps"
    case pauses
    case crashesOfLeaders = "crashes of a leader"
    case replays
    case unknownOutcomes = "unknown outcomes"
    case truncatedEntries = "truncated entries"
    case writtenSnapshots = "snapshots written"
    case restoredSnapshots = "snapshots restored at a start"
    case installedSnapshots = "snapshots installed from a leader"
    case upgrades = "members started with other builds"
    case backups = "backups handed out"
    case memberChanges = "changes of membership asked for"
    case changedByFollowers = "writes forwarded by a follower"
    case jobs = "entries and reads handled by jobs"
}

/// Rare situations that at least one seed must reach, like the "sometimes" assertions of FoundationDB and Antithesis.
package enum Sometimes: String, CaseIterable, Sendable {
    case crashWhileOpening = "a crash while a directory was opened"
    case formationWithCrash = "a crash before the cluster was formed"
    case unfinishedGroupCut = "an unfinished last group was cut off"
    case corruptGroupTruncated = "a possibly corrupted last group was cut off"
    case recordedEndLost = "a log did not reach its recorded end"
    case damageCut = "a log was cut off at damage"
    case startWithLogLoss = "a member started with possible log loss"
    case logLossResolved = "a member got back what its disk had lost"
    case voteSlotRepaired = "a vote slot was repaired"
    case damageRefused = "a damaged directory was refused"
    case wipedMemberRefused = "a wiped member was rejected by the cluster"
    case leaderOutsideQuorum = "a leader was outside the healed quorum"
    case termTwenty = "term 20"
    case segmentsFour = "a fourth log segment"
    case sevenMembers = "seven members"
    case oneMember = "one member"
    case allClassesEight = "eight classes of faults in one run"
    case noFault = "a run without faults"
    case pausedLeader = "a paused leader"
    case fullDiskOfLeader = "a full disk of a leader"
    case uncommittedTailLost = "an uncommitted entry was replaced"
    case leadershipMoved = "a requested leadership transfer succeeded"
    case transferGivenUp = "a transfer of leadership was given up"
    case crashInJoint = "a member crashed in a joint configuration"
    case memberReplaced = "a member was added and another one removed in one change"
    case leaderRemoved = "a leader removed itself"
    case changeCancelled = "a change of membership with learners was cancelled"
    case newMemberLeads = "a member that had joined led"
    case configurationTruncated = "an uncommitted configuration was truncated"
    case formerMemberNotified = "a former member learned of its removal"
    case hungLeaderSteppedDown = "a leader stepped down because its disk hung"
    case logReadBack = "evicted entries were read back from disk"
    case levelRaised = "the feature level rose in the middle of a run"
    case memberMoved = "a member was started at another address"
    case oldBuildRefused = "a build below the cluster's feature level was refused"
    case snapshotWithoutSpace = "a snapshot ran out of disk space"
    case segmentWithoutSpace = "a member kept running without space for the next segment"
    case followerReserveUsedUp = "a disk stayed full until a follower's log had no room left"
    case leaderReserveUsedUp = "disks stayed full until a leader's log had no room left"
    case fullLeaderTransfers = "a leader with a full disk began a leadership transfer"
    case noQuorumWithSpace = "a write was refused because no quorum had disk space"
    case overloadedMember = "a member refused a request because too many were pending"
    case wrongStateOfLeader = "a leader's state was corrupted"
    case outvoted = "a member was outvoted by the others' hashes"
    case stateReplaced = "a diverged state was replaced"
    case divergenceRemembered = "a member found its divergence mark at startup"
    case restoredFromDirectory = "a cluster was restored from a stopped member's directory"
    case restoredBesideSurvivor = "a restored cluster was completed while an old member ran"
    case restoredMemberReplaced = "a wiped member of a restored cluster was removed"
    case clustersMet = "members of two clusters refused each other"
    case joinerDialledByOtherCluster = "a joining member was dialled by another cluster"
    case joinOfOtherClusterRefused = "a member of one cluster refused to join another"
    case pinnedStartRefused = "a pinned member refused its directory"
    case snapshotDuringJob = "a snapshot replaced the state while a job applied an entry"
    case stopEnded = "a member that stopped as planned exited by itself"
    case roomLogged = "the leader logged the room of the members' machines"
    case tenMinutes = "ten minutes of cluster clock"
    case leaderOverruled = "a voter reached a target that the leader could not"
    case probeStalled = "a member was paused for the whole timeout of a probe"
    case lateResultIgnored = "a change of status reached a check that was defined anew"
    case riseDamped = "a flapping check needed more rounds to recover"
    case unlistedWithinBound = "a stable leader unlisted a dead instance within the bound"
    case panic = "panic listed an unreachable instance"
    case failingInPanic = "a failing instance stayed unlisted during a panic"
    case checkExpired = "a reported check reached its TTL"
    case instanceRemoved = "an instance was removed after failing for remove_after"
    case instanceGone = "the leader confirmed that an unreachable instance is gone"
    case renewalDuringJob = "a leader renewed a lease while a job applied an entry"
    case leaseExpired = "a lease ended because nobody renewed it"
    case leasesExpiredTogether = "several leases ended in one entry"
    case lockPassedOn = "a lock passed on to the next in its queue"
    case staleTokenRefused = "an old fencing token was refused"
    case watcherCutOff = "a watcher fell behind the retained history"

    case transactionRolledBack = "a transaction was refused after its first step"
    case transactionReadsRefused = "a transaction wrote, and was then refused for the size of its reads"
    case transactionReplayed = "a retried transaction was answered by a replay"
    case messageExpired = "a message reached its topic's maximum age"
    case subscriberCutOff = "a subscriber fell behind the retained messages"
    case tokenExpired = "a token or its previous secret expired"
    case tokenRevoked = "a token was revoked"
    case deniedInApply = "a write lost its right between admission and apply"
    case watchLostItsRight = "a running watch lost its right"

    case bytesOverQuota = "a write was refused for the bytes that its prefix holds"
    case writesOverQuota = "a write was refused for the bytes that were written under its prefix"
    case revisionRaised = "an import raised the revision"

    case etcdReadInJob = "the worker thread answered a read of an etcd client"
    case etcdWatchCompacted = "an etcd watch was compacted"
    case etcdLeaseExpired = "an etcd lease expired"
    case etcdRangeStreamed = "an etcd range was streamed in several parts"
    case etcdClaimReplaced = "an etcd waiter's key was deleted and created again while it waited"
    case etcdFormerLeaderRefused = "a former leader of an etcd election could not proclaim"
    case etcdLockPassedOn = "an etcd lock was granted to an older claim"

    case consulQueryWoken = "a blocked Consul query was woken by a change"
    case consulQueryTimedOut = "a blocked Consul query timed out"
    case consulIndexGuessed = "the last change of a Consul subject had left the history"
    case consulSessionExpired = "a Consul session expired with a key"
    case consulLockDelayed = "a Consul lock was refused for its lock delay"
    case consulTransactionFailed = "several steps of a Consul transaction failed"

    case outputBackedUp = "a narrow socket left more output behind than a stream may add to"
    case clientLeftWithinAnswer = "a client left in the middle of an answer"
    case memberDiedWithinAnswer = "a member was killed in the middle of an answer"

    case leaderKilledInBadWorld = "a leader was killed while links or disks were slow"
    case snapshotInBadWorld = "a snapshot was sent while links or disks were slow"
    case rollbackNoticed = "a member noticed that its directory was rolled back"
    case leaderLimped = "a follower asked a limping leader to hand over"
    case entriesWithheld = "a follower got heartbeats but no entries"
    case directoryRemoved = "the directory of a running member was removed"
    case libraryReplayed = "the library repeated a write that had taken effect"
    case libraryOutcomeUnknown = "the library gave a write up without knowing its outcome"
    case libraryHolderOverlapped = "a holder began while one that had lost its lease still ran"
    case libraryItemRetaken = "an item of a work queue was handed out again"
    case libraryRunRetried = "a scheduled run was started again after one without a success"
    case libraryOccurrenceRan = "a program ran an occurrence of a calendar"
    case libraryBodyCancelled = "the library cancelled a holder's body"
    case libraryListingBrokeOff = "a listing of the library failed after its first page"
    case libraryFlooded = "the library got an answer that exceeds a connection's output buffer"
    case libraryWatchRestarted = "the library's watch started again from the whole state"

    case greedyWroteInBulk = "a greedy token's large write succeeded beside a bystander"
    case greedyOverloaded = "a greedy token was refused as overload"
    case greedyFilledState = "a greedy token filled the state or its quota"

    case observerAdded = "a member joined as an observer"
    case observerPromoted = "an observer became a voter"
    case voterDemoted = "a voter became an observer"
    case observerServed = "an observer answered a write"
    case leadMovedUnderFaults = "a leader handed over by priority while faults lasted"
    case leadWithheld = "a leader passed over a preferred member that had failed"
}

/// Coverage counters for one run or for many.
package struct Coverage: Equatable, Sendable {
    package private(set) var occurrences = Array(repeating: 0, count: CountedEvent.allCases.count)
    package private(set) var marks = Array(repeating: 0, count: Sometimes.allCases.count)
    /// The number of runs added.
    package private(set) var runs = 0
    /// Only the coverage of a single run has these.
    package private(set) var rareCases: Set<RareCase> = []

    package init() {}

    mutating func count(_ occurrence: CountedEvent, _ number: Int = 1) {
        guard let position = Coverage.position(of: occurrence) else { return }
        occurrences[position] += number
    }

    mutating func reached(_ mark: Sometimes) {
        guard let position = Sometimes.allCases.firstIndex(of: mark) else { return }
        marks[position] += 1
    }

    mutating func met(_ rareCase: RareCase) { rareCases.insert(rareCase) }

    package subscript(occurrence: CountedEvent) -> Int {
        Coverage.position(of: occurrence).map { occurrences[$0] } ?? 0
    }

    package subscript(mark: Sometimes) -> Int {
        Sometimes.allCases.firstIndex(of: mark).map { marks[$0] } ?? 0
    }

    private static func position(of occurrence: CountedEvent) -> Int? {
        positions[occurrence]
    }

    private static let positions = Dictionary(
        uniqueKeysWithValues: CountedEvent.allCases.enumerated().map { ($1, $0) })

    /// Adds a run. Each counter grows by one if the run had that event at least once.
    package mutating func add(run: Coverage) {
        runs += 1
        for position in occurrences.indices where run.occurrences[position] > 0 { occurrences[position] += 1 }
        for position in marks.indices where run.marks[position] > 0 { marks[position] += 1 }
    }

    package mutating func merge(_ other: Coverage) {
        runs += other.runs
        for position in occurrences.indices { occurrences[position] += other.occurrences[position] }
        for position in marks.indices { marks[position] += other.marks[position] }
    }

    /// Descriptions of the events that occurred in too few runs.
    package var gaps: [String] {
        let rare = CountedEvent.allCases.filter { self[$0] * 20 < runs }.map {
            "\($0.rawValue): in \(self[$0]) of \(runs) seeds, but 5 % are required"
        }
        return rare + gaps(among: SeedKind.tree.situations)
    }

    func gaps(among required: [Sometimes]) -> [String] {
        required.filter { self[$0] == 0 }.map { "never: \($0.rawValue)" }
    }
}
