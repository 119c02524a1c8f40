import ConcordModel
import ConcordDrivers
import ConcordLinux
import ConcordRaft
import ConcordReplica
import ConcordText

/// Two peer networks on loopback, of which one dials the other. Time stands still at zero, so a dial that backs off is
/// never repeated.
final class PeerPair {
    private(set) var dialer: PeerNetwork
    let acceptor: PeerNetwork
    /// The time of the acceptor.
    var now: UInt64 = 0
    /// The dialer's earlier run, whose connection stays open as long as this is set.
    var earlier: PeerNetwork?
    private var dialerPoller: Poller
    private let acceptorPoller: Poller
    private let listener: ListeningSocket
    private let scratch = ScratchBuffer()
    private var ready: [ReadyDescriptor] = []

    /// Each list holds the current secret, and optionally the previous one.
    init(dialerSecrets: [String] = ["new"], acceptorSecrets: [String] = ["new"]) throws {
        let address = try SocketAddress.resolve(HostAndPort(host: "127.0.0.1", port: 0))[0]
        dialerPoller = try Poller()
        acceptorPoller = try Poller()
        dialer = try PeerPair.network(1, dialerSecrets, dialerPoller)
        acceptor = try PeerPair.network(2, acceptorSecrets, acceptorPoller)
        listener = try ListeningSocket(address, name: "loopback")
        dialer.setTargets(["127.0.0.1:\(try listener.localPort())"], now: 0)
    }

    /// Replaces the dialer with another run of the same member.
    func startRun(boot: UInt64, address: String) throws {
        earlier = dialer
        dialerPoller = try Poller()
        dialer = try PeerPair.network(1, ["new"], dialerPoller)
        dialer.credentials.identity.boot = boot
        dialer.credentials.identity.peerAddress = address
        dialer.setTargets(["127.0.0.1:\(try listener.localPort())"], now: 0)
        acceptor.events = []
    }

    private static func network(_ id: UInt128, _ secrets: [String], _ poller: Poller) throws
        -> PeerNetwork
    {
        let identity = PeerIdentity(
            id: MemberID(id), name: "m\(id)", boot: 1, peerAddress: "m\(id):1", clientURL: "http://m",
            featureLevel: ModelLimits.featureLevel,
            build: "test", clusterID: nil)
        let keys = secrets.map { Array($0.utf8) }
        let credentials = PeerCredentials(
            identity: identity, secret: keys[0], previousSecret: keys.dropFirst().first, expectedCluster: nil)
        return try PeerNetwork(poller: poller, credentials: credentials, log: try Logger(minimum: .error), seed: 1)
    }

    /// Runs one turn of the dialer and one of the acceptor.
    /// - Returns: whether the acceptor had anything to read.
    func turn() throws -> Bool {
        dialer.tick(now: 0)
        try dialerPoller.loop.wait(until: SystemClock.monotonicMilliseconds() + 2, into: &ready)
        for event in ready { dialer.handleOutbound(event, scratch: scratch, now: 0) }
        if let socket = try listener.accept() { acceptor.accept(socket, now: now) }
        try acceptorPoller.loop.wait(until: 0, into: &ready)
        for event in ready { acceptor.handleInbound(event, scratch: scratch, now: now) }
        return !ready.isEmpty
    }

    /// Runs until the dialer is connected or backs off, and returns whether it is connected.
    func connect() throws -> Bool {
        for _ in 0..<5000 {
            _ = try turn()
            if !dialer.events.isEmpty { return true }
            if (1...ServerLimits.redialMillisecondsMin).contains(dialer.nextDeadline) { return false }
        }
        throw SystemError.timeout("wait for the handshake")
    }

    /// Gives the acceptor a connection on which nothing is sent.
    func acceptStranger() throws {
        let stranger = try ConnectionDriver.Client(port: try listener.localPort())
        _ = try listener.descriptor.waitReadable(milliseconds: 10_000)
        if let socket = try listener.accept() { acceptor.accept(socket, now: now) }
        withExtendedLifetime(stranger) {}
    }
}
