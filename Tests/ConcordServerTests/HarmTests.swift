import ConcordDrivers
import ConcordLinux
import ConcordServer
import Testing

@Suite struct StallLogTests {
    private var log = StallLog()
    private var now: UInt64 = 1000

    /// Sleeps for the 50 ms that it asks for, wakes late, and then works.
    private mutating func turns(_ count: Int, late: UInt64 = 0, work: UInt64 = 1) {
        for _ in 0..<count {
            log.noteTurn(deadline: now + 50, began: now + 50 + late, ended: now + 50 + late + work)
            now += 50 + late + work
        }
    }

    @Test(arguments: [(450, 0), (0, 450)] as [(UInt64, UInt64)])
    mutating func `a member limps while it keeps waking late or working long`(late: UInt64, work: UInt64) {
        turns(1)
        turns(40, late: late, work: work)
        #expect(log.limpingPercent(now: now) == 90)
        turns(300)
        #expect(log.limpingPercent(now: now) == nil)
    }

    @Test mutating func `neither a full load of short turns nor two long pauses are a limp`() {
        turns(1000, late: 40, work: 40)
        #expect(log.limpingPercent(now: now) == nil)
        turns(2, late: 6000)
        turns(1, late: 200)
        #expect(log.limpingPercent(now: now) == nil)
    }
}

@Suite struct LossMeterTests {
    private var meter = LossMeter()
    private var counts = TCPDelivery()
    private var connection: UInt64 = 1
    private var now: UInt64 = 0

    private mutating func pass(seconds: Int, sent: UInt32, resent: UInt32, needless: UInt32 = 0) -> UInt64? {
        for _ in 0..<seconds {
            now += 1000
            counts.acknowledgedBytes += UInt64(sent - resent)
            counts.sentPackets &+= sent
            counts.resentPackets &+= resent
            counts.duplicatePackets &+= needless
            meter.note(counts, connection: connection, now: now)
        }
        return meter.lossyPercent(now: now)
    }

    @Test mutating func `a link is lossy from its third loss until 15 s after its last`() {
        #expect(pass(seconds: 2, sent: 4, resent: 1) == nil)
        #expect(pass(seconds: 1, sent: 4, resent: 1) == 25)
        #expect(pass(seconds: 14, sent: 4, resent: 0) == 25)
        #expect(pass(seconds: 1, sent: 4, resent: 0) == nil)
    }

    @Test mutating func `rare losses, needless repetitions and one outage make no lossy link`() {
        #expect(pass(seconds: 20, sent: 1000, resent: 40) == nil)
        #expect(pass(seconds: 20, sent: 4, resent: 2, needless: 2) == nil)
        #expect(pass(seconds: 1, sent: 4, resent: 2) == nil)
        #expect(pass(seconds: 8, sent: 1, resent: 1) == nil)
        #expect(pass(seconds: 3, sent: 4, resent: 0) == nil)
    }

    @Test mutating func `the counts may wrap around, and begin anew on another connection`() {
        #expect(pass(seconds: 3, sent: 1 << 31, resent: 1) == nil)
        counts = TCPDelivery()
        connection += 1
        #expect(pass(seconds: 20, sent: 10, resent: 1) == 10)
    }
}

@Suite struct DiskPaceTests {
    private var pace = DiskPace()
    private var now: UInt64 = 0

    /// Returns the milliseconds that the member reports after so many idle seconds.
    private mutating func idle(seconds: Int, sync: UInt64, writes: Bool = true) -> UInt64 {
        var measured: UInt64 = 0
        for _ in 0..<seconds {
            now += 1000
            let probe = DiskPace.Probe(endedAt: now, microseconds: 1000 * sync, hasWritten: writes)
            measured = pace.measure(adding: [probe], now: now)
        }
        return measured / 1000
    }

    @Test mutating func `an idle member keeps a disk slow until writes are fast`() {
        for _ in 0..<30 { pace.noteSync(nanoseconds: 150_000_000) }
        #expect(idle(seconds: 60, sync: 0, writes: false) == 147)
        #expect(idle(seconds: 60, sync: 150) == 150)
        #expect(idle(seconds: 5, sync: 2) == 2)
    }

    @Test mutating func `a disk stays slow after the writes that have shown it`() {
        #expect(idle(seconds: 10, sync: 1) == 1)
        for _ in 0..<20 { pace.noteSync(nanoseconds: 150_000_000) }
        for _ in 0..<10 { #expect(idle(seconds: 1, sync: 150) > 100) }
    }

    @Test mutating func `an idle member finds slow syncs, but not a single one`() {
        #expect(idle(seconds: 1, sync: 900) == 0)
        #expect(idle(seconds: 2, sync: 1) == 1)
        #expect(idle(seconds: 6, sync: 150) == 150)
        #expect(idle(seconds: 6, sync: 1) == 1)
    }
}
