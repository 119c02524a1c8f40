package import ConcordRaft

/// A problem found while checking a data directory.
package struct DirectoryFinding: Equatable, Sendable {
    package enum Severity: Equatable, Sendable {
        /// A harmless problem, such as the remains of a crash. Startup repairs or ignores it.
        case remark
        /// Data that was once durable fails verification.
        case damage
    }

    package var severity: Severity
    package var file: String
    package var offset: Int
    package var what: String

    package init(_ severity: Severity, file: String, offset: Int, what: String) {
        self.severity = severity
        self.file = file
        self.offset = offset
        self.what = what
    }

    init(_ error: StorageError) {
        switch error {
        case .disk(let error), .full(let error):
            self.init(.damage, file: "", offset: 0, what: "a disk operation failed: \(error)")
        case .damaged(let file, let offset, let what): self.init(.damage, file: file, offset: offset, what: what)
        case .newerFormat(let file, let found, let known):
            self.init(
                .damage, file: file, offset: 0,
                what: "it has format \(found), and this version knows formats up to \(known)")
        case .unreadableRecord(let file, let offset):
            self.init(.damage, file: file, offset: offset, what: "this version cannot read an intact record")
        case .bothVoteSlotsBad:
            self.init(.damage, file: VoteFile.name, offset: 0, what: "neither slot can be verified")
        case .memberRecordMissing(let file):
            self.init(.damage, file: file, offset: 0, what: "it has content, and there is no member record")
        }
    }
}

