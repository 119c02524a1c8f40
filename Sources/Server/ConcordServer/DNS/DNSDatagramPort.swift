internal import ConcordBytes
internal import ConcordDNS
internal import ConcordLinux

/// A DNS connection over TCP (RFC 7766). Its queries are answered one at a time, so it buffers at most one response.
final class DNSConnection {
    enum Progress {
        case query([UInt8])
        case waiting
        case ended
    }

    /// When the connection was opened or last completed a query. Partial queries do not keep it open.
    private(set) var lastActive: UInt64
    let token: Token
    private let socket: StreamSocket
    private let poller: Poller
    private var input = ByteQueue()
    private var output = ByteQueue()
    private var awaitsResponse = false

    init(_ socket: consuming StreamSocket, key: UInt64, poller: Poller, now: UInt64) throws(SystemError) {
        token = Token(.dnsConnection, key: key)
        lastActive = now
        self.poller = poller
        try poller.loop.watch(socket.number, token: token.rawValue, interest: .readable)
        self.socket = socket
    }

    /// Sends the buffered response, and then reads up to the end of the next query.
    func advance(scratch: borrowing ScratchBuffer, now: UInt64) -> Progress {
        if awaitsResponse { return wait(for: []) }
        if case .failed = socket.send(from: &output) { return .ended }
        guard output.isEmpty else { return .waiting }
        while true {
            if input.count >= 2 {
                let length = Int(input[0]) << 8 | Int(input[1])
                guard length <= DNSLimits.queryBytesMax else { return .ended }
                if input.count >= 2 + length {
                    input.consume(2)
                    (awaitsResponse, lastActive) = (true, now)
                    return .query(input.take(length))
                }
            }
            switch socket.receive(into: &input, scratch: scratch) {
            case .moved: continue
            case .blocked: return wait(for: .readable)
            case .ended, .failed: return .ended
            }
        }
    }

    /// Buffers the response. The socket's next event sends it.
    func respond(_ message: [UInt8]) {
        output.append([UInt8(message.count >> 8), UInt8(message.count & 0xFF)] + message)
        awaitsResponse = false
        // If this fails, the connection times out.
        _ = wait(for: .writable)
    }

    private func wait(for interest: Interest) -> Progress {
        (try? poller.loop.change(socket.number, token: token.rawValue, interest: interest)) == nil ? .ended : .waiting
    }
}
