import ConcordBytes

/// Conditions that all members share for the whole fault phase: narrow, long and lossy links, and slow disks.
struct BadWorld: Sendable {
    var bytesPerSecond: UInt64 = 125_000_000
    /// One way.
    var latencyMicroseconds: UInt64 = 0
    /// The share of packets that are lost. The stream then stalls until they are sent again.
    var lossPercent: UInt64 = 0
    var syncMicroseconds: ClosedRange<UInt64> = 0...0

    static func drawn(from random: inout SeededRandom) -> BadWorld {
        var world = BadWorld()
        let kinds = 1 + random.below(7)
        if kinds & 1 != 0 { world.bytesPerSecond = random.draw(from: [375_000, 1_250_000, 2_500_000]) }
        if kinds & 2 != 0 {
            world.latencyMicroseconds = random.draw(from: [15_000, 30_000, 75_000, 150_000])
            world.lossPercent = 1
            // TCP sends about 1.22 / √loss packets in a round trip (Mathis et al., 1997).
            world.bytesPerSecond = min(world.bytesPerSecond, 12 * 1448 * 1_000_000 / world.roundTripMicroseconds)
        }
        if kinds & 4 != 0 {
            let ranges: [ClosedRange<UInt64>] = [50...50, 120...120, 200...200, 10...500, 100...1000, 2000...2000]
            let milliseconds = random.draw(from: ranges)
            world.syncMicroseconds = milliseconds.lowerBound * 1000...milliseconds.upperBound * 1000
        }
        return world
    }

    var roundTripMicroseconds: UInt64 { 2 * latencyMicroseconds }

    func microseconds(toSend bytes: Int) -> UInt64 { UInt64(bytes) * 1_000_000 / bytesPerSecond }

    func microseconds(ofSyncs count: Int, _ random: inout SeededRandom) -> UInt64 {
        (0..<count).reduce(0) { sum, _ in
            sum + syncMicroseconds.lowerBound + random.below(UInt64(syncMicroseconds.count))
        }
    }

    /// How long a stream stalls for one packet. The next heartbeat reveals its loss, and the copy follows a round trip
    /// later. If that is lost too, TCP's retransmission timer has to fire.
    func stallMicroseconds(_ random: inout SeededRandom) -> UInt64 {
        guard lossPercent > 0, random.chance(percent: lossPercent) else { return 0 }
        let stall = random.below(50_000) + roundTripMicroseconds
        return random.chance(percent: lossPercent) ? stall + 200_000 + roundTripMicroseconds : stall
    }
}

/// One direction of a connection in a bad world. Its bytes leave at the link's speed and arrive in order.
struct SimulatedStream {
    private static let packetBytes = 1448
    /// A receiver that is woken more often than this learns nothing more.
    private static let readMicroseconds: UInt64 = 10_000

    /// When the queue will be empty.
    private(set) var idleAt: UInt64 = 0
    private(set) var lastArrival: UInt64 = 0

    /// - Returns: when the message is complete, and the earlier times at which the receiver reads a part of it.
    mutating func send(bytes: Int, now: UInt64, in world: BadWorld, _ random: inout SeededRandom) -> (UInt64, [UInt64])
    {
        // A message that has waited in the queue begins in the last packet of the one before.
        var parts = idleAt > now ? [lastArrival] : []
        idleAt = max(idleAt, now)
        for offset in stride(from: 0, to: bytes, by: SimulatedStream.packetBytes) {
            if offset > 0, lastArrival >= (parts.last ?? 0) + SimulatedStream.readMicroseconds {
                parts.append(lastArrival)
            }
            idleAt += world.microseconds(toSend: min(SimulatedStream.packetBytes, bytes - offset))
            lastArrival = max(lastArrival, idleAt + world.latencyMicroseconds + world.stallMicroseconds(&random))
        }
        return (lastArrival, parts.filter { $0 < lastArrival })
    }
}
