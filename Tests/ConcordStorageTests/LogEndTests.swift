import ConcordRaft
import ConcordStorage
import Testing

extension MemberDirectory {
    /// Adds a last group of entry 13 in blocks 6 and 7, and records it as the end.
    fileprivate func addRecordedGroup() throws {
        var opened = try openDirectory(disk)
        try opened.log.write([write(ConcordStorageTests.entries(13...13, term: 2, bytes: 5000))])
        try record(opened.log.end)
    }

    fileprivate func record(_ end: LogEnd? = nil, as id: MemberID = ownID) throws {
        var file = try LogEndFile(disk, member: id)
        try file.record(try end ?? openDirectory(disk).log.end)
        file.close()
    }

    fileprivate func zero(_ bytes: Range<Int>) { disk.zeroSectors(bytes, in: MemberDirectory.file) }

    /// Runs `body` as release 0.5.0 would, which neither reads nor changes the record.
    fileprivate func withoutRecord(_ body: (inout DataDirectory<SimulatedDisk>) throws -> Void) throws {
        let lock = try #require(disk.contents(of: "lock"))
        disk.discard("lock")
        var opened = try openDirectory(disk)
        try body(&opened)
        disk.replaceContents(of: "lock", with: lock)
    }
}

private func confirmedLoss(upTo index: UInt64?, term: UInt64 = 2) -> PossibleLogLoss {
    PossibleLogLoss(
        term: Term(3), claim: index.map { LastEntry(term: Term(term), index: LogIndex($0)) }, isConfirmed: true)
}

@Suite struct LogEndTests {
    /// Each of the eleven sectors of the last group, each of its blocks, and all of it.
    private static let places =
        (48..<59).map { $0 * 512..<($0 + 1) * 512 } + [6 * block..<7 * block, 7 * block..<8 * block]
        + [6 * block..<8 * block]

    @Test(arguments: places) func `zeros in the recorded last group are a loss, not a torn write`(
        place: Range<Int>
    ) throws {
        let member = try MemberDirectory()
        try member.addRecordedGroup()
        member.zero(place)
        #expect(try DirectoryInspection(member.disk).isDamaged)
        let opened = try openDirectory(member.disk)
        let recovered = opened.recovered
        #expect(recovered.entries == member.entries)
        #expect(recovered.hardState.possibleLogLoss == confirmedLoss(upTo: 13))
        #expect(recovered.notes.count == 1 && !"\(recovered.notes)".contains("nothing is lost"), "\(recovered.notes)")
        try member.record(opened.log.end)
        #expect(try member.open().hardState == recovered.hardState)
        #expect(try !DirectoryInspection(member.disk).isDamaged)
    }

    @Test(arguments: places) func `a sole voter refuses zeros in the recorded last group and changes nothing`(
        place: Range<Int>
    ) throws {
        let member = try MemberDirectory(members: 1)
        try member.addRecordedGroup()
        member.zero(place)
        let before = member.disk.allContents()
        let error = try #require(throws: StorageError.self) { try member.open() }
        for part in ["at offset \(6 * block)", "entry 13", "no other member has it", "restore a backup"] {
            #expect(error.description.contains(part), "\(error)")
        }
        #expect(member.disk.allContents() == before)
    }

    @Test func `the loss of several last groups, or of their segment, is noticed`() throws {
        let member = try MemberDirectory()
        try member.record()
        member.zero(block..<8 * block)
        let recovered = try member.open()
        #expect(recovered.entries.count == 3 && recovered.hardState.possibleLogLoss == confirmedLoss(upTo: 12))

        let other = try MemberDirectory()
        var opened = try openDirectory(other.disk)
        try opened.log.write([write(entries(13...13, term: 2, bytes: 3 * block))])
        try other.record(opened.log.end)
        other.disk.discard("log-0000000000000002")
        #expect(try other.open().hardState.possibleLogLoss == confirmedLoss(upTo: 13))
    }

