import ConcordBackup
import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordSimulator
import ConcordState
import ConcordStorage
import Testing

/// Tests that a directory check verifies all data and modifies nothing.
@Suite struct DirectoryCheckTests {
    private static let initial = Configuration(members: [oldMembers[0]])

    private static func entry(_ index: UInt64, _ commands: [Command]) -> Entry {
        var batch = CommandBatch()
        for command in commands { batch.append(command) }
        return Entry(
            index: LogIndex(index), term: Term(2), clock: index * 10, kind: .commands, payload: batch.payload())
    }

    private static func value(_ index: UInt64) -> Entry {
        entry(index, [put("/k\(index % 3)", "value \(index)")])
    }

    /// Returns a directory with a vote, a snapshot at entry 6 and a log up to entry 9.
    /// - Parameter last: the entry to write at index 9.
    /// - Parameter possibleLogLoss: a log loss to record together with that entry.
    private static func directory(
        last: Entry = value(9), possibleLogLoss: PossibleLogLoss? = nil
    ) throws -> (disk: SimulatedDisk, state: StateMachine) {
        let disk = SimulatedDisk(seed: 1)
        var opened = try DataDirectory.open(disk, newMember: MemberID(0xA1), name: "north", segmentBytes: smallSegment)
        var record = opened.member.record
        (record.clusterID, record.initialConfiguration) = (oldCluster, initial)
        try opened.member.write(record)
        var state = StateMachine()
        state.configure(initial.members.map(\.applied))
        func append(_ entry: Entry, _ hardState: HardState? = nil) throws {
            try opened.log.write([LogWrite(sequence: .zero, hardState: hardState, entries: [entry])])
            state.beginEntry(epoch: Epoch(2), clock: entry.clock)
            for command in try CommandBatch.decode(entry.payload) { _ = state.apply(command) }
        }
        try append(value(1), HardState(term: Term(2), votedFor: MemberID(0xA1)))
        for index: UInt64 in 2...6 { try append(value(index)) }
        let position = LogPosition(index: LogIndex(6), term: Term(2), clock: 60)
        let header = SnapshotHeader(
            cluster: oldCluster, base: SnapshotMetadata(position: position, configuration: initial))
        var writer = try SnapshotWriter(header, on: disk)
        var image = StateImageWriter(state)
        while let piece = image.next(bytes: 100) { try writer.append(piece) }
        _ = try writer.finish()
        for index: UInt64 in 7...8 { try append(value(index)) }
        try append(
            last, possibleLogLoss.map { HardState(term: $0.term, votedFor: MemberID(0xA1), possibleLogLoss: $0) })
        return (disk, state)
    }

    @Test func `an intact directory passes and reports the state at its snapshot and at its last entry`() throws {
        let (disk, state) = try DirectoryCheckTests.directory()
        let before = disk.durableSnapshot()
        let check = try DirectoryCheck(disk)
        #expect(check.findings.isEmpty && !check.isDamaged)
        #expect(check.snapshot?.index == 6 && check.snapshot?.revision == 6 && check.committedIndex == 6)
        #expect(check.end?.index == 9 && check.end?.revision == 9)
        let digits = String(state.stateHash, radix: 16)
        #expect(check.end?.hash == String(repeating: "0", count: 32 - digits.count) + digits)
        #expect(check.inspection.entries.map(\.index.rawValue) == Array(1...9))
        #expect(check.inspection.hardState == HardState(term: Term(2), votedFor: MemberID(0xA1)))
        #expect(disk.durableSnapshot() == before)
    }

    @Test func `a new member's directory passes, and an empty directory does not`() throws {
        let empty = SimulatedDisk(seed: 1)
        let nobody = try DirectoryCheck(empty)
        #expect(nobody.isDamaged && nobody.findings.map(\.file) == ["member"])
        #expect(nobody.findings.first?.what.contains("no member has ever used this directory") == true)
        let disk = SimulatedDisk(seed: 2)
        _ = try DataDirectory.open(disk, newMember: MemberID(7), name: "a", segmentBytes: smallSegment)
        let fresh = try DirectoryCheck(disk)
        #expect(!fresh.isDamaged && fresh.findings.isEmpty && fresh.end == nil && fresh.inspection.entries.isEmpty)
    }

    /// Whether `offset` is a sector marker, which records only that the sector was written.
    private func isSectorMarker(_ offset: Int) -> Bool {
        offset % 512 == 511 || offset % 512 == 0 && offset % block != 0
    }

