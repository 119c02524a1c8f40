import ConcordRaft
import ConcordStorage

/// The contents that `StorageTrial` expects a data directory to have.
struct ExpectedDirectory: Equatable {
    var hardState = HardState(term: .zero, votedFor: nil)
    var log = ExpectedLog()
    /// Sorted newest first.
    var snapshots: [ExpectedSnapshot] = []

    /// The contents after recovery. The log is reset to the newest snapshot unless it contains that snapshot's last
    /// entry, and the term is raised to the snapshot's term.
    var opened: ExpectedDirectory {
        guard let snapshot = snapshots.first?.position else { return self }
        var result = self
        if hardState.term < snapshot.term {
            result.hardState = HardState(term: snapshot.term, votedFor: nil, possibleLogLoss: hardState.possibleLogLoss)
        }
        if log.position(at: snapshot.index) != snapshot { result.log = ExpectedLog(base: snapshot) }
        return result
    }

    /// Whether the recovered directory has these contents. Entries covered by a snapshot may be missing.
    func matches(_ found: DataDirectory<SimulatedDisk>, on disk: SimulatedDisk) -> Bool {
        let released = found.recovered.released
        guard found.recovered.hardState == hardState, log.position(at: released.index) == released,
            Array(log.entries.dropFirst(Int(released.index.rawValue - log.base.index.rawValue)))
                == found.recovered.entries,
            released.index <= snapshots.first?.position.index ?? .zero
        else { return false }
        return found.snapshot == snapshots.first?.stored && found.snapshots.kept == snapshots.map(\.stored)
            && snapshots.allSatisfy { disk.contents(of: $0.file) == $0.bytes }
    }

    /// Returns, in order, the states that a crash during `writes` may leave. Each group is written atomically.
    func stages(writing writes: [LogWrite]) -> [ExpectedDirectory] {
        var end = self
        var first = log.lastIndex.next
        for write in writes {
            if let hardState = write.hardState { end.hardState = hardState }
            if let base = write.base {
                end.log = ExpectedLog(base: base)
                first = base.index.next
            }
            guard let index = write.entries.first?.index else { continue }
            first = min(first, index)
            end.log.entries.removeLast(Int(end.log.lastIndex.next.rawValue - index.rawValue))
            end.log.entries += write.entries
        }
        var stages = [self]
        func add(_ change: (inout ExpectedDirectory) -> Void) {
            var next = stages[stages.count - 1]
            change(&next)
            if next != stages[stages.count - 1] { stages.append(next) }
        }
        add { $0.hardState = end.hardState }
        if end.log.base != log.base { add { $0.log = ExpectedLog(base: end.log.base) } }
        // Any prefix of the final entries may be durable.
        var index = first
        while index <= end.log.lastIndex {
            let count = Int(index.rawValue - end.log.base.index.rawValue)
            add { $0.log.entries = Array(end.log.entries.prefix(count)) }
            index = index.next
        }
        return stages
    }

    /// Returns the states that a crash during pruning may leave. Snapshots are removed oldest first.
    func stages(pruning pinned: Set<SnapshotIdentity>) -> [ExpectedDirectory] {
        var stages = [self]
        for snapshot in snapshots.dropFirst(StorageLimits.snapshotsKept).reversed() {
            guard !pinned.contains(snapshot.stored.identity), var next = stages.last else { continue }
            next.snapshots.removeAll { $0 == snapshot }
            stages.append(next)
        }
        return stages
    }

    var brief: String {
        let terms = log.entries.suffix(4).map { "\($0.term.rawValue)" }.joined(separator: " ")
        let snapshots = snapshots.map { "\($0.position.index.rawValue)" }.joined(separator: " ")
        let possibleLogLoss = hardState.possibleLogLoss.map { ", possible loss \($0)" } ?? ""
        return
            "term \(hardState.term.rawValue)\(possibleLogLoss), base \(log.base.index.rawValue), \(log.entries.count) entries "
            + "(\(terms)), snapshots [\(snapshots)]"
    }
}

/// The whole log after its last base record, including released entries.
struct ExpectedLog: Equatable {
    var base = LogPosition.start
    var entries: [Entry] = []

    var lastIndex: LogIndex { LogIndex(base.index.rawValue + UInt64(entries.count)) }

    func position(at index: LogIndex) -> LogPosition? {
        guard index != base.index else { return base }
        guard index > base.index, index <= lastIndex else { return nil }
        let entry = entries[Int(index.rawValue - base.index.rawValue) - 1]
        return LogPosition(index: entry.index, term: entry.term, clock: entry.clock)
    }

    /// Whether `found` is a prefix of this log's entries after `position`.
    func begins(with found: [Entry], behind position: LogPosition) -> Bool {
        guard self.position(at: position.index) == position else { return false }
        return entries.dropFirst(Int(position.index.rawValue - base.index.rawValue)).starts(with: found)
    }
}

struct ExpectedSnapshot: Equatable {
    var stored: StoredSnapshot
    var bytes: [UInt8]

    var position: LogPosition { stored.header.base.position }

    var file: String {
        "snapshot-" + ExpectedSnapshot.hexadecimal(position.index.rawValue) + "-"
            + ExpectedSnapshot.hexadecimal(position.term.rawValue)
    }

    private static func hexadecimal(_ number: UInt64) -> String {
        let digits = String(number, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }
}