    @Test func `the record tells where the log ended if the last header is corrupt`() throws {
        let member = try MemberDirectory()
        try member.record()
        member.flip(byte: 5 * block + 20)
        #expect(try member.open().hardState.possibleLogLoss == confirmedLoss(upTo: 12))
    }

    @Test func `the record does not tell where the log ended if unreadable groups follow it`() throws {
        let member = try MemberDirectory()
        try member.record()
        var opened = try openDirectory(member.disk)
        try opened.log.write([write(entries(13...13, term: 2))])
        for group in [5, 6] { member.flip(byte: group * block + 20) }
        #expect(try member.open().hardState.possibleLogLoss == confirmedLoss(upTo: nil))
    }

    @Test func `a group without a trace before a torn one leaves the extent of the loss unknown`() throws {
        let member = try MemberDirectory()
        try member.addRecordedGroup()
        member.disk.discard("lock")
        member.zero(5 * block..<6 * block)
        member.zero(7 * block..<8 * block)
        #expect(try member.open().hardState.possibleLogLoss == confirmedLoss(upTo: nil))
    }

    @Test func `a torn write after the recorded end loses nothing`() throws {
        let member = try MemberDirectory(members: 1)
        try member.record()
        var opened = try openDirectory(member.disk)
        try opened.log.write([write(entries(13...13, term: 2, bytes: 5000))])
        member.zero(7 * block..<8 * block)
        #expect(try !DirectoryInspection(member.disk).isDamaged)
        let recovered = try member.open()
        #expect(recovered.entries == member.entries && recovered.hardState.possibleLogLoss == nil)
    }

    @Test func `a log that a new leader has shortened has not lost its end`() throws {
        let member = try MemberDirectory()
        try member.record()
        var opened = try openDirectory(member.disk)
        try opened.log.write([write(HardState(term: Term(3), votedFor: nil), entries(10...10, term: 1))])
        let recovered = try member.open()
        #expect(recovered.entries.count == 10 && recovered.notes.isEmpty)
        // Losing that group brings back a log that looks more up to date.
        try member.record()
        member.zero(6 * block..<7 * block)
        #expect(try member.open().hardState.possibleLogLoss?.claim == LastEntry(term: Term(1), index: LogIndex(10)))
    }

    @Test func `a recorded group that a snapshot covers is not missed`() throws {
        let member = try MemberDirectory(members: 1)
        try member.record()
        _ = try writeSnapshot(12, term: 2, on: member.disk)
        member.zero(4 * block..<6 * block)
        for _ in 0..<2 {
            let recovered = try member.open()
            #expect(recovered.released.index == LogIndex(12) && recovered.hardState.possibleLogLoss == nil)
        }
    }

    @Test func `a record that is corrupt, cut short or another member's is ignored`() throws {
        let member = try MemberDirectory(members: 1)
        try member.record()
        member.zero(5 * block..<6 * block)
        let damaged = member.disk.allContents()
        let lock = try #require(damaged["lock"])
        #expect(lock.count == block + 92)
        for offset in block..<lock.count {
            member.disk.flipBit(offset, ofByte: offset, in: "lock")
            #expect(try member.open().entries.count == 11, "byte \(offset)")
            member.disk.restore(damaged)
            member.disk.replaceContents(of: "lock", with: Array(lock[..<offset]))
            #expect(try member.open().entries.count == 11, "length \(offset)")
            member.disk.restore(damaged)
        }
        // A restore or a new member takes a directory in which only the lock file is left.
        member.disk.restore(["lock": lock])
        for _ in 0..<2 {
            let opened = try DataDirectory.open(
                member.disk, newMember: MemberID(77), name: "b", segmentBytes: block * 8)
            #expect(opened.recovered.notes.isEmpty && opened.recovered.hardState.possibleLogLoss == nil)
        }
    }