    /// Skips sector markers and zero padding, because checksums do not cover all of them.
    @Test func `a flipped bit in any significant byte is reported without modifying the directory`() throws {
        let (disk, _) = try DirectoryCheckTests.directory()
        let contents = disk.durableSnapshot()
        var (found, silent) = (0, 0)
        for (name, bytes) in contents.sorted(by: { $0.key < $1.key }) {
            for offset in stride(from: 0, to: bytes.count, by: step * 3)
            where bytes[offset] != 0 && !(name.hasPrefix("log-") && isSectorMarker(offset)) {
                disk.flipBit(offset, ofByte: offset, in: name)
                let damaged = disk.durableSnapshot()
                let check = try DirectoryCheck(disk)
                if check.findings.isEmpty { silent += 1 } else { found += 1 }
                #expect(
                    !check.findings.isEmpty && check.findings.allSatisfy { $0.file == name || $0.file == "log" }
                        || name.hasPrefix("log-"), "byte \(offset) of \(name)")
                #expect(disk.durableSnapshot() == damaged)
                disk.replaceContents(of: name, with: bytes)
            }
        }
        #expect(found * step > 200 && silent == 0, "\(found) found, \(silent) not")
    }

    @Test func `a truncated or missing file is reported`() throws {
        let (disk, _) = try DirectoryCheckTests.directory()
        let files = disk.durableSnapshot().sorted { $0.key < $1.key }
        for (name, bytes) in files where bytes.contains(where: { $0 != 0 }) {
            disk.replaceContents(of: name, with: [UInt8](bytes.prefix(bytes.count / 2 + 1)))
            let cut = try DirectoryCheck(disk)
            #expect(cut.findings.contains { $0.file == name }, "\(name) was cut")
            disk.discard(name)
            let missing = try DirectoryCheck(disk)
            // A missing snapshot is not damage as long as the log is complete.
            #expect(missing.isDamaged || name.hasPrefix("snapshot-"), "\(name) is missing")
            disk.replaceContents(of: name, with: bytes)
        }
        #expect(try DirectoryCheck(disk).findings.isEmpty)
    }

    /// Returns the file of the log's last group, and the offsets of the group's first and last bytes.
    private static func lastGroup(_ disk: SimulatedDisk) throws -> (file: String, start: Int, end: Int) {
        let last = try #require(
            disk.durableSnapshot().filter { $0.key.hasPrefix("log-") && $0.value.contains { $0 != 0 } }
                .max { $0.key < $1.key })
        let end = try #require(last.value.lastIndex { $0 != 0 })
        return (last.key, end / block * block, end)
    }

    @Test func `a torn last group is reported as a remark and is not truncated`() throws {
        let long = put("/long", String(repeating: "x", count: 700))
        let (disk, _) = try DirectoryCheckTests.directory(last: DirectoryCheckTests.entry(9, [long]))
        let last = try DirectoryCheckTests.lastGroup(disk)
        var bytes = try #require(disk.durableSnapshot()[last.file])
        let sector = last.end / 512 * 512
        bytes.replaceSubrange(sector..<sector + 512, with: [UInt8](repeating: 0, count: 512))
        disk.replaceContents(of: last.file, with: bytes)
        let before = disk.durableSnapshot()
        let check = try DirectoryCheck(disk)
        #expect(!check.isDamaged && check.findings.map(\.severity) == [.remark], "\(check.findings)")
        #expect(check.findings.first?.what.contains("is incomplete") == true && sector > last.start)
        #expect(check.end?.index == 8)
        #expect(disk.durableSnapshot() == before)
    }

    @Test func `a corrupt last group is reported as damage and is not truncated`() throws {
        let (disk, _) = try DirectoryCheckTests.directory()
        let last = try DirectoryCheckTests.lastGroup(disk)
        disk.flipBit(1, ofByte: last.start + 120, in: last.file)
        let before = disk.durableSnapshot()
        let check = try DirectoryCheck(disk)
        #expect(check.findings.map(\.severity) == [.damage], "\(check.findings)")
        let finding = try #require(check.findings.first)
        #expect(finding.file == last.file && finding.offset == last.start)
        #expect(finding.what.hasSuffix("its header lists entries 9 to 9"), "\(finding.what)")
        #expect(check.end?.index == 8)
        #expect(disk.durableSnapshot() == before)
    }

    @Test func `corruption within the log is reported as damage unless a snapshot covers it`() throws {
        let (disk, _) = try DirectoryCheckTests.directory()
        let starts = disk.durableSnapshot().filter { $0.key.hasPrefix("log-") }.sorted { $0.key < $1.key }
            .flatMap { name, bytes in
                stride(from: 0, to: bytes.count, by: block).filter { bytes[$0] != 0 }.map { (name, $0) }
            }
        #expect(starts.count == 9, "each entry is a group of one block")
        // The snapshot covers entry 4, but not entries 7 and 8.
        for (number, index) in [(7, UInt64(7)), (6, 7), (3, 9)] {
            let (file, offset) = starts[number]
            disk.flipBit(1, ofByte: offset + 120, in: file)
            let check = try DirectoryCheck(disk)
            let expected: [DirectoryFinding.Severity] = number > 5 ? [.damage] : [.remark]
            #expect(check.findings.map(\.severity) == expected, "\(check.findings)")
            #expect(check.findings.map(\.file) == [file] && check.findings.map(\.offset) == [offset])
            #expect(check.end?.index == (number == 7 ? 7 : number == 6 ? 6 : index))
            disk.flipBit(1, ofByte: offset + 120, in: file)
        }
    }

    @Test func `a recorded log loss is reported with its last entry until the member recovers`() throws {
        let claim = LastEntry(term: Term(2), index: LogIndex(12))
        let (disk, _) = try DirectoryCheckTests.directory(
            possibleLogLoss: PossibleLogLoss(term: Term(5), claim: claim, isConfirmed: true))
        let check = try DirectoryCheck(disk)
        #expect(!check.isDamaged && check.findings.map(\.file) == ["vote"])
        #expect(check.findings.first?.what.contains("up to 12 of term 2, and must recover") == true)
        let over = PossibleLogLoss(term: Term(2), claim: claim, isConfirmed: true)
        #expect(try DirectoryCheck(DirectoryCheckTests.directory(possibleLogLoss: over).disk).findings.isEmpty)
    }

    @Test func `a diverged state is reported with the snapshot index that the member needs`() throws {
        let (disk, _) = try DirectoryCheckTests.directory()
        var (snapshots, _) = try SnapshotStore.open(disk)
        try snapshots.markStateDiverged(upTo: LogIndex(7))
        let before = disk.durableSnapshot()
        let check = try DirectoryCheck(disk)
        #expect(check.isDamaged && check.findings.map(\.file) == ["distrusted"])
        #expect(check.findings.first?.what.hasSuffix("snapshot of entry 7 or a later one") == true)
        #expect(disk.durableSnapshot() == before)
    }

    @Test func `temporary files and one bad vote slot are reported as remarks`() throws {
        let (disk, _) = try DirectoryCheckTests.directory()
        disk.replaceContents(of: "snapshot-incoming.new", with: [1, 2])
        disk.flipBit(0, ofByte: block + 20, in: "vote")
        let check = try DirectoryCheck(disk)
        #expect(!check.isDamaged && check.findings.map(\.file) == ["vote", "snapshot-incoming.new"])
        #expect(check.findings.first?.offset == block)
        disk.flipBit(0, ofByte: 20, in: "vote")
        #expect(try DirectoryCheck(disk).findings.contains { $0.file == "vote" && $0.severity == .damage })
    }

    @Test func `an intact snapshot with an invalid state is reported as damage`() throws {
        let (disk, _) = try DirectoryCheckTests.directory()
        let position = LogPosition(index: LogIndex(8), term: Term(2), clock: 80)
        let header = SnapshotHeader(
            cluster: oldCluster, base: SnapshotMetadata(position: position, configuration: DirectoryCheckTests.initial))
        var writer = try SnapshotWriter(header, on: disk)
        try writer.append([9, 9, 9])
        let stored = try writer.finish()
        let check = try DirectoryCheck(disk)
        #expect(check.isDamaged && check.findings.map(\.file) == [stored.fileName])
        #expect(check.end == nil)
    }

    @Test func `an entry that needs a newer feature level is reported and not applied`() throws {
        let level = ModelLimits.featureLevel + 1
        let raise = DirectoryCheckTests.entry(9, [put("/x", "1"), Command(operation: .raiseFeatureLevel(level))])
        let (disk, _) = try DirectoryCheckTests.directory(last: raise)
        let check = try DirectoryCheck(disk)
        #expect(check.isDamaged && check.findings.map(\.file) == ["log"])
        #expect(check.findings.first?.what.contains("entry 9 is intact, but needs feature level \(level)") == true)
        #expect(check.end?.index == 8 && check.end?.revision == 8)
    }

    @Test func `a restored directory passes`() throws {
        let disk = SimulatedDisk(seed: 1)
        let restoration = ClusterRestore(
            member: MemberID(0xB1), name: "new", peerAddress: "127.0.0.1:7401", takesOver: true,
            wallMilliseconds: BackupLimits.wallClock.lowerBound)
        let summary = try restoration.make(try read(backup()), on: disk, segmentBytes: smallSegment)
        let check = try DirectoryCheck(disk)
        #expect(check.findings.isEmpty && check.end == check.snapshot)
        #expect(check.end?.hash == summary.state?.hash && check.end?.revision == summary.state?.revision)
    }
}
