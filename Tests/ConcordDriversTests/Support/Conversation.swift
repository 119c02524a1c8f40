import ConcordBytes
import ConcordDrivers
import ConcordModel
import ConcordRaft
import ConcordReplica

/// Both sides of a handshake and the bytes in transit between them.
struct Conversation {
    var dialer: Handshake
    var acceptor: Handshake
    var toAcceptor = ByteQueue()
    var toDialer = ByteQueue()
    var dialerResult = Handshake.Progress.needMore
    var acceptorResult = Handshake.Progress.needMore

    init(
        dialer: PeerIdentity = peerIdentity("a"), acceptor: PeerIdentity = peerIdentity("b"),
        dialerSecret: String = "secret",
        acceptorSecret: String = "secret", dialerNonce: UInt8 = 1, acceptorNonce: UInt8 = 2,
        dialerExpects: UInt128? = nil, acceptorExpects: UInt128? = nil
    ) {
        self.dialer = Handshake(
            role: .dialer, identity: dialer, secret: Array(dialerSecret.utf8), nonce: peerNonce(dialerNonce),
            expectedCluster: dialerExpects.map(ClusterID.init), output: &toAcceptor)
        self.acceptor = Handshake(
            role: .acceptor, identity: acceptor, secret: Array(acceptorSecret.utf8), nonce: peerNonce(acceptorNonce),
            expectedCluster: acceptorExpects.map(ClusterID.init), output: &toDialer)
    }

    /// Delivers bytes in both directions until none are left.
    mutating func run() {
        while !toAcceptor.isEmpty || !toDialer.isEmpty {
            if case .needMore = acceptorResult {
                acceptorResult = acceptor.receive(&toAcceptor, output: &toDialer)
            } else {
                toAcceptor.consume(toAcceptor.count)
            }
            if case .needMore = dialerResult {
                dialerResult = dialer.receive(&toDialer, output: &toAcceptor)
            } else {
                toDialer.consume(toDialer.count)
            }
        }
    }
}

func peerNonce(_ byte: UInt8) -> [UInt8] { [UInt8](repeating: byte, count: PeerHello.nonceBytes) }

func peerIdentity(_ name: String, cluster: UInt128? = nil, id: UInt128? = nil) -> PeerIdentity {
    PeerIdentity(
        id: MemberID(id ?? UInt128(name.utf8.first ?? 0)), name: name, boot: 3, peerAddress: "127.0.0.1:7401",
        clientURL: "http://127.0.0.1:7400", featureLevel: ModelLimits.featureLevel, build: "1.0",
        clusterID: cluster.map(ClusterID.init))
}