    @Test func `a record is obsolete once a build without records has regained the lost entries`() throws {
        let member = try MemberDirectory()
        try member.record()
        member.flip(byte: block + 20)
        member.zero(2 * block..<8 * block)
        try member.withoutRecord { opened in
            #expect(opened.recovered.entries.count == 3)
            try opened.log.write([write(Array(member.entries[3...]) + entries(13...13, term: 3))])
        }
        let recovered = try member.open()
        #expect(recovered.entries.count == 13 && recovered.notes.isEmpty && recovered.hardState.term == Term(3))
    }

    @Test func `a record from before a loss does not tell where a later corrupt group ended`() throws {
        let member = try MemberDirectory()
        try member.record()
        member.flip(byte: 5 * block + 130)
        try member.withoutRecord { try $0.log.write([write([member.entries[11]] + entries(13...14, term: 3))]) }
        member.flip(byte: 5 * block + 20)
        let loss = try #require(try member.open().hardState.possibleLogLoss)
        #expect(loss.claim == nil && loss.term == Term(4))
    }

    @Test func `a record stays harmless while a build without records replaces and compacts the log`() throws {
        let member = try MemberDirectory(members: 1)
        try member.record()
        try member.withoutRecord { opened in
            _ = try writeSnapshot(20, term: 2, on: member.disk)
            try opened.log.write([LogWrite(sequence: .zero, hardState: nil, base: position(20, term: 2), entries: [])])
            try opened.log.write([write(entries(21...21, term: 2, bytes: 3 * block))])
            try opened.log.release(upTo: LogIndex(20))
        }
        #expect(member.disk.contents(of: MemberDirectory.file) == nil)
        let recovered = try member.open()
        #expect(recovered.entries.map(\.index) == [LogIndex(21)] && recovered.notes.isEmpty)
    }

    @Test func `the loss of the end is recorded wherever a power cut strikes the start`() throws {
        let member = try MemberDirectory()
        try member.addRecordedGroup()
        member.zero(6 * block..<6 * block + 512)
        let damaged = member.disk.allContents()
        for operation in 1...200 {
            for moment in SimulatedDisk.CrashPoint.allCases {
                member.disk.restore(damaged)
                member.disk.disarm()
                let last = member.disk.operations + operation
                member.disk.arm(.powerCut(moment), at: last)
                try? member.record()
                if member.disk.operations < last { return #expect(operation > 10) }
                member.disk.restart()
                let loss = try member.open().hardState.possibleLogLoss
                #expect(loss?.claim == confirmedLoss(upTo: 13).claim && loss?.isConfirmed == true, "\(operation)")
            }
        }
        Issue.record("the start never finished")
    }

    @Test func `only another group is recorded anew, and a write to the log records nothing`() throws {
        let member = try MemberDirectory()
        try member.record()
        var opened = try openDirectory(member.disk)
        var file = try LogEndFile(member.disk, member: ownID)
        try opened.log.write([write(HardState(term: Term(3), votedFor: nil), [])])
        member.disk.keepsHistory = true
        #expect(try !file.record(opened.log.end))
        try opened.log.write([write(entries(13...13, term: 3))])
        #expect(try file.record(opened.log.end))
        let log = MemberDirectory.file
        #expect(member.disk.history == ["write \(log)", "synchronize \(log)", "write lock", "synchronize lock"])
    }

    @Test func `the record has the documented layout`() throws {
        let member = try MemberDirectory()
        try member.record()
        let bytes = Array(try #require(member.disk.contents(of: "lock"))[block...])
        let id: [(UInt64, Int)] = [(0x090A_0B0C_0D0E_0F10, 8), (0x0102_0304_0506_0708, 8)]
        let end: [(UInt64, Int)] = [(2, 8), (4, 8), (1, 8), (20480, 4), (4096, 4), (12, 8), (12, 8), (2, 8)]
        let fields: [(UInt64, Int)] = [(1, 2), (0, 2), (92, 4)] + id + end
        #expect(Array(bytes.prefix(84)) == Array("CEND".utf8) + fields.flatMap { littleEndian($0.0, bytes: $0.1) })
    }
}