/// A read-only inspection of a data directory that verifies every checksum.
///
/// Startup reads the same data but also repairs it: it truncates an unverifiable last group where that is safe,
/// rewrites a bad vote slot and removes temporary files. An inspection leaves all of that evidence in place.
package struct DirectoryInspection: Sendable {
    package private(set) var record: MemberRecord?
    package private(set) var hardState: HardState?
    /// The valid snapshots that belong to this cluster, newest first.
    package private(set) var snapshots: [StoredSnapshot] = []
    /// The position just before `entries`.
    package private(set) var released = LogPosition.start
    /// All entries in the log, including any that the newest snapshot also covers.
    package private(set) var entries: [Entry] = []
    /// The findings, in the order in which the files were read.
    package private(set) var findings: [DirectoryFinding] = []
    /// Whether the log could be read to its end.
    package private(set) var isLogReadable = false

    /// - Throws: if the directory cannot be listed. All other problems are reported as findings.
    package init<Storage: Disk>(_ disk: Storage) throws(StorageError) {
        var disk = disk
        let names = try onDisk { () throws(DiskError) in try disk.list() }
        inspectMember(disk, names)
        inspectVotes(&disk, names)
        inspectSnapshots(disk, names)
        inspectStateDivergedMark(&disk, names)
        inspectLog(&disk, names)
        for name in names where SegmentName.isLeftover(name) || SnapshotName.isLeftover(name) {
            remark(name, 0, "a temporary file left by a crash; startup removes it")
        }
    }

    package var isDamaged: Bool { findings.contains { $0.severity == .damage } }

    private mutating func remark(_ file: String, _ offset: Int, _ what: String) {
        findings.append(DirectoryFinding(.remark, file: file, offset: offset, what: what))
    }

    private mutating func inspectMember<Storage: Disk>(_ disk: Storage, _ names: [String]) {
        do throws(StorageError) {
            record = try MemberStore.open(disk)?.record
            guard record == nil else { return }
            findings.append(
                DirectoryFinding(
                    .damage, file: MemberRecord.fileName, offset: 0,
                    what: names.isEmpty
                        ? "the file is missing: no member has ever used this directory"
                        : "the file is missing: initialisation was interrupted, or the file was lost"))
        } catch {
            findings.append(DirectoryFinding(error))
        }
    }

    private mutating func inspectVotes<Storage: Disk>(_ disk: inout Storage, _ names: [String]) {
        guard names.contains(VoteFile.name) else {
            guard record != nil else { return }
            findings.append(
                DirectoryFinding(.damage, file: VoteFile.name, offset: 0, what: "the file is missing"))
            return
        }
        do throws(StorageError) {
            let (value, stale) = try VoteFile.inspect(on: &disk)
            hardState = value
            if let stale {
                remark(
                    VoteFile.name, stale * StorageLimits.blockBytes,
                    "slot \(stale) is stale or corrupt; startup rewrites it")
            }
        } catch {
            findings.append(DirectoryFinding(error))
        }
    }

    private mutating func inspectSnapshots<Storage: Disk>(_ disk: Storage, _ names: [String]) {
        for name in names {
            guard let position = SnapshotName.position(of: name) else { continue }
            do throws(StorageError) {
                let snapshot = try SnapshotPartReader<Storage>.verify(name, on: disk)
                guard snapshot.identity.index == position.index, snapshot.identity.term == position.term else {
                    throw .damaged(file: name, offset: 0, what: "its content does not match its name")
                }
                if let cluster = record?.clusterID, cluster != snapshot.header.cluster {
                    throw .damaged(
                        file: name, offset: SnapshotFormat.preambleBytes,
                        what: "it belongs to cluster \(snapshot.header.cluster)")
                }
                snapshots.append(snapshot)
            } catch {
                findings.append(DirectoryFinding(error))
            }
        }
        snapshots.sort { ($0.identity.index, $0.identity.term) > ($1.identity.index, $1.identity.term) }
    }

    private mutating func inspectStateDivergedMark<Storage: Disk>(_ disk: inout Storage, _ names: [String]) {
        guard names.contains(StateDivergedMark.fileName) else { return }
        do throws(StorageError) {
            let bytes = try onDisk { () throws(DiskError) in try StateDivergedMark.read(on: &disk) }
            let needed = try StateDivergedMark.index(of: bytes).map { " of entry \($0.rawValue) or a later one" } ?? ""
            throw .damaged(
                file: StateDivergedMark.fileName, offset: 0,
                what: "this member's state was found to be wrong; it needs another member's snapshot" + needed)
        } catch {
            findings.append(DirectoryFinding(error))
        }
    }

    private mutating func inspectLog<Storage: Disk>(_ disk: inout Storage, _ names: [String]) {
        let snapshot = snapshots.first?.header.base.position
        do throws(StorageError) {
            // A partly created directory has no log yet.
            if record == nil, !names.contains(where: { SegmentName.sequence(of: $0) != nil }) { return }
            let segments = try LogStore<Storage>.segments(of: names, mayBeReleased: snapshot != nil)
            let snapshotIndex = snapshot?.index ?? .zero
            let (scan, _) = try LogStore.scan(&disk, segments, snapshotIndex: snapshotIndex)
            for note in scan.notes {
                guard case .supersededDamage(let file, let offset, let what) = note else { continue }
                remark(file, offset, "\(what); a later record or a snapshot covers it, so nothing is lost")
            }
            let found = try ReconciledLog(scan, snapshot: snapshot)
            released = found.released
            entries = found.entries
            isLogReadable = true
            let recorded = try LogEndRecord.read(of: record?.id, among: names, on: &disk)
            report(LogLoss(scan, found, recorded: recorded, snapshotIndex: snapshotIndex), in: scan)
            reportPossibleLogLoss()
            if found.isSuperseded, let snapshot {
                remark(
                    SegmentName.of(scan.end.segment), scan.end.offset,
                    "the log does not reach entry \(snapshot.index.rawValue), where the newest snapshot ends; "
                        + "startup resets it to continue from there")
            }
        } catch {
            findings.append(DirectoryFinding(error))
        }
    }

    /// Reports a log loss recorded by an earlier startup, unless the member has since recovered.
    private mutating func reportPossibleLogLoss() {
        guard let possibleLogLoss = hardState?.possibleLogLoss,
            (entries.last?.term ?? released.term) < possibleLogLoss.term
        else { return }
        let claim = possibleLogLoss.claim.map { ", up to \($0.index.rawValue) of term \($0.term.rawValue)," } ?? ""
        remark(
            VoteFile.name, 0,
            "the member has lost log entries\(claim) and must recover them from other members")
    }

    /// Reports the unreadable part at the end of the log.
    /// - Parameter loss: `nil` if it includes no entries that a snapshot does not cover.
    private mutating func report(_ loss: LogLoss?, in scan: LogScan) {
        let isLost = loss != nil
        func finding(_ severity: DirectoryFinding.Severity, _ file: String, _ offset: Int, _ what: String) {
            findings.append(DirectoryFinding(severity, file: file, offset: offset, what: what))
        }
        let superseded = "a snapshot covers it, so nothing is lost"
        if let lost = scan.lost {
            let meaning =
                isLost
                ? "groups were written after it, and the entries from \(lost.firstIndex.rawValue) on are lost here"
                : superseded
            finding(isLost ? .damage : .remark, lost.file, lost.offset, "\(lost.what); \(meaning)")
        }
        if let end = loss?.missingEnd {
            return finding(.damage, end.file, end.offset, "\(end.lossDescription); it is lost here")
        }
        guard let (_, group, completeness) = scan.lastGroup else { return }
        if completeness == .unfinished {
            finding(
                .remark, group.file, group.offset,
                "the last group is incomplete (\(group.what)): it was never acknowledged, and startup truncates it"
            )
        } else {
            finding(
                isLost ? .damage : .remark, group.file, group.offset,
                "the last group cannot be verified: \(group.what); "
                    + (isLost ? "it may have been acknowledged\(group.claimed)" : superseded))
        }
    }
}

extension UnverifiableGroup {
    fileprivate var claimed: String {
        guard let claim else { return "" }
        return ", and its header lists entries \(claim.firstIndex.rawValue) to \(claim.lastIndex.rawValue)"
    }
}
