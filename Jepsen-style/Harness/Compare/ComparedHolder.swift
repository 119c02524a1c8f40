import Foundation

/// A client that keeps a lease alive on connections of its own, as the holder of a lock does.
struct ComparedHolder: Sendable {
    static let ttl = Duration.seconds(10)
    private static let retryInterval = Duration.milliseconds(100)

    private let client: EtcdCaller
    private let ports: [UInt16]
    private let lease: UInt64
    private let grantedAt: ContinuousClock.Instant

    /// - Parameter ports: the members, in the order in which to try them.
    init(client: EtcdCaller, ports: [UInt16]) throws {
        self.client = client
        self.ports = ports
        grantedAt = .now
        guard let lease = client.grant(Self.ttl, at: ports, within: ScheduledLoad.deadline) else {
            throw RunError("a holder got no lease")
        }
        self.lease = lease
    }

    /// Renews after a third of the TTL, and turns to the next member after an error or another third.
    /// - Returns: `false` if the holder had to stop: its lease was gone, or a TTL had passed since it sent the last
    ///   renewal that succeeded.
    func hold(until end: ContinuousClock.Instant) -> Bool {
        var ports = ports
        var renewedAt = grantedAt
        while true {
            Thread.sleep(forTimeInterval: Self.retryInterval / .seconds(1))
            client.refresh()
            let now = ContinuousClock.now
            if renewedAt + Self.ttl <= min(now, end) { return false }
            if now >= end { return true }
            guard now >= renewedAt + Self.ttl / 3 else { continue }
            switch client.renew(lease, at: ports, within: min(Self.ttl / 3, renewedAt + Self.ttl - now)) {
            case true?: renewedAt = now
            case false?: return false
            case nil: ports.append(ports.removeFirst())
            }
        }
    }
}
