package import ConcordModel
package import ConcordState

// What the front end needs from the member that runs it, and what it reports. Times are milliseconds on a monotonic clock.

package struct ZooKeeperSettings: Sendable {
    /// The timeouts that a session may have. The default is ZooKeeper's, 2 to 20 ticks of two seconds.
    package var sessionMilliseconds: ClosedRange<UInt64> = 4000...40_000
    /// How long a container stays after its last child has gone.
    package var containerDelayMilliseconds: UInt64 = 5000
    /// For the four-letter words.
    package var build = ""
    package var port: UInt16 = 0

    package init() {}
}

/// The member at one moment between two entries. It must not be kept, or the next write would copy the state's pages.
package struct ZooKeeperMember: Sendable {
    package enum Mode: Sendable {
        case leader, follower, observer, standalone
    }

    package var state: StateMachine
    /// The member's estimate of the cluster clock, for the expiry of tokens.
    package var clusterClock: UInt64
    /// `nil` while no leader is known.
    package var mode: Mode?
    /// Why the member serves no sessions, if it does not.
    package var refusal: String?
    /// Whether nobody may read or write until the cluster has its first token.
    package var awaitsFirstToken = false

    package init(state: StateMachine, clusterClock: UInt64, mode: Mode?) {
        (self.state, self.clusterClock, self.mode) = (state, clusterClock, mode)
    }
}

/// A write, or a request that was refused because of who sent it.
package struct ZooKeeperAuditRecord: Sendable {
    package let principal: Principal
    package let address: String
    package let operation: String
    package let path: String
    /// The position of the request in its command.
    let request: Int
    /// `ok`, `unknown`, `refused`, or the name of ZooKeeper's error.
    package internal(set) var result = "ok"
    package private(set) var isDenial = false

    init(principal: Principal, address: String, operation: String, path: String, request: Int) {
        (self.principal, self.address, self.operation) = (principal, address, operation)
        (self.path, self.request) = (path, request)
    }

    mutating func fail(_ error: ZooKeeperError) {
        (result, isDenial) = ("\(error)", error == .noAuth || error == .authFailed)
    }
}

/// The totals since the member started.
package struct ZooKeeperCounters: Sendable {
    package internal(set) var packetsReceived: UInt64 = 0
    package internal(set) var packetsSent: UInt64 = 0
    package internal(set) var notifications: UInt64 = 0
    private(set) var latency = (count: UInt64(0), min: UInt64(0), sum: UInt64(0), max: UInt64(0))

    mutating func countReply(after milliseconds: UInt64) {
        packetsSent += 1
        latency.min = latency.count == 0 ? milliseconds : min(latency.min, milliseconds)
        latency.max = max(latency.max, milliseconds)
        (latency.count, latency.sum) = (latency.count + 1, latency.sum + milliseconds)
    }
}
