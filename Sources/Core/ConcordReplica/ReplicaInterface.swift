package import ConcordModel
package import ConcordRaft
package import ConcordStorage

// A replica's inputs and effects. They are plain values, so the server's event loop and the simulator drive the same
// code. Times are in milliseconds on a single monotonic clock.

/// Identifies a client request. Unique within one boot of the member.
package struct RequestID: Hashable, Sendable {
    package let rawValue: UInt64

    package init(_ rawValue: UInt64) {
        self.rawValue = rawValue
    }
}

package enum ReadConsistency: Equatable, Sendable {
    case linearizable
    /// Reads this member's applied state, which may be stale.
    case local
}

package struct ReplicaRequest: Sendable {
    package enum Body: Sendable {
        /// A write, with the fencing tokens it presents.
        case write(Operation, IdempotencyToken, tokens: [LockToken] = [])
        indirect case keepAlive(KeepAlive)
        /// A read that is answered once the state has reached revision `minimum`.
        case read(Query, ReadConsistency, minimum: Revision)
        /// A read that waits up to `waitMilliseconds` for its subject to change after revision `after`. If `after` is
        /// `nil`, it waits for the next change.
        indirect case poll(Query, WatchSubject, after: Revision?, minimum: Revision, waitMilliseconds: UInt64)
        /// Starts one or more watches that share a read barrier.
        case watch([WatchRequest])
        /// A linearizable read of the member list and each member's replication progress.
        case cluster
        /// A copy of the whole state at revision `minimum` or later.
        case backup(ReadConsistency, minimum: Revision)
        /// Transfers leadership to a member given by id (32 hex digits) or name; `nil` lets the leader choose.
        indirect case transferLeadership(to: String?)
    }

    package var id: RequestID
    package var timeoutMilliseconds: UInt64
    package var body: Body
    package var principal: Principal

    package init(id: RequestID, timeoutMilliseconds: UInt64, body: Body, principal: Principal = .anonymous) {
        self.id = id
        self.timeoutMilliseconds = timeoutMilliseconds
        self.body = body
        self.principal = principal
    }
}

extension ReplicaRequest.Body {
    /// Whether the request may hold its connection for a long time while idle.
    package var waitsForChange: Bool {
        switch self {
        case .watch, .poll: true
        case .write(.lock(.acquire(let claim)), _, _): claim.waitMilliseconds > 0
        case .write, .keepAlive, .read, .cluster, .backup, .transferLeadership: false
        }
    }
}

/// Why a request got no outcome.
package enum RequestFailure: Equatable, Sendable {
    /// The request timed out and had no effect (408).
    case timeout
    /// The request timed out, but the write may still take effect (504).
    case outcomeUnknown
    /// There is no leader. The request had no effect and can be retried after the delay (503 `no_leader`).
    case noLeader(retryAfterMilliseconds: UInt64)
    /// Too many requests are pending. The request had no effect (429).
    case overloaded
    /// No quorum has free disk space. The request had no effect (507).
    case noSpace
    /// This member has not formed or joined a cluster yet (503 `recovering`).
    case recovering
    /// Leadership was not transferred.
    case transferRefused(TransferRefusal)
    /// This member's state has diverged and is being replaced. The request had no effect (503 `recovering`).
    case diverged
    /// The members' states differ and none has a majority. The request had no effect (503 `read_only`).
    case readOnly
    /// The lock was not granted within the requested wait time (409 `lock_timeout`).
    case lockTimeout
    /// The caller may not do this (401 or 403). Only a lock wait can have had an effect: its claim remains.
    indirect case denied(AccessDenial)
}

package struct ReplicaReply: Sendable {
    package enum Result: Sendable {
        case outcome(Outcome)
        case answer(QueryResult)
        indirect case cluster(ClusterView)
        indirect case backup(BackupSource)
        /// One starting point per watch, in request order.
        case watch([WatchStart])
        /// One result per lease, in request order.
        case leases([LeaseRenewal])
        /// The leader after a requested transfer.
        indirect case leader(LeaderView)
        case failed(RequestFailure)
    }

    package var id: RequestID
    package var result: Result
    /// The state's revision when the request was answered.
    package var revision: Revision
    package var epoch: Epoch
    /// Whether a denied lock request was granted all the same, because its caller lost the right while it waited.
    package var withholdsGrant = false

    package init(id: RequestID, result: Result, revision: Revision, epoch: Epoch) {
        self.id = id
        self.result = result
        self.revision = revision
        self.epoch = epoch
    }
}

