import ConcordRaft
import ConcordSimulator
import ConcordStorage
import Testing

@Suite struct LogLossTests {
    @Test func `a corrupt byte in the log is harmless, or truncates the log and records the loss`() throws {
        let member = try MemberDirectory()
        for (number, group) in MemberDirectory.groups.enumerated() {
            let isLast = number == 3
            let (first, end) = (group.blocks.lowerBound * block, group.blocks.upperBound * block)
            for offset in stride(from: first, to: end, by: Sweep.stride(short: 1)) {
                member.flip(byte: offset)
                let recovered = try member.open()
                if recovered.entries != member.entries {
                    #expect(recovered.entries == Array(member.entries.prefix(Int(group.first) - 1)), "byte \(offset)")
                    let isKnown = recovered.hardState.possibleLogLoss?.claim != nil
                    #expect(isKnown || isLast && offset % block < 112, "byte \(offset)")
                    #expect(
                        recovered.hardState == member.possibleLogLoss(claim: isKnown, isConfirmed: !isLast),
                        "byte \(offset)")
                } else {
                    #expect(recovered.hardState.possibleLogLoss == nil, "byte \(offset)")
                    #expect(offset % block >= 112, "byte \(offset): an invalid header was accepted")
                }
                member.disk.cutPower()
                member.disk.restart()
                let again = try member.open()
                #expect(again.entries == recovered.entries && again.hardState == recovered.hardState, "byte \(offset)")
                member.disk.restore(member.contents)
            }
        }
    }

    @Test func `a sole voter with a damaged log refuses to start and changes nothing`() throws {
        let member = try MemberDirectory(members: 1)
        for offset in [0, 50, 130, block, 2 * block + 77, 4 * block + 120] {
            member.flip(byte: offset)
            let before = member.disk.allContents()
            do throws(StorageError) {
                _ = try member.open()
                Issue.record("byte \(offset): opened")
            } catch {
                #expect(error.description.contains("are lost"), "byte \(offset): \(error)")
            }
            #expect(member.disk.allContents() == before)
            member.disk.restore(member.contents)
        }
    }

    /// No later group exists, but the sector markers show that this one was fully written.
    @Test func `a sole voter with a corrupt last group refuses to start and changes nothing`() throws {
        let member = try MemberDirectory(members: 1)
        for offset in 5 * block..<5 * block + 112 + 12 + 29 {
            member.flip(byte: offset)
            let before = member.disk.allContents()
            do throws(StorageError) {
                _ = try member.open()
                Issue.record("byte \(offset): opened")
            } catch {
                #expect(error.description.contains("no other member has it"), "byte \(offset): \(error)")
            }
            #expect(member.disk.allContents() == before)
            member.disk.restore(member.contents)
        }
    }

    /// The member joined a cluster with a single voter and has not seen any later configuration.
    @Test func `a member with a damaged log starts if the sole voter is another member`() throws {
        let member = try MemberDirectory(members: 1, own: 1)
        for (group, offset) in [(1, block), (2, 4 * block), (3, 5 * block)] {
            member.flip(byte: offset)
            let recovered = try member.open()
            #expect(recovered.entries.count == Int(MemberDirectory.groups[group].first) - 1)
            #expect(recovered.hardState.possibleLogLoss != nil)
            member.disk.restore(member.contents)
        }
    }

    @Test func `a sector that never reached the disk does not count as log loss`() throws {
        let member = try MemberDirectory()
        let whole = try #require(member.contents[MemberDirectory.file])
        for sector in 0..<8 {
            var bytes = whole
            let start = 5 * block + sector * 512
            bytes.replaceSubrange(start..<start + 512, with: repeatElement(0, count: 512))
            member.disk.replaceContents(of: MemberDirectory.file, with: bytes)
            let recovered = try member.open()
            // The group has one sector.
            #expect(recovered.entries.count == (sector == 0 ? 11 : 12))
            #expect(recovered.hardState.possibleLogLoss == nil)
            member.disk.restore(member.contents)
        }
        var bytes = Array(whole[..<(4 * block)]) + [UInt8](repeating: 0, count: 4 * block)
        for sector in 8..<32 {
            let part = sector * 512..<(sector + 1) * 512
            let old = Array(bytes[part])
            for torn in [part.lowerBound..<part.lowerBound + 100, part.lowerBound + 100..<part.upperBound, part] {
                bytes.replaceSubrange(torn, with: repeatElement(0, count: torn.count))
                member.disk.replaceContents(of: MemberDirectory.file, with: bytes)
                let recovered = try member.open()
                #expect(recovered.hardState.possibleLogLoss == nil, "sector \(sector)")
                #expect(recovered.entries.count == 3 || !old.contains { $0 != 0 }, "sector \(sector)")
                bytes.replaceSubrange(part, with: old)
                member.disk.restore(member.contents)
            }
        }
    }

    /// Regression test for simulator seed 22205. Checksums still pass if a crash loses a sector whose record bytes are
    /// all zero. If that group were accepted and acknowledged, later bit rot would look like a torn write.
    @Test func `a missing sector is detected even if its record bytes are all zero`() throws {
        let member = try MemberDirectory()
        var opened = try openDirectory(member.disk)
        let payload = [UInt8](repeating: 0, count: 3000)
        try opened.log.write([
            write([Entry(index: LogIndex(13), term: Term(2), clock: 130, kind: .commands, payload: payload)])
        ])
        var bytes = try #require(member.disk.durableSnapshot()[MemberDirectory.file])
        let sectors = (6 * 8..<7 * 8).filter { sector in
            let part = bytes[sector * 512..<(sector + 1) * 512]
            return part.first == 0xFF && part.last == 0xFF && part.dropFirst().dropLast().allSatisfy { $0 == 0 }
        }
        #expect(sectors.count > 3)
        let whole = bytes
        for sector in sectors {
            for place in [sector * 512, sector * 512 + 511] { bytes[place] = 0 }
            member.disk.replaceContents(of: MemberDirectory.file, with: bytes)
            let recovered = try member.open()
            #expect(recovered.entries == member.entries, "sector \(sector)")
            #expect(recovered.hardState.possibleLogLoss == nil)
            bytes = whole
        }
    }

    @Test func `the remains of a torn group are zeroed before their space is reused`() throws {
        let member = try MemberDirectory()
        var bytes = try #require(member.contents[MemberDirectory.file])
        // Simulate a torn group whose first and last blocks never reached the disk.
        let end = 6 * block
        for offset in [end + block, end + block + 700] { bytes[offset] = 7 }
        member.disk.replaceContents(of: MemberDirectory.file, with: bytes)
        #expect(try member.open().entries == member.entries)
        let after = try #require(member.disk.durableSnapshot()[MemberDirectory.file])
        #expect(after[end...].allSatisfy { $0 == 0 })
    }

    /// A member that truncated before recording the loss could vote for a log without entries it had acknowledged.
    @Test(arguments: [130, 2 * block + 77, 5 * block + 20, 5 * block + 120])
    func `a log loss is recorded before the log is truncated, wherever a power cut strikes`(byte: Int) throws {
        let member = try MemberDirectory()
        member.flip(byte: byte)
        let corrupted = member.disk.allContents()
        let whole = try member.open()
        #expect(whole.entries.count < 12)
        for operation in 1...200 {
            for moment in SimulatedDisk.CrashPoint.allCases {
                member.disk.restore(corrupted)
                member.disk.disarm()
                let last = member.disk.operations + operation
                member.disk.arm(.powerCut(moment), at: last)
                let first = try? member.open()
                if member.disk.operations < last { return #expect(operation > 6) }
                member.disk.restart()
                let recovered = try member.open()
                #expect(
                    recovered.hardState.possibleLogLoss?.isConfirmed == whole.hardState.possibleLogLoss?.isConfirmed,
                    "\(operation)")
                #expect(recovered.entries == whole.entries, "operation \(operation) \(moment)")
                #expect(first == nil || recovered.hardState.term == first?.hardState.term, "\(operation)")
            }
        }
        Issue.record("opening never finished")
    }

    @Test func `a log accepts writes after a loss and survives a second loss`() throws {
        let member = try MemberDirectory()
        member.flip(byte: 4 * block + 120)
        var opened = try openDirectory(member.disk)
        #expect(opened.recovered.entries.count == 9)
        // Recovery wrote an end record (type 3) that truncates the log at entry 10.
        let end = try #require(member.disk.durableSnapshot()[MemberDirectory.file])[(6 * block)...].prefix(132)
        #expect(end.dropFirst(112 + 4) == [8, 0, 0, 0, 3, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0])
        let first = entries(10...10, term: 2)
        try opened.log.write([write(first)])
        var recovered = try member.open()
        #expect(recovered.entries == Array(member.entries.prefix(9)) + first)
        #expect(recovered.hardState == member.possibleLogLoss(claim: true, isConfirmed: true))
        // Cause a second loss before recovery from the first. The hard state must reflect both.
        let before = try #require(member.disk.durableSnapshot()[MemberDirectory.file])
        let last = try #require(before.lastIndex { $0 != 0 })
        member.flip(byte: last / block * block + 130)
        recovered = try member.open()
        #expect(recovered.hardState == member.possibleLogLoss(claim: true, isConfirmed: true, term: 4))
        opened = try openDirectory(member.disk)
        try opened.log.write([write(HardState(term: Term(5), votedFor: nil), entries(10...14, term: 5))])
        recovered = try member.open()
        #expect(recovered.entries.count == 14 && recovered.hardState.term == Term(5))
        #expect(recovered.entries.prefix(9) == member.entries.prefix(9))
    }

    @Test func `a loss is over once the log has an entry of its term`() throws {
        let member = try MemberDirectory()
        member.flip(byte: 4 * block + 120)
        var opened = try openDirectory(member.disk)
        for index: UInt64 in [10, 11] { try opened.log.write([write(entries(index...index, term: 3))]) }
        let used = member.disk.durableSnapshot().filter { $0.key.hasPrefix("log-") && $0.value.contains { $0 != 0 } }
        let (name, bytes) = try #require(used.max { $0.key < $1.key })
        member.disk.flipBit(0, ofByte: try #require(bytes.lastIndex { $0 != 0 }) / block * block + 130, in: name)
        let loss = try #require(member.open().hardState.possibleLogLoss)
        #expect(loss.term == Term(4) && !loss.isConfirmed)
    }

    /// A valid header locates the next group even if its own records are corrupt.
    @Test func `with two corrupt final groups, an invalid last header leaves the extent of the loss unknown`() throws {
        let member = try MemberDirectory()
        member.flip(byte: 4 * block + 130)
        member.flip(byte: 5 * block + 20)
        let recovered = try member.open()
        #expect(recovered.entries.count == 9)
        #expect(recovered.hardState == member.possibleLogLoss(claim: false, isConfirmed: true))
    }

    @Test func `with two corrupt groups, the log is truncated at the first`() throws {
        let member = try MemberDirectory()
        let places = [
            (130, 2 * block, 0), (130, 4 * block + 9, 0), (block + 50, 5 * block + 9, 3),
            (4 * block + 130, 5 * block + 130, 9),
        ]
        for (early, late, count) in places {
            member.flip(byte: early)
            member.flip(byte: late)
            let recovered = try member.open()
            #expect(recovered.entries.count == count, "\(early) and \(late)")
            #expect(recovered.hardState.possibleLogLoss?.isConfirmed == true)
            #expect(try member.open().entries == recovered.entries)
            member.disk.restore(member.contents)
        }
    }
}
