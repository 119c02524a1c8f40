package import ConcordLinux

/// Tells from TCP's repetitions whether the link to a peer keeps losing packets.
package struct LossMeter {
    private struct Sample {
        var takenAt: UInt64
        var sent: UInt64
        var lost: UInt64
    }

    private var connection: UInt64?
    private var counted = TCPDelivery()
    private var samples: [Sample] = []
    private var found: (percent: UInt64, at: UInt64)?

    package init() {}

    /// Call this about once a second.
    /// - Parameter connection: changes when the link is dialled again, and the counts begin anew.
    package mutating func note(_ delivery: TCPDelivery, connection: UInt64, now: UInt64) {
        if exchange(&self.connection, with: connection) != connection { counted = TCPDelivery() }
        // A sample lasts until something gets through, so an outage is one loss, however long it is.
        guard delivery.acknowledgedBytes > counted.acknowledgedBytes else { return }
        let resent = delivery.resentPackets &- counted.resentPackets
        let lost = resent - min(resent, delivery.duplicatePackets &- counted.duplicatePackets)
        samples.removeAll { now >= $0.takenAt + ServerLimits.harmMilliseconds }
        samples.append(
            Sample(takenAt: now, sent: UInt64(delivery.sentPackets &- counted.sentPackets), lost: UInt64(lost)))
        counted = delivery
        let percent = 100 * samples.reduce(0) { $0 + $1.lost } / max(1, samples.reduce(0) { $0 + $1.sent })
        if lost > 0, percent >= ServerLimits.lossyPercent,
            samples.count(where: { $0.lost > 0 }) >= ServerLimits.harmsMin
        {
            found = (min(percent, 100), now)
        }
    }

    /// The part of its packets that the link loses, if that makes it lossy.
    package func lossyPercent(now: UInt64) -> UInt64? {
        found.flatMap { now < $0.at + ServerLimits.harmMilliseconds ? $0.percent : nil }
    }
}
