/// The defaults and limits of health checks.
package enum HealthLimits {
    package static let featureLevel: UInt16 = 4
    /// The feature level that introduces `HealthChange.confirm`.
    package static let confirmationFeatureLevel: UInt16 = 5
    /// The feature level of extended checks: any method, a body, `ProbeSchedule.warn`, and a TTL above a day.
    package static let extendedFeatureLevel: UInt16 = 7

    /// An instance is one node, so all its checks are rewritten when one changes.
    package static let checksPerInstanceMax = 8
    /// The leader probes this many checks at the default interval with a small part of a core.
    package static let probedChecksMax = 10_000
    /// Each probe in flight holds a descriptor.
    package static let probesInFlightMax = 4096
    /// One for each possible instance. The leader keeps a deadline for each, as it does for a lease.
    package static let ttlChecksMax = 20_000
    /// An entry with this many changes is about as much work as one with the most lease expiries.
    package static let changesPerCommandMax = 1000
    /// This leaves room in a node for the checks and their reasons, whatever the settings say.
    package static let documentBytesMax = 1 << 20
    /// A request's head stays well below what HTTP servers accept.
    package static let headersMax = 16
    /// The longest host, path, header name, header value or gRPC service. It fits a bearer token.
    package static let probeTextBytesMax = 2048
    /// An extended check as a whole, with its body. It must fit where agents of 0.5.0 expect a label.
    package static let extendedCheckBytesMax = ConsulLimits.documentBytesMax / 4
    package static let checkNameBytesMax = 64
    package static let reasonBytesMax = 256
    /// A probe reads no more than this from its target.
    package static let answerBytesMax = 16 * 1024

    package static let defaultIntervalMilliseconds: UInt64 = 10_000
    package static let intervalMilliseconds: ClosedRange<UInt64> = 1000...3_600_000
    package static let defaultTimeoutMilliseconds: UInt64 = 2000
    /// A longer timeout would let a few silent targets occupy all probes in flight.
    package static let timeoutMilliseconds: ClosedRange<UInt64> = 50...60_000
    /// From a second to a year, so that a job that reports once a day or a month can have some slack.
    package static let ttlMilliseconds: ClosedRange<UInt64> = 1000...31_536_000_000
    /// From a second to a year.
    package static let removeAfterMilliseconds: ClosedRange<UInt64> = 1000...31_536_000_000
    package static let defaultFall = 3
    package static let defaultRise = 2
    /// The range of `fall` and `rise`. Damping doubles `rise` up to the same bound.
    package static let rounds = 1...16
    /// A check that fails this soon after it recovered is flapping.
    package static let flappingMilliseconds: UInt64 = 300_000
    /// Panic lists an unreachable instance for this long.
    package static let panicGraceMilliseconds: UInt64 = 3_600_000
}
