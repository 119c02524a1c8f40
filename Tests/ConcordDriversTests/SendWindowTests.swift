import ConcordDrivers
import Testing

@Suite struct SendWindowTests {
    @Test(arguments: [1, 5, 19, 60, 300])
    func `the limit on unacknowledged bytes lets a wide link reach its rate`(roundTripMilliseconds: Int) {
        var window = SendWindow()
        for now: UInt64 in 0..<1000 {
            let bytes = window.unacknowledgedMax(roundTripMicroseconds: roundTripMilliseconds * 1000)
            window.record(sent: bytes / (roundTripMilliseconds + 1), now: now)
        }
        #expect(window.carriedBytes == 4 << 20 && window.bytes == 256 << 10)
    }

    @Test func `the window follows what the link has lately carried`() {
        var window = SendWindow()
        var now: UInt64 = 0
        for (bytesPerMillisecond, expected) in [
            (375, 16 << 10), (125_000, 2 << 20), (2500, 32 << 10), (1 << 20, 4 << 20),
        ] {
            for _ in 0..<250 {
                now += 1
                window.record(sent: bytesPerMillisecond, now: now)
            }
            #expect(window.carriedBytes == expected)
        }
        window.record(sent: 1, now: now + 200)
        #expect(window.bytes == 16 << 10)
    }
}
