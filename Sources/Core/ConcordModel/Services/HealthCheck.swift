/// A health check, as registered.
package struct CheckDefinition: Hashable, Sendable {
    package enum Source: Hashable, Sendable {
        /// The members probe a target.
        case probed(Probe, ProbeSchedule)
        /// A client reports the status. With a TTL, the check fails when the reports stop.
        case reported(ttlMilliseconds: UInt64?)
    }

    /// Unique within the instance.
    package var name: String
    package var source: Source
    /// The status until the first result.
    package var initialStatus: CheckStatus

    package init(name: String, source: Source, initialStatus: CheckStatus = .failing) {
        self.name = name
        self.source = source
        self.initialStatus = initialStatus
    }
}

/// How often a check is probed, and how many rounds in a row change its status.
package struct ProbeSchedule: Hashable, Sendable {
    package var intervalMilliseconds: UInt64
    package var fall: Int
    package var rise: Int

    package init(
        intervalMilliseconds: UInt64 = HealthLimits.defaultIntervalMilliseconds, fall: Int = HealthLimits.defaultFall,
        rise: Int = HealthLimits.defaultRise
    ) {
        self.intervalMilliseconds = intervalMilliseconds
        self.fall = fall
        self.rise = rise
    }
}

/// A check with its replicated status.
package struct HealthCheck: Equatable, Sendable {
    package var definition: CheckDefinition
    /// The revision that registered this definition. A result names it, so that it never changes a newer check.
    package var definedAt: Revision
    package var status: CheckStatus
    /// Why the status last changed.
    package var reason = ""
    /// Whether the check has had a result. The first one counts at once.
    package var hasResult = false
    /// When the status last changed, on the cluster clock.
    package var changedAt: UInt64

    package init(definition: CheckDefinition, definedAt: Revision, changedAt: UInt64) {
        self.definition = definition
        self.definedAt = definedAt
        status = definition.initialStatus
        self.changedAt = changedAt
    }
}

/// The health of a service instance.
package struct InstanceHealth: Equatable, Sendable {
    package var checks: [HealthCheck] = []
    /// How long a check may be `failing` before the instance is removed; `nil` means for ever.
    package var removeAfterMilliseconds: UInt64?
    /// When a listed instance became `unreachable`, on the cluster clock. Panic lists only instances that have this
    /// time. A `failing` check, a recovery and `HealthChange.endGrace` clear it.
    package var unreachableSince: UInt64?

    package init() {}
}

/// A change of an instance's health that only the leader proposes.
package struct HealthChange: Equatable, Sendable {
    package enum Kind: Equatable, Sendable {
        /// Ignored unless the check is probed and was defined at that revision.
        case status(check: String, definedAt: Revision, CheckStatus, reason: String)
        /// Clears `unreachableSince`. Ignored unless the panic grace has passed on the cluster clock.
        case endGrace
        /// Deletes the instance. Ignored unless a check has been `failing` for `remove_after` on the cluster clock.
        case remove
    }

    package var instance: ServiceInstanceKey
    package var kind: Kind

    package init(_ instance: ServiceInstanceKey, _ kind: Kind) {
        self.instance = instance
        self.kind = kind
    }
}
