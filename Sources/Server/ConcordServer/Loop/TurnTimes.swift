internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordLinux
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordStorage

/// Tracks the duration of event loop turns. A long turn delays everything else, including heartbeats.
package struct TurnTimes {
    /// The longest turn so far, in nanoseconds.
    private(set) var longest: UInt64 = 0
    var stalls = StallLog()
    /// The CPU time of the loop's thread at the end of the last turn.
    private var threadNanoseconds: UInt64 = 0
    /// Set while a snapshot is being written.
    private var snapshotInProgress: SnapshotSpan?
    /// The snapshot that became durable in this turn. It is kept separately because the next may start in the same
    /// turn.
    private var written: (identity: SnapshotIdentity, span: SnapshotSpan)?

    /// A snapshot's start time and the longest turn since then, both in nanoseconds.
    struct SnapshotSpan {
        var beganAt: UInt64
        var longest: UInt64 = 0
    }

    package init() {}

    mutating func beginSnapshot(nanoseconds now: UInt64) { snapshotInProgress = SnapshotSpan(beganAt: now) }

    mutating func dropSnapshot() { snapshotInProgress = nil }

    mutating func endSnapshot(_ identity: SnapshotIdentity) {
        guard let span = snapshotInProgress.take() else { return }
        written = (identity, span)
    }

    /// Returns the CPU time since the last call. Waiting for events takes next to none.
    package mutating func takeWork(threadNanoseconds now: UInt64) -> UInt64 {
        defer { threadNanoseconds = now }
        // Under libfaketime, even this clock can go back.
        return now - min(now, threadNanoseconds)
    }

    mutating func add(turn nanoseconds: UInt64) {
        longest = max(longest, nanoseconds)
        snapshotInProgress?.longest.raise(to: nanoseconds)
        written?.span.longest.raise(to: nanoseconds)
    }

    /// Returns the snapshot that became durable in the turn just finished. That turn counts towards the snapshot
    /// because it includes compacting the log.
    mutating func takeWritten() -> (identity: SnapshotIdentity, span: SnapshotSpan)? { written.take() }
}

extension UInt64 {
    fileprivate mutating func raise(to other: UInt64) { self = Swift.max(self, other) }
}

extension ServerLoop {
    func add(_ job: SnapshotJob) {
        if case .write = job { turns.beginSnapshot(nanoseconds: SystemClock.monotonicNanoseconds()) }
        snapshots.add(job)
    }

    func recordSnapshotResult(_ result: SnapshotResult) {
        switch result {
        case .written(let snapshot): turns.endSnapshot(snapshot.identity)
        case .noSpaceToWrite, .unsound: turns.dropSnapshot()
        case .read, .gone, .verified, .unusable, .received, .installed, .refused, .unsupported, .noSpaceToReceive,
            .stateDivergence, .divergenceCleared:
            break
        }
    }

    /// Records a finished turn, and logs any snapshot completed in it. Times are in nanoseconds.
    func noteTurn(from start: UInt64, to end: UInt64) {
        turns.add(turn: end - start)
        metrics.turns.record(nanoseconds: end - start)
        let work = turns.takeWork(threadNanoseconds: SystemClock.threadTimeNanoseconds())
        metrics.turnWork.record(nanoseconds: work)
        metrics.longestTurnWorkNanoseconds.raise(to: work)
        gateway.endTurn(milliseconds: (end - start) / 1_000_000)
        guard let (identity, span) = turns.takeWritten() else { return }
        metrics.snapshotsWritten += 1
        log.info(
            "snapshot_written",
            [
                ("index", .number(identity.index.rawValue)), ("bytes", .number(identity.bytes)),
                ("milliseconds", .number((end - span.beganAt) / 1_000_000)),
                ("longest_turn_us", .number(span.longest / 1000)),
            ])
    }
}