/// The identity a peer presented in the handshake.
package struct PeerIdentity: Equatable, Sendable {
    package var id: MemberID
    package var name: String
    package var boot: UInt64
    package var peerAddress: String
    package var clientURL: String
    package var featureLevel: UInt16
    /// The build version, for display only.
    package var build: String
    /// `nil` until the peer has formed or joined a cluster.
    package var clusterID: ClusterID?

    package init(
        id: MemberID, name: String, boot: UInt64, peerAddress: String, clientURL: String, featureLevel: UInt16,
        build: String, clusterID: ClusterID?
    ) {
        self.id = id
        self.name = name
        self.boot = boot
        self.peerAddress = peerAddress
        self.clientURL = clientURL
        self.featureLevel = featureLevel
        self.build = build
        self.clusterID = clusterID
    }
}

package enum ReplicaInput: Sendable {
    /// Advances time. All deadlines use the monotonic `now`; the wall clock is only for display.
    case tick(now: UInt64, wallMilliseconds: UInt64)
    /// All input from the last socket poll has been delivered. Lease expiry waits for this, so that a keep-alive that
    /// arrived before the deadline is always seen first.
    case pollCompleted
    /// The time after the turn's last read. A process can stall after the tick, and then read a request that was sent
    /// during the stall. Its sender counts from then, so a leader must not count from the tick.
    case inputEnded(now: UInt64)
    indirect case request(ReplicaRequest)
    /// The client disconnected and no longer needs a reply. A write may still take effect.
    case abandon(RequestID)
    /// A handshake with a peer succeeded, in either direction.
    indirect case peerConnected(PeerIdentity)
    indirect case peerMessage(from: MemberID, PeerMessage)
    /// The peer's inbound connection closed, and a redial was refused or found that the peer had restarted.
    case peerLost(MemberID)
    /// A member of a cluster from which this one has taken over has named these peer addresses.
    case ancestorsMet([String])
    /// Bytes have arrived from the peer that complete no message yet.
    case peerSending(MemberID)
    /// All lanes that now wait for their links. It follows each change, before the next turn ends.
    case peerBacklogs([PeerBacklog])
    /// Every log write up to this one is durable.
    case logDurable(WriteSequence)
    /// The answer to one of `ReplicaEffects.logReads`.
    case logRead(from: LogIndex, [Entry])
    /// One of `ReplicaEffects.logReads` has failed.
    case logUnreadable(from: LogIndex)
    /// The member record from the latest `ReplicaEffects.memberRecord` is durable.
    case memberRecordDurable
    /// Restricts this member to joining the given cluster.
    case joins(ClusterID)
    /// The result of a snapshot job.
    indirect case snapshot(SnapshotResult)
    /// The result of one of `ReplicaEffects.jobs`.
    indirect case jobFinished(ReplicaJobResult)
    /// The result of one of `ReplicaEffects.probes`.
    indirect case probed(ProbeID, ProbeResult)
    /// Reports whether the disk is too full for the next log segment.
    case diskSpace(isFull: Bool)
    /// What the owner has measured of the machine. It comes about once a second, if at all.
    indirect case measured(Vitals)
    /// The faults that the owner has found. They come about once a second, if at all.
    indirect case examined(HealthReport)
    /// The data directory has been removed, so no write is durable any more.
    case directoryLost
    /// Gives up leadership immediately, without choosing a successor.
    case resign
    /// Answers all long polls and lock waits before shutdown, so that their clients can retry elsewhere.
    case endWaits
    /// Fails all pending requests, because a shutdown can wait no longer.
    case endRequests
    /// Sent on SIGTERM. Transfers leadership, or resigns if that fails. Requests are still served.
    case stepDown
    /// The same, after which this member starts no election.
    case leaveOffice
}

