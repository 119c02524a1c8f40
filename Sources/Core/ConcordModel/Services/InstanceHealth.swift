/// The health of a service instance.
package struct InstanceHealth: Equatable, Sendable {
    /// How an instance has come through an agent.
    package enum Source: Sendable { case request, file }

    package var checks: [HealthCheck] = []
    /// How long the instance may be `failing` or gone before it is removed; `nil` means for ever.
    package var removeAfterMilliseconds: UInt64?
    /// When a listed instance became `unreachable`, on the cluster clock. Panic lists only instances that have this
    /// time. A `failing` check, a recovery, `HealthChange.endGrace` and `HealthChange.confirm` clear it.
    package var unreachableSince: UInt64?
    /// Whether the leader has confirmed that the instance is unreachable through no fault of the members.
    package var isGone = false
    /// `nil` unless the instance was registered through Consul's API or an agent.
    package var origin: ConsulOrigin?
    /// `nil` unless the instance was registered through the agent of its node.
    package var source: Source?
    /// When the instance's machine fell silent or left, on the cluster clock. It stays until the machine is back and,
    /// if its agent has an identity, has checked the instance.
    package var silentSince: UInt64?
    /// Whether a check of the whole node in `origin` fails.
    package var isNodeFailing = false

    package init() {}

    /// The machine is shown like a check of this name, which no registered check can have.
    package static let machineCheck = "@machine"
    package static let silentReason = "the machine's agent has fallen silent"

    /// The worst status of the checks and the machine; `passing` if there are none.
    package var status: CheckStatus {
        checks.reduce(isNodeFailing ? .failing : silentSince == nil ? .passing : .unreachable) { max($0, $1.status) }
    }

    /// Whether the machine is silent or a check is `unreachable`, even if another is `failing`.
    package var isOutOfReach: Bool { silentSince != nil || checks.contains { $0.status == .unreachable } }

    /// When `HealthChange.endGrace` becomes valid, on the cluster clock.
    package var graceEndsAt: UInt64? { unreachableSince.map { $0 + HealthLimits.panicGraceMilliseconds } }

    /// When `HealthChange.remove` becomes valid, on the cluster clock.
    package var removalDueAt: UInt64? {
        let forgottenAt = silentSince.map { $0 + MachineLimits.forgottenMilliseconds }
        guard let removeAfterMilliseconds else { return forgottenAt }
        var starts = checks.filter { $0.status == .failing || isGone && $0.status == .unreachable }.map(\.changedAt)
        if isGone, let silentSince { starts.append(silentSince) }
        return [starts.min().map { $0 + removeAfterMilliseconds }, forgottenAt].compactMap { $0 }.min()
    }

    /// Brings the grace and the confirmation in line with a change of the checks or the machine.
    package mutating func settle(wasListed: Bool, clock: UInt64) {
        if !isOutOfReach { isGone = false }
        if status != .unreachable {
            unreachableSince = nil
        } else if wasListed {
            unreachableSince = clock
        }
    }
}
