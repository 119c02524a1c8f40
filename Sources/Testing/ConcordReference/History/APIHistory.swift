/// Everything that a run's clients sent and received, and the log that the cluster committed.
package struct APIHistory {
    package var calls: [APICall] = []
    package var zooKeeper: [ZooKeeperConversation] = []
    package var commands: [CommandConversation] = []
    package var processes: [ProcessRecord] = []
    /// The first has index 1.
    package var log: [LogEntry] = []
    /// The times without any fault, in which every answer is due at once.
    package var calmTimes: [ClosedRange<Int>] = []
    /// How long a healthy cluster may take for an answer, in microseconds.
    package var slack = 30_000
    /// Whether no member's clock is off by more than 1 %.
    package var hasTrueClocks = true
    /// Whether the members' limits are so low that they may refuse anything as overload.
    package var mayShed = false
    /// Whether clients of etcd and Consul use the cluster too.
    package var hasGuests = false
    package var containerDelayMilliseconds = 0

    /// What the members are started with.
    package static let sessionMilliseconds = 400...1500
    package static let allowedHosts = ["https://Concord.example.:7400/x", "*.pods.example"]
    package static let allowedOrigin = "https://console.example:443/"
    package static let openAPI = Array("openapi: 3.1.0\n".utf8)

    package init() {}
}

/// When something happened, and what the cluster had done by then.
package struct Moment: Sendable {
    /// Virtual microseconds.
    package let time: Int
    /// The number of committed entries.
    package let index: Int
    /// The highest index that the client's member has ever applied.
    let localIndex: Int
    /// The highest estimate of the cluster clock on any member.
    let clock: Int

    package init(time: UInt64, index: Int, localIndex: Int, clock: UInt64) {
        self.time = Int(time)
        self.index = index
        self.localIndex = localIndex
        self.clock = Int(clock)
    }
}

package struct LogEntry {
    let epoch: Int
    let clock: Int
    let committedAt: Int
    package var commands: [LoggedCommand] = []

    package init(epoch: UInt64, clock: UInt64, committedAt: UInt64) {
        self.epoch = Int(epoch)
        self.clock = Int(clock)
        self.committedAt = Int(committedAt)
    }
}

/// A command in the log. Of a client's command, the model learns only which request it came from.
package struct LoggedCommand {
    package struct Wait {
        let lock: String
        let lease: Int
        let deadline: Int

        package init(lock: String, lease: UInt64, deadline: UInt64) {
            self.lock = lock
            self.lease = Int(lease)
            self.deadline = Int(deadline)
        }
    }

    package struct Timer: Equatable {
        let revision: Int
        let position: Int

        package init(revision: Int, position: Int) {
            self.revision = revision
            self.position = position
        }
    }

    /// Tells the writes of a ZooKeeper connection apart.
    package struct StepLabel: Equatable {
        let path: String
        let value: [UInt8]?

        package init(path: String, value: [UInt8]?) {
            self.path = path
            self.value = value
        }
    }

    package enum Action {
        /// A copy of an earlier command, or one that concerns only the members.
        case none
        /// One of these calls. `operation` is equal for requests that ask for the same thing.
        case call([APICall], operation: Int)
        case direct(APIRequest)
        /// A command of etcd's or Consul's clients. It may take revisions, and must change nothing else here.
        case ofGuest
        case expireLeases([Int], timers: [Timer])
        case expireWaits([Wait])
        case expireNodes, expireMessages, expireTokens
        case removeInstances([(service: String, id: String)])
        case openSession(ttlMilliseconds: Int)
        case resumeSession(Int)
        case closeSession(Int, attachment: Int)
        /// An invalid step has no label.
        case writeInSession(Int, attachment: Int, requests: [[StepLabel?]])
    }

    let action: Action
    let wallMilliseconds: Int
    /// The product's revision after the command, which the model's must equal.
    let revision: Int
    /// The oldest revision in the product's history after the command.
    let floor: Int
    /// The token with the digest that the command stores, if a client has received it.
    package var issuedToken: String?
    /// Whether the product did not know its idempotency key or its client.
    package var lacksRetryRecord = false
    /// Whether the member has passed a lease's `Concord-Lock` on, as it does once it knows of feature level 7.
    package var hasFirstLock = false
    /// The feature level at which it is applied.
    package var featureLevel = Int.max
    /// In a run with guests, all leases whose expiry by this command takes a revision.
    package var expiredLeases: [Int] = []
    /// The leader's wall clock, if the command starts a run.
    package var leaderMilliseconds: Int?

    package init(_ action: Action, wallMilliseconds: UInt64, revision: UInt64, floor: UInt64) {
        self.action = action
        self.wallMilliseconds = Int(wallMilliseconds)
        self.revision = Int(revision)
        self.floor = Int(floor)
    }
}
