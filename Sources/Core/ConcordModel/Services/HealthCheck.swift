/// A health check, as registered.
package struct CheckDefinition: Hashable, Sendable {
    package enum Source: Hashable, Sendable {
        /// The members probe a target.
        case probed(Probe, ProbeSchedule)
        /// A client reports the status. With a TTL, the check fails when the reports stop.
        case reported(ttlMilliseconds: UInt64?)
        /// The agent of the instance's machine probes a target, and reports the status.
        case local(Probe, ProbeSchedule)
    }

    /// Unique within the instance.
    package var name: String
    package var source: Source
    /// The status until the first result.
    package var initialStatus: CheckStatus
    /// What Consul's API shows about the check, as JSON; empty for other checks.
    package var label: [UInt8] = []

    package init(name: String, source: Source, initialStatus: CheckStatus = .failing) {
        self.name = name
        self.source = source
        self.initialStatus = initialStatus
    }

    /// What the members or an agent probe, and how often.
    package var probing: (probe: Probe, schedule: ProbeSchedule)? {
        switch source {
        case .probed(let probe, let schedule), .local(let probe, let schedule): (probe, schedule)
        case .reported: nil
        }
    }

    package var probe: Probe? { probing?.probe }

    /// Whether the members probe the check.
    package var isProbed: Bool { if case .probed = source { true } else { false } }

    package var isLocal: Bool { if case .local = source { true } else { false } }

    /// The check as it is registered through an agent.
    package var localized: CheckDefinition {
        var check = self
        if let (probe, schedule) = probing { check.source = .local(probe, schedule) }
        return check
    }

    package var ttlMilliseconds: UInt64? { if case .reported(let ttl) = source { ttl } else { nil } }

    package var isWellFormed: Bool {
        guard CheckDefinition.isName(name), initialStatus != .unreachable else { return false }
        return hasValidSource && (!isExtended || extendedLabel.count <= HealthLimits.extendedCheckBytesMax)
    }

    /// Whether the check needs `HealthLimits.extendedFeatureLevel`.
    package var isExtended: Bool { source.standIn != nil }

    private var hasValidSource: Bool {
        guard let (probe, schedule) = probing else {
            return ttlMilliseconds.map(HealthLimits.ttlMilliseconds.contains) ?? true
        }
        return probe.isWellFormed && HealthLimits.intervalMilliseconds.contains(schedule.intervalMilliseconds)
            && HealthLimits.rounds.contains(schedule.fall) && HealthLimits.rounds.contains(schedule.rise)
            && schedule.warn.map((1..<schedule.fall).contains) ?? true
    }

    /// A name is a segment of a URL that needs no escaping.
    package static func isName(_ name: String) -> Bool {
        (1...HealthLimits.checkNameBytesMax).contains(name.utf8.count) && name.utf8.first != UInt8(ascii: ".")
            && name.utf8.allSatisfy { $0.isLetterOrDigit || "-_.:".utf8.contains($0) }
    }
}

/// How often a check is probed, and how many rounds in a row change its status.
package struct ProbeSchedule: Hashable, Sendable {
    package var intervalMilliseconds: UInt64
    package var fall: Int
    package var rise: Int
    /// The bad rounds in a row, fewer than `fall`, that turn `passing` into `warning`.
    package var warn: Int?

    package init(
        intervalMilliseconds: UInt64 = HealthLimits.defaultIntervalMilliseconds, fall: Int = HealthLimits.defaultFall,
        rise: Int = HealthLimits.defaultRise, warn: Int? = nil
    ) {
        self.intervalMilliseconds = intervalMilliseconds
        self.fall = fall
        self.rise = rise
        self.warn = warn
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
    /// The same moment in milliseconds since 1970, for display only.
    package var changedWallMilliseconds: UInt64 = 0
    /// Set exactly if `needsHiddenLease`. Every change of status replaces it, so renewing it confirms the status.
    package var hiddenLease: LeaseID?

    package init(definition: CheckDefinition, definedAt: Revision, changedAt: UInt64) {
        self.definition = definition
        self.definedAt = definedAt
        status = definition.initialStatus
        self.changedAt = changedAt
    }

    /// A `failing` check needs none, because expiry would not change it.
    package var needsHiddenLease: Bool { definition.ttlMilliseconds != nil && status.isGood }

    package static let expiredReason = "no report arrived within the ttl"

    /// Cuts a reason to `HealthLimits.reasonBytesMax` at the boundary of a Unicode scalar.
    package static func shortened(_ reason: String) -> String {
        guard reason.utf8.count > HealthLimits.reasonBytesMax else { return reason }
        let bytes = Array(reason.utf8.prefix(HealthLimits.reasonBytesMax + 1))
        return String(decoding: bytes[..<(bytes.lastIndex { $0 & 0xC0 != 0x80 } ?? 0)], as: UTF8.self)
    }
}

extension LeaseID {
    /// Creates the id of the hidden lease that a revision grants to the check at `position`. It lies above every
    /// revision, and only the check records it, so no operation on leases finds it.
    package init(hiddenAt revision: Revision, position: Int) {
        self.init(1 << 63 | (revision.rawValue << 3 | UInt64(position)) & (1 << 62 - 1))
    }

    package var isHidden: Bool { rawValue >> 62 == 2 }
}

/// A change of an instance's health that only the leader proposes.
package struct HealthChange: Equatable, Sendable {
    package enum Kind: Equatable, Sendable {
        /// Ignored unless the check is probed and was defined at that revision.
        case status(check: String, definedAt: Revision, CheckStatus, reason: String)
        /// Clears `unreachableSince`. Ignored unless the panic grace has passed on the cluster clock.
        case endGrace
        /// Deletes the instance. Ignored before its `removalDueAt` on the cluster clock.
        case remove
        /// Ends the grace of an instance that is out of reach, and lets `remove_after` count that time.
        case confirm
    }

    package var instance: ServiceInstanceKey
    package var kind: Kind

    package init(_ instance: ServiceInstanceKey, _ kind: Kind) {
        self.instance = instance
        self.kind = kind
    }
}
