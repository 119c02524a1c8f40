import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica

/// The ZooKeeper state of a channel.
final class ZooKeeperConnection {
    /// A request that has not been answered yet.
    struct Pending {
        let xid: Int32
        var request: Request
        let bytesCount: Int
        var call: Call
        /// The read barrier that must complete first; 0 if none.
        var barrier: UInt64
        /// Whether the token's rate limit has counted the request.
        var isAdmitted = false
        /// What the log made of a write, or of the start or end of a session.
        var result: ZNodeResult?
        /// The revision right after a write, or that of the state from which the worker answers a read.
        var revision: Revision?
        /// The worker's reply to a large read.
        var reply: (packet: [UInt8], error: ZooKeeperError?)?
        /// The steps of a large write, once the worker has checked them.
        var resolved: [ZNodeStep]?

        var isLargeWrite: Bool {
            guard bytesCount > ZooKeeperLimits.inlineWriteBytesMax, case .write(let steps, _) = request else {
                return false
            }
            return steps.reduce(bytesCount) { $0 - $1.valueCount } > ZooKeeperLimits.inlineWriteBytesMax
        }
    }

    /// A SASL login that is under way.
    enum Login {
        // These wait for the client's response.
        case digest(DigestMD5)
        case kerberos(KerberosLogin)
        /// The thread for Kerberos has worked on the first request, which has not been answered yet.
        case stepped(KerberosLogin.Step)
    }

    /// Unlike the channel's key, this is unique among all ports.
    let id: UInt64
    let channel: Channel
    let address: String
    /// The caller to whom the session belongs: the client's certificate, or that of the port.
    var owner = Principal.anonymous
    /// The token that the client has shown as a password.
    var token: Principal?
    private(set) var identities: [ACLIdentity]
    var login: Login?
    /// The leader's view of the members, once `mntr` has asked for it.
    var members: [ClusterView.Member]?
    var queue: ArraySlice<Pending> = []
    /// The notifications that wait for the replies to earlier writes, so that a client learns of both in their order.
    private var held: ArraySlice<(revision: Revision, packet: [UInt8])> = []
    /// What `stat` and `cons` show of this connection.
    var packets: (received: UInt64, sent: UInt64) = (0, 0)
    var hasGreeted = false
    /// Whether a command of this connection is on its way through the log, or the worker answers a read. There is never
    /// more than one of these, which keeps the requests in order.
    var isWaiting = false
    /// Requests wait until this time, after overload or because of a rate limit.
    var notBefore: UInt64 = 0
    var isRunnable = false
    /// What the channel had sent at the last look.
    var sentBytes: UInt64 = 0
    /// Whether the connection waits for a read barrier, or for the end of a burst of notifications.
    var isParked = false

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
    init(id: UInt64, _ channel: Channel, randomBytes: [UInt8], now: UInt64) {
        self.id = id
        self.channel = channel
        password = randomBytes
        heardAt = now
        // A socket for both IP versions shows an IPv4 client like this.
        let address = channel.origin.address ?? ""
        self.address = address.hasPrefix("::ffff:") && address.contains(".") ? String(address.dropFirst(7)) : address
        identities = [ACLIdentity(.ip, Array(self.address.utf8))]
    }

    var isOpen: Bool { channel.stage == .open }
    var principal: Principal { token ?? owner }
    var unsentBytes: Int { channel.unsentBytes + channel.held.responses }

    /// - Returns: false if the connection has too many identities.
    func add(_ identity: ACLIdentity) -> Bool {
        if identities.contains(identity) { return true }
        guard identities.count < ZNodeLimits.identitiesMax else { return false }
        identities.append(identity)
        return true
    }

    func enqueue(_ pending: Pending) {
        queue.append(pending)
        channel.held.requests += pending.bytesCount + ZooKeeperLimits.pendingBytes
    }

    func removeFirstRequest() {
        channel.held.requests -= queue.removeFirst().bytesCount + ZooKeeperLimits.pendingBytes
        if queue.isEmpty { queue = [] }
        if queue.first?.revision == nil { releaseNotifications() }
    }

    func discardRequests() {
        channel.input = ByteQueue()
        channel.held.requests = 0
        queue = []
        releaseNotifications()
    }

    func send(notification packet: [UInt8], of revision: Revision) {
        guard queue.first?.revision != nil else { return channel.append(broadcast: packet) }
        held.append((revision, packet))
        channel.held.responses += packet.count
    }

    /// Sends the notifications that have waited, up to `revision`, or all of them.
    func releaseNotifications(through revision: Revision? = nil) {
        while let first = held.first, first.revision <= revision ?? first.revision {
            channel.append(first.packet)
            channel.held.responses -= first.packet.count
            held = held.count == 1 ? [] : held.dropFirst()
        }
    }

    /// Whether a request may be waiting for the output to drain.
    var hasWaitingRequests: Bool { !queue.isEmpty && !isWaiting && !isParked }

    func hasRoomForRequests(in gateway: Gateway) -> Bool {
        // Until it has a session, a client gets one request's worth of memory.
        guard attachment != nil else { return !hasGreeted || channel.input.count <= ZooKeeperLimits.greetingBytesMax }
        guard queue.isEmpty || !gateway.exceedsRequestBytes(for: channel) else {
            return channel.held.requests < OverloadLimits.smallBytes
        }
        return queue.count < ZooKeeperLimits.queuedRequestsMax
            && channel.held.requests < ZooKeeperLimits.queuedBytesMax
    }

    /// Whether the session outlives the two thirds of its timeout for which a client trusts a reply.
    func isSessionFresh(now: UInt64) -> Bool { renewedAt.map { now - $0 < timeoutMilliseconds / 3 } ?? false }
}
