package import ConcordBytes
package import ConcordModel

/// One client's connection without its socket. The server fills `input` and drains `output`.
package final class ZooKeeperConnection {
    package enum Stage: Sendable {
        case open
        /// The socket is to be closed once `output` is sent.
        case closing
        /// The socket is to be closed at once.
        case closed
    }

    /// A request that has not been answered yet.
    struct Pending {
        let xid: Int32
        let request: Request
        let bytesCount: Int
        let receivedAt: UInt64
        /// The read barrier that must complete first; 0 if none.
        let barrier: UInt64
        /// Whether the token's rate limit has counted the request.
        var isAdmitted = false
        /// What the log made of a write, or of the start or end of a session.
        var result: ZNodeResult?
        /// The revision right after a write.
        var revision: Revision?
    }

    package let key: UInt64
    package let address: String
    package var input = ByteQueue()
    package var output = ByteQueue()
    package internal(set) var stage = Stage.open
    /// Set when the client has finished sending. Its remaining requests are still answered.
    package var hasInputEnded = false
    /// Set if the port requires TLS and the client does not use it.
    package var lacksTLS = false
    /// The name in the client's verified certificate, or anonymous.
    package var certificate = Principal.anonymous

    /// The token that the client has shown in an `auth` request.
    var token: Principal?
    var identities: [ACLIdentity]
    var queue: ArraySlice<Pending> = []
    var queuedBytes = 0
    /// The notifications that wait for the replies to earlier writes, so that a client learns of both in their order.
    private var held: ArraySlice<(revision: Revision, packet: [UInt8])> = []
    private var heldBytes = 0
    var hasGreeted = false
    /// Whether a command of this connection is on its way through the log. There is never more than one, which keeps
    /// the requests in order.
    var isWriting = false
    /// Requests wait until this time, after overload or because of a rate limit.
    var notBefore: UInt64 = 0
    var isRunnable = false
    var isDirty = false
    var awaitsBarrier = false

    /// `nil` until the session has been started or resumed.
    var attachment: SessionAttachment?
    /// The password for a new session, then that of the session.
    var password: [UInt8]
    var timeoutMilliseconds = ZooKeeperLimits.greetingMilliseconds
    /// When the latest packet arrived, or else the connection.
    var heardAt: UInt64
    /// Whether a packet has arrived since the latest renewal was requested.
    var deservesRenewal = false
    var isRenewing = false
    /// When the latest renewal that the leader confirmed was requested.
    var renewedAt: UInt64?
    /// A renewal that has failed is not repeated before this time.
    var renewsAfter: UInt64 = 0
    var isExpired = false

    /// - Parameter randomBytes: 16 bytes from a secure source.
    package init(key: UInt64, address: String, randomBytes: [UInt8], now: UInt64) {
        (self.key, password, heardAt) = (key, randomBytes, now)
        // A socket for both IP versions shows an IPv4 client like this.
        self.address = address.hasPrefix("::ffff:") && address.contains(".") ? String(address.dropFirst(7)) : address
        identities = [ACLIdentity(.ip, Array(self.address.utf8))]
    }

    var principal: Principal { token ?? certificate }

    var unsentBytes: Int { output.count + heldBytes }

    var bufferedBytes: Int { input.count + queuedBytes + unsentBytes }

    func send(notification packet: [UInt8], of revision: Revision) {
        guard queue.first?.revision != nil else { return output.append(packet) }
        held.append((revision, packet))
        heldBytes += packet.count
    }

    /// Sends the notifications that have waited, up to `revision`, or all of them.
    func releaseNotifications(through revision: Revision? = nil) {
        while let first = held.first, first.revision <= revision ?? first.revision {
            output.append(first.packet)
            heldBytes -= first.packet.count
            held = held.count == 1 ? [] : held.dropFirst()
        }
    }

    /// Whether the server should read from the socket.
    package var wantsInput: Bool { stage == .open && !hasInputEnded && hasRoomForRequests }

    /// Whether a request may be waiting for `output` to drain.
    package var hasWaitingRequests: Bool { !queue.isEmpty && !isWriting && !awaitsBarrier }

    var hasRoomForRequests: Bool {
        // Until it has a session, a client gets one request's worth of memory.
        guard attachment != nil else { return !hasGreeted || input.count <= ZooKeeperLimits.greetingBytesMax }
        return queue.count < ZooKeeperLimits.queuedRequestsMax && queuedBytes < ZooKeeperLimits.queuedBytesMax
    }

    /// Whether the session outlives the two thirds of its timeout for which a client trusts a reply.
    func isSessionFresh(now: UInt64) -> Bool { renewedAt.map { now - $0 < timeoutMilliseconds / 3 } ?? false }
}
