internal import ConcordBytes
internal import ConcordGateway
internal import ConcordLinux

/// A client's socket and the channel that it feeds.
final class StreamLink {
    let socket: StreamSocket
    let channel: Channel
    let openedAt: UInt64
    /// Since when the write side is shut down, and input is read and discarded. Closing a socket with unread input
    /// would reset the connection and could lose the last response (RFC 9112 §9.6).
    var lingersSince: UInt64?
    var interest = Interest.readable
    /// Whether reading is paused until the TLS handshake has its turn.
    var isInHandshakeQueue = false
    var handshakeStepsCount = 0
    var isInReserve = false
    /// Whether the socket has followed `Channel.resetsIfCutShort`.
    var resetsOnClose = false {
        didSet { socket.resetOnClose(resetsOnClose) }
    }
    /// The result of a read by an I/O thread, until `receive` returns it.
    private var receivedAhead: Int??

    init(_ socket: consuming StreamSocket, _ channel: Channel, now: UInt64) {
        self.socket = socket
        self.channel = channel
        openedAt = now
    }

    var hasReceivedAhead: Bool { receivedAhead != nil }

    /// Whether the port would read from the socket at once.
    var mayReceiveAhead: Bool {
        interest == .readable && channel.stage == .open && channel.input.isEmpty && !channel.isOccupied
            && !channel.isRunnable && !channel.isReadPaused && !socket.isHandshaking && !hasReceivedAhead
    }

    /// The events that the link can handle now.
    var wantedInterest: Interest {
        guard lingersSince == nil else { return .readable }
        if isInHandshakeQueue, socket.tls?.hasSentHello == false { return .ended }
        let reads = channel.stage == .open && channel.wantsInput && !channel.hasInputEnded && !isInHandshakeQueue
        return Interest(reads: reads, writes: !channel.output.isEmpty)
    }

    /// - Returns: the number of bytes received, or `nil` on end of stream or error.
    func receive(scratch: borrowing ScratchBuffer) -> Int? {
        if let result = receivedAhead.take() { return result }
        switch socket.receive(into: &channel.input, scratch: scratch) {
        case .moved(let count):
            channel.receivedBytes += UInt64(count)
            return count
        case .blocked: return 0
        case .ended, .failed: return nil
        }
    }

    func receiveAhead(scratch: borrowing ScratchBuffer) { receivedAhead = .some(receive(scratch: scratch)) }

    /// Sends buffered output until the socket would block.
    /// - Returns: false if the connection has failed.
    func send(now: UInt64) -> Bool {
        while !channel.output.isEmpty {
            switch socket.send(from: &channel.output) {
            case .moved(let count):
                channel.lastSent = now
                channel.sentBytes += UInt64(count)
            case .blocked, .ended: return true
            case .failed: return false
            }
        }
        return true
    }
}
