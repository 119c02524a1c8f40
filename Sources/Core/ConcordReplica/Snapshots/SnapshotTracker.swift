import ConcordRaft
import ConcordStorage

/// Tracks the local snapshots and when the next one is due.
struct SnapshotTracker: Sendable {
    /// The durable snapshots, newest first.
    private(set) var kept: [StoredSnapshot] = []
    private(set) var isCreating = false
    /// Whether a retained snapshot was found corrupt. A replacement is taken immediately, because the compacted part of
    /// the log now has too few copies on disk, or none.
    private(set) var needsReplacement = false
    /// Bytes of entries applied since the newest snapshot.
    private(set) var logBytes: UInt64 = 0
    /// The commands, or the nodes that they changed, since the newest snapshot was begun.
    private var changesCount: UInt64 = 0
    /// What the snapshot in progress covers, which is added back if it fails.
    private var taken: (bytes: UInt64, changes: UInt64) = (0, 0)
    /// The current backoff in milliseconds after running out of disk space.
    private var pause: UInt64 = 0
    private var notBefore: UInt64 = 0

    /// When the newest snapshot became available.
    private(set) var newestAt: UInt64
    /// Bytes of entries applied since the log was last compacted as far as the snapshots allow.
    private(set) var heldLogBytes: UInt64 = 0
    /// The applied index when the disk last failed to deliver an entry, until a snapshot covers it.
    private(set) var unreadableThrough: LogIndex?

    init(_ restored: RestoredSnapshot?, now: UInt64) {
        newestAt = now
        guard let restored else { return }
        kept = [restored.snapshot] + (restored.older.map { [$0] } ?? [])
    }

    var newest: StoredSnapshot? { kept.first }

    mutating func add(_ snapshot: StoredSnapshot, now: UInt64) {
        newestAt = now
        needsReplacement = false
        kept.removeAll { $0.identity.index == snapshot.identity.index }
        kept.append(snapshot)
        kept.sort { $0.identity.index > $1.identity.index }
        if kept.count > StorageLimits.snapshotsKept { kept.removeLast(kept.count - StorageLimits.snapshotsKept) }
    }

    mutating func applied(bytes: UInt64) {
        logBytes += bytes
        heldLogBytes += bytes
    }

    mutating func applied(changes: Int) { changesCount += UInt64(changes) }

    /// No log lies between the state and a snapshot that was just installed.
    mutating func stateReplaced() { (logBytes, changesCount) = (0, 0) }

    mutating func lost(_ identity: SnapshotIdentity) {
        guard kept.contains(where: { $0.identity == identity }) else { return }
        kept.removeAll { $0.identity == identity }
        needsReplacement = true
    }

    /// The index up to which the log can be compacted. It is that of the older snapshot, which is the fallback if the
    /// newest one is corrupt.
    var releasable: LogIndex? {
        kept.count < StorageLimits.snapshotsKept ? nil : kept.last?.identity.index
    }

    mutating func logReleased(upTo index: LogIndex) { if index == releasable { heldLogBytes = 0 } }

    mutating func logIsUnreadable(through index: LogIndex) { unreadableThrough = index }

    /// Returns, once, the index of a snapshot that takes the place of the unreadable entries.
    mutating func takeCoverOfUnreadable(applied: LogIndex) -> LogIndex? {
        guard let needed = unreadableThrough, let index = newest?.identity.index, index >= needed, index <= applied
        else { return nil }
        unreadableThrough = nil
        return index
    }

    /// Whether a snapshot or a part of the log is damaged, so that only a new snapshot gives enough copies.
    var needsRepair: Bool { needsReplacement || unreadableThrough != nil }

    func isDue(_ settings: SnapshotSettings, now: UInt64) -> Bool {
        !isCreating && now >= notBefore && isLogLong(settings)
    }

    /// Whether the log is larger than a snapshot, or would take a restart much longer to apply.
    private func isLogLong(_ settings: SnapshotSettings) -> Bool {
        guard logBytes >= settings.logBytes else { return false }
        let snapshotBytes = newest?.identity.bytes ?? 0
        let replayBytes = logBytes + changesCount * ReplicaLimits.replayBytesPerChange
        return logBytes >= snapshotBytes || replayBytes >= max(settings.replayBytes, snapshotBytes / 2)
    }

    mutating func begin() {
        precondition(!isCreating, "a member writes one snapshot at a time")
        isCreating = true
        (taken, logBytes, changesCount) = ((logBytes, changesCount), 0, 0)
    }

    mutating func made() {
        isCreating = false
        pause = 0
    }

    /// Abandons the snapshot in progress.
    mutating func dropped() { isCreating = false }

    /// Records that the snapshot in progress ran out of disk space.
    mutating func creationFailed() {
        guard isCreating else { return }
        isCreating = false
        logBytes += taken.bytes
        changesCount += taken.changes
    }

    /// Backs off after writing or receiving a snapshot ran out of disk space. Other work in progress continues.
    /// - Returns: the retry delay in milliseconds.
    mutating func postpone(now: UInt64) -> UInt64 {
        pause = min(max(2 * pause, ReplicaLimits.snapshotRetryMilliseconds), ReplicaLimits.snapshotRetryMillisecondsMax)
        notBefore = now + pause
        return pause
    }

    /// Allows the next attempt at once. The backoff keeps its length, in case there is room only for the log.
    mutating func spaceFreed() { notBefore = 0 }

    /// Returns whether the out-of-space backoff is still in effect.
    func isPostponed(now: UInt64) -> Bool { now < notBefore }

    func nextDeadline(after now: UInt64) -> UInt64 { isPostponed(now: now) ? notBefore : .max }
}
