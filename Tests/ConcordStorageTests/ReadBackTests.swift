import ConcordBytes
import ConcordRaft
import ConcordStorage
import Testing

/// Tests reading entries back from the segments.
@Suite struct ReadBackTests {
    @Test(arguments: 1...8 as ClosedRange<UInt64>)
    func `every entry reads back as last written, also after a restart`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let disk = SimulatedDisk(seed: seed)
        var (log, model) = (try openDirectory(disk).log, PlainLog())
        for term: UInt64 in 1...25 {
            let count = UInt64(model.entries.count)
            let first = count + 1 - (random.chance(percent: 30) ? random.below(min(count, 9) + 1) : 0)
            let next = write(entries(first...first + random.below(5), term: term, bytes: 1 + Int(random.below(3000))))
            try log.write([next])
            model = model.applying([next])
            if random.chance(percent: 15) {
                disk.cutPower()
                disk.restart()
                log = try openDirectory(disk).log
            }
            let start = Int(random.below(UInt64(model.entries.count)))
            let read = try log.entries(from: model.entries[start].index)
            #expect(!read.isEmpty && model.entries[start...].starts(with: read), "seed \(seed), term \(term)")
        }
        #expect(try log.entries(from: LogIndex(UInt64(model.entries.count) + 1)).isEmpty)
    }

    @Test func `a start keeps only the first payloads that it is asked to`() throws {
        let disk = SimulatedDisk(seed: 1)
        var log = try openDirectory(disk).log
        let written = entries(1...5, term: 1, bytes: 100)
        try log.write([write(written)])
        var opened = try DataDirectory.open(
            disk, newMember: ownID, name: "a", segmentBytes: smallSegment, payloadBytes: 200)
        #expect(opened.recovered.entries.map(\.isEvicted) == [false, false, true, true, true])
        #expect(opened.recovered.entries.map(\.bytes) == written.map(\.bytes))
        #expect(try opened.log.entries(from: LogIndex(3)) == Array(written[2...]))
    }

    @Test(arguments: [9, 200, 5000])
    func `a group that has changed on the disk is reported, not returned`(offset: Int) throws {
        let disk = SimulatedDisk(seed: 1)
        var log = try openDirectory(disk).log
        try log.write([write(entries(1...2, term: 1, bytes: 3000))])
        let file = "log-0000000000000001"
        disk.flipBit(2, ofByte: offset, in: file)
        #expect(throws: StorageError.damaged(file: file, offset: 0, what: "the group has changed on the disk")) {
            try log.entries(from: LogIndex(1))
        }
    }

    @Test func `released segments are not read`() throws {
        var log = try openDirectory(SimulatedDisk(seed: 1)).log
        for index: UInt64 in 1...20 { try log.write([write(entries(index...index, term: 1))]) }
        try log.release(upTo: LogIndex(10))
        #expect(try log.entries(from: LogIndex(2)).isEmpty)
        #expect(try log.entries(from: LogIndex(11)).first?.index == LogIndex(11))
    }
}
