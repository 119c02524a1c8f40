/// The defaults and limits of health checks.
package enum HealthLimits {
    package static let featureLevel: UInt16 = 4

    /// An instance is one node, so all its checks are rewritten when one changes.
    package static let checksPerInstanceMax = 8
    /// The leader probes this many checks at the default interval with a small part of a core.
    package static let probedChecksMax = 10_000
    /// Each probe in flight holds a descriptor.
    package static let probesInFlightMax = 4096
    package static let checkNameBytesMax = 64
    package static let reasonBytesMax = 256
    /// A probe reads no more than this from its target.
    package static let answerBytesMax = 16 * 1024

    package static let defaultIntervalMilliseconds: UInt64 = 10_000
    package static let intervalMilliseconds: ClosedRange<UInt64> = 1000...3_600_000
    package static let defaultTimeoutMilliseconds: UInt64 = 2000
    /// A longer timeout would let a few silent targets occupy all probes in flight.
    package static let timeoutMilliseconds: ClosedRange<UInt64> = 50...60_000
    package static let defaultFall = 3
    package static let defaultRise = 2
    /// The range of `fall` and `rise`. Damping doubles `rise` up to the same bound.
    package static let rounds = 1...16
    /// A check that fails this soon after it recovered is flapping.
    package static let flappingMilliseconds: UInt64 = 300_000
    /// Panic lists an unreachable instance for this long.
    package static let panicGraceMilliseconds: UInt64 = 3_600_000
}
