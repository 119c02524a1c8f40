internal import ConcordBytes
internal import ConcordLinux
internal import ConcordModel
internal import ConcordReplica
internal import ConcordZooKeeper

/// The sockets of the ZooKeeper port, served by the event loop.
final class ZooKeeperServer {
    private final class Client {
        let socket: StreamSocket
        let address: String
        let connection: ZooKeeperConnection
        var interest = Interest.readable

        init(_ socket: consuming StreamSocket, key: UInt64, address: String, now: UInt64) {
            self.socket = socket
            self.address = address
            connection = ZooKeeperConnection(
                key: key, address: address, randomBytes: SystemRandom.bytes(count: 16), now: now)
        }
    }

    let frontEnd: ZooKeeperFrontEnd
    let listener: Listener
    /// When the member last lost its leader; `nil` while it has one.
    var leaderlessSince: UInt64?
    private let poller: Poller
    private let tls: ServerTLS.Port?
    private let connectionsPerAddress: Int
    private var clients = SlotMap<Client>()
    private var addresses: [String: Int] = [:]
    /// The time that TLS handshakes have taken in this turn.
    private var handshakeNanoseconds: UInt64 = 0

    init(
        listener: Listener, settings: ZooKeeperSettings, tls: ServerTLS.Port?, connectionsPerAddress: Int?,
        poller: Poller
    ) {
        frontEnd = ZooKeeperFrontEnd(settings: settings, requestID: RequestID.init(zooKeeperNumber:))
        (self.listener, self.poller, self.tls) = (listener, poller, tls)
        self.connectionsPerAddress = connectionsPerAddress ?? .max
    }

    var nextDeadline: UInt64 { min(frontEnd.nextDeadline, listener.resumesAt ?? .max) }

    func accept(_ socket: consuming StreamSocket, now: UInt64) {
        guard let address = socket.remoteHost?.description else { return }
        guard clients.count < ZooKeeperLimits.connectionsMax, addresses[address, default: 0] < connectionsPerAddress
        else {
            return frontEnd.report(address, "there are too many connections")
        }
        let key = clients.reserve()
        let token = Token(.zooKeeperConnection, key: key).rawValue
        guard (try? poller.loop.watch(socket.number, token: token, interest: .readable)) != nil else {
            return clients.remove(key)
        }
        let client = Client(socket, key: key, address: address, now: now)
        clients.fill(key, with: client)
        addresses[client.address, default: 0] += 1
        frontEnd.add(client.connection)
    }

    func handle(_ event: ReadyDescriptor, scratch: borrowing ScratchBuffer) {
        guard let client = clients[Token(rawValue: event.token).key] else { return }
        if event.isReadable, client.connection.wantsInput {
            guard receive(from: client, scratch: scratch) else { return drop(client) }
        } else if event.isClosed {
            return drop(client)
        }
        if event.isWritable { send(to: client) }
    }

    /// - Returns: false if the connection has failed.
    private func receive(from client: Client, scratch: borrowing ScratchBuffer) -> Bool {
        let (connection, isHandshaking) = (client.connection, client.socket.isHandshaking)
        // A handshake that must wait is reported again by the next poll.
        guard !isHandshaking || handshakeNanoseconds < ServerLimits.handshakeNanosecondsPerTurn else { return true }
        let start = isHandshaking ? SystemClock.monotonicNanoseconds() : 0
        let result = client.socket.receive(into: &connection.input, scratch: scratch)
        if isHandshaking {
            handshakeNanoseconds += SystemClock.monotonicNanoseconds() - start
            connection.lacksTLS = tls?.isRequired == true && client.socket.tls?.stage == .plaintext
            if let name = client.socket.tls?.peer?.name {
                connection.certificate = .init(certificate: Array(name.utf8))
            }
            if let failure = client.socket.tls?.failure { frontEnd.report(client.address, "TLS: \(failure)") }
            if isDistrusted(client) { return false }
        }
        switch result {
        case .failed: return false
        case .blocked: return true
        case .ended: connection.hasInputEnded = true
        case .moved: break
        }
        frontEnd.wake(connection)
        return true
    }

    /// Sends the output of this turn.
    func flush() {
        handshakeNanoseconds = 0
        for connection in frontEnd.takeDirty() {
            if let client = clients[connection.key] { send(to: client) }
        }
    }

    private func send(to client: Client) {
        let connection = client.connection
        if !connection.output.isEmpty {
            switch client.socket.send(from: &connection.output) {
            case .failed, .ended: return drop(client)
            case .moved: if connection.hasWaitingRequests { frontEnd.wake(connection) }
            case .blocked: break
            }
        }
        guard connection.stage == .open || connection.stage == .closing && !connection.output.isEmpty else {
            if connection.stage == .closing { client.socket.shutdownWrite() }
            return drop(client)
        }
        var interest: Interest = connection.wantsInput ? .readable : []
        if !connection.output.isEmpty { interest.insert(.writable) }
        guard interest != client.interest else { return }
        client.interest = interest
        let token = Token(.zooKeeperConnection, key: connection.key).rawValue
        if (try? poller.loop.change(client.socket.number, token: token, interest: interest)) == nil { drop(client) }
    }

    private func drop(_ client: Client) {
        frontEnd.remove(client.connection)
        clients.remove(client.connection.key)
        addresses[client.address] = addresses[client.address].flatMap { $0 > 1 ? $0 - 1 : nil }
    }

    /// Closes the connections whose client certificate has expired, or whose authority has been removed.
    func closeDistrusted() {
        for client in clients.elements where isDistrusted(client) { drop(client) }
    }

    private func isDistrusted(_ client: Client) -> Bool {
        guard let peer = client.socket.tls?.peer, let tls else { return false }
        return peer.expiry < Certificate.now || !tls.source.current.hasAuthority(of: peer)
    }
}

extension RequestID {
    /// A request id embeds the slot of its client connection. No connection has this one.
    private static var zooKeeperSlot: UInt64 { 1 << SlotMap<ClientConnection>.indexBits - 17 }

    fileprivate init(zooKeeperNumber number: UInt64) {
        self.init(number << SlotMap<ClientConnection>.indexBits | RequestID.zooKeeperSlot)
    }

    var isFromZooKeeper: Bool { SlotMap<ClientConnection>.index(of: rawValue) == RequestID.zooKeeperSlot }
}
