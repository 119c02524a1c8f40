/// Something that the library has done or noticed in the background. See `ConcordClient.Options.onEvent`.
public struct ConcordEvent: Hashable, Sendable {
    /// What has happened. Later releases may add kinds.
    public struct Kind: RawRepresentable, Hashable, Sendable {
        /// A name for logs and metrics, such as `lease_lost`.
        public let rawValue: String

        /// Creates a kind from its name.
        public init(rawValue: String) {
            self.rawValue = rawValue
        }
    }

    /// How much attention an event needs. The raw values are those of swift-log's `Logger.Level`.
    public enum Level: String, Hashable, Sendable {
        /// The library has dealt with it.
        case info
        /// The program is affected if this goes on.
        case warning
        /// The program is affected.
        case error
    }

    /// What has happened.
    public let kind: Kind
    /// How much attention it needs.
    public let level: Level
    /// One sentence for people. Its wording can change.
    public let message: String
    /// The kind under the key `event`, and the details that the kind documents. It holds no token and no node's value.
    public let metadata: [String: String]

    init(_ kind: Kind, _ level: Level, _ message: String, _ details: [String: String]) {
        self.kind = kind
        self.level = level
        self.message = message
        metadata = details.merging(["event": kind.rawValue]) { $1 }
    }
}

extension ConcordEvent: CustomStringConvertible {
    /// The message.
    public var description: String { message }
}

extension ConcordEvent.Kind: CustomStringConvertible {
    /// The raw value.
    public var description: String { rawValue }

    /// A call, lock request or stream has failed at `endpoint` for a `reason`, and is tried again. Further failures
    /// at that member are not reported until some request has succeeded.
    public static let retry = Self(rawValue: "retry")
    /// Every member has failed, the last one at `endpoint`, and no request has succeeded for 2 s. `reason` has each
    /// member's. An outage is reported once.
    public static let clusterUnavailable = Self(rawValue: "cluster_unavailable")
    /// `endpoint` has ended an outage of that many `seconds`.
    public static let clusterAvailable = Self(rawValue: "cluster_available")
    /// Calls or a lease's renewals are now answered by `endpoint` instead of `previous`.
    public static let memberChanged = Self(rawValue: "member_changed")
    /// One renewal of `lease` has failed at `endpoint` for a `reason`. Others follow while the lease lasts, and
    /// their failures at that member are not reported until some request has succeeded.
    public static let renewalFailed = Self(rawValue: "renewal_failed")
    /// `lease`, or the lock or node at `path`, is lost for a `reason`, and its scope is cancelled.
    public static let leaseLost = Self(rawValue: "lease_lost")
    /// `instance` of `service` is registered, at first or again.
    public static let registered = Self(rawValue: "registered")
    /// `instance` of `service` cannot be registered or drained for a `reason`. Each outage is reported once.
    public static let registrationFailing = Self(rawValue: "registration_failing")
    /// The local `check` of `instance` of `service` has a new `status`.
    public static let checkChanged = Self(rawValue: "check_changed")
    /// `instance` of `service` is being taken out of the list.
    public static let draining = Self(rawValue: "draining")
    /// The handler was too slow, and has missed `count` events.
    public static let eventsDropped = Self(rawValue: "events_dropped")
}
