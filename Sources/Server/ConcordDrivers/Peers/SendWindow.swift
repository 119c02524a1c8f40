/// How many bytes may wait for a link where no heartbeat can pass them any more: in the socket, and in the buffer before it.
///
/// It is what the link has lately carried in about 25 ms. That keeps a wide link busy between two turns of the event
/// loop, and costs a heartbeat little on a narrow one.
package struct SendWindow {
    private static let intervalMilliseconds: UInt64 = 100

    private var interval: UInt64 = 0
    private var sent = (previous: 0, current: 0)
    /// A power of two, so that it seldom changes.
    package private(set) var carriedBytes = ServerLimits.peerWindowBytes.lowerBound

    package init() {}

    package var bytes: Int { min(carriedBytes, ServerLimits.peerUnsentBytesMax) }

    /// How many bytes may be unacknowledged. TCP alone would fill the network's queue, where all lanes wait alike. One
    /// window for each 10 ms of the empty link's round trip carries more than twice the rate that the window stands for.
    package func unacknowledgedMax(roundTripMicroseconds: Int) -> Int {
        carriedBytes * (2 + roundTripMicroseconds / 10_000)
    }

    package mutating func record(sent count: Int, now: UInt64) {
        let present = now / SendWindow.intervalMilliseconds
        if present != interval { sent = (present == interval + 1 ? sent.current : 0, 0) }
        interval = present
        sent.current += count
        let range = ServerLimits.peerWindowBytes
        let wanted = min(max(max(sent.previous, sent.current) / 4, range.lowerBound), range.upperBound)
        carriedBytes = 1 << (Int.bitWidth - 1 - wanted.leadingZeroBitCount)
    }
}
