internal import CConcordLinux

/// What the kernel has counted on a TCP connection since it began. The counts of packets wrap around.
package struct TCPDelivery: Sendable {
    package var acknowledgedBytes: UInt64 = 0
    /// The packets with data, and those of them that were repetitions.
    package var sentPackets: UInt32 = 0
    package var resentPackets: UInt32 = 0
    /// The repetitions that were needless, because the other side had the data already.
    package var duplicatePackets: UInt32 = 0

    package init() {}
}

extension StreamSocket {
    /// All counts are 0 if the kernel does not tell.
    package var delivery: TCPDelivery {
        let counts = concord_read_delivery(number)
        var delivery = TCPDelivery()
        delivery.acknowledgedBytes = counts.acknowledged_bytes
        delivery.sentPackets = counts.sent_packets
        delivery.resentPackets = counts.resent_packets
        delivery.duplicatePackets = counts.duplicate_packets
        return delivery
    }
}