/// An event to log for the operator.
package enum Notice: Equatable, Sendable {
    case formed(ClusterID)
    case raftStatus(RaftStatus)
    /// A leadership transfer failed and this member is still the leader.
    case transferAbandoned(AbandonedTransfer)
    /// This member has asked its leader, which keeps stalling, to hand over.
    case leaderLimps(MemberID)
    /// This leader hands over to a member with a higher priority, or first waits so long because that one has failed.
    indirect case prefers(MemberID, inMilliseconds: UInt64)
    /// This member stepped down because a disk operation has been pending for the given time.
    case diskHangs(milliseconds: UInt64)
    /// This member stepped down because it had a quorum only with these followers, whose disks hang.
    case followerDisksHang([MemberID])
    /// This follower is behind, and has stored no entry and no part of a snapshot for the given time.
    indirect case memberStalled(MemberProgress, milliseconds: UInt64)
    /// The disk was too full to write or receive a snapshot. It is retried after the given delay.
    case snapshotPostponed(milliseconds: UInt64)
    /// A listed peer was started with different member names or addresses, so the cluster cannot form.
    case listDiffers(peer: MemberID)
    /// A snapshot has replaced this member's state.
    case snapshotInstalled(LogIndex)
    /// A fully received snapshot failed validation.
    case snapshotRefused(SnapshotIdentity)
    /// A local snapshot file is corrupt. A new snapshot will be taken.
    case snapshotUnusable(SnapshotIdentity)
    /// This member has recovered all the log entries it had lost.
    case logLossResolved
    /// This member lost entries that may have been committed, and no other member has them.
    case logLossUnrecoverable
    /// This member's state has diverged. It serves no requests until it installs a snapshot at this index or later.
    case stateDiverged(LogIndex, DivergenceCause)
    /// The voters' states differ at this index and none has a majority, so writes are rejected.
    case statesDivided(LogIndex)
    /// A majority agrees on the state again as of this index.
    case statesAgreeAgain(LogIndex)
}

/// Why a member must halt.
package enum HaltReason: Equatable, Sendable {
    /// This member's id is not in a formed peer's initial configuration. Either its volume was wiped, or it never
    /// belonged to that cluster, in which case no founder has its name.
    indirect case notAMember(peer: PeerIdentity, hasFoundersName: Bool)
    /// The cluster is at a feature level that this build does not support.
    case buildTooOld(featureLevel: UInt16)
    /// A committed entry that this build cannot read.
    case unreadableEntry(LogIndex)
    /// The disk cannot deliver an entry that this member has yet to apply.
    case unreadableLog(LogIndex)
    /// This member was removed from the cluster at or before this index.
    case removed(LogIndex)
    /// The in-memory state is corrupt and there is no other voter to copy from. A restart rebuilds it from disk.
    case corruptState
    /// The data directory is older than one that this member had before.
    indirect case rolledBack(RollbackEvidence)
    /// This observer's memory limit does not hold the cluster's data.
    case observerTooSmall(neededBytes: UInt64)
}

/// The actions the caller must carry out at the end of a turn.
package struct ReplicaEffects: Sendable {
    /// Writes for the storage thread to perform in order.
    package var logWrites: [LogWrite] = []
    /// The indices from which to read entries back from disk.
    package var logReads: [LogIndex] = []
    /// A record to persist and then acknowledge with `memberRecordDurable`.
    package var memberRecord: MemberRecord? {
        get { memberRecords.first }
        set { memberRecords = newValue.map { [$0] } ?? [] }
    }
    /// The record is large and rare, so it is kept out of line.
    package private(set) var memberRecords: [MemberRecord] = []
    /// Jobs for the snapshot worker to perform in order.
    package var snapshotJobs: [SnapshotJob] = []
    /// Work for other threads, in any order. Each result must come back as `jobFinished`.
    package var jobs: [ReplicaJob] = []
    /// Probes of health checks to start. Each must come back as exactly one `probed`.
    package var probes: [(id: ProbeID, probe: Probe)] = []
    /// The log up to this index is no longer needed and may be deleted.
    package var releasedLog: LogIndex?
    package var messages: [(to: MemberID, message: PeerMessage)] = []
    package var replies: [ReplicaReply] = []
    package var notices: [Notice] = []
    package var halt: HaltReason?
    /// The peer addresses to stay connected to; `nil` if unchanged.
    package var targets: [String]?
    /// This turn's changes; `nil` if there were none or change tracking is off.
    package var changes: ChangedSubjects?
    /// `Replica.nextDeadline` at the end of the turn.
    package var nextDeadline = UInt64.max

    package init() {}

    /// Keeps the storage of the lists that most turns use, unless a burst has made it large.
    package mutating func removeAll() {
        while !logWrites.isEmpty { logWrites.removeLast() }
        while !messages.isEmpty { messages.removeLast() }
        let hasMore =
            !logReads.isEmpty || !memberRecords.isEmpty || !snapshotJobs.isEmpty || !jobs.isEmpty || !probes.isEmpty
            || releasedLog != nil || !notices.isEmpty || halt.isSet || targets.isSet || changes.isSet
            || !replies.isEmpty
        if hasMore || max(messages.capacity, replies.capacity) > ReplicaLimits.keptEffectsMax {
            self = ReplicaEffects()
        }
    }
}

extension Optional {
    /// Unlike `!= nil`, this neither copies nor compares the value.
    @inline(__always) var isSet: Bool { if case .some = self { true } else { false } }
}
