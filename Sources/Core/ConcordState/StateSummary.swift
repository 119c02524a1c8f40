import ConcordBytes
package import ConcordModel

/// The figures of a state, cheap enough to take after every entry. The hash is finished only when it is asked for.
package struct StateSummary: Equatable, Sendable {
    package let revision: Revision
    package let epoch: Epoch
    package let featureLevel: UInt16
    package let nodesCount: UInt64
    /// The bytes counted towards `stateBytesMax`.
    package let bytes: UInt64
    package let historyBytes: UInt64
    /// The bytes counted towards `idempotencyBytesMax`.
    let retriesBytes: UInt64
    /// Whether any instance has a check or a machine.
    package let hasChecks: Bool
    /// The earliest time on the cluster clock at which a lock wait, a message or a node expires.
    package let nextDeadline: UInt64?
    let clock: UInt64
    let floor: UInt64
    let settings: ReplicatedSettings
    let tablesDigest: UInt128

    /// The sum of the digests of all replicated records.
    package var hash: UInt128 { tablesDigest &+ globalsDigest }

    package var valueBytesMax: UInt64 { settings[.valueBytesMax] }
    package var bytesMax: UInt64 { settings[.stateBytesMax] }
    package var nodesMax: UInt64 { settings[.stateNodesMax] }
    package var historyBytesMax: UInt64 {
        settings.historyBytesMax(beside: StateLimits.weight(bytes: bytes + retriesBytes, nodes: nodesCount))
    }

    /// The digest of the scalar fields and settings.
    var globalsDigest: UInt128 {
        var stream = SipHashStream()
        stream.add(StateHash.globalsTag)
        stream.add(revision.rawValue)
        stream.add(epoch.rawValue)
        stream.add(clock)
        stream.add(floor)
        stream.add(UInt64(featureLevel))
        for setting in ReplicatedSettings.sorted where settings.isStored(setting, at: featureLevel) {
            stream.add(UInt64(setting.rawValue))
            stream.add(settings.chosen(setting))
        }
        return stream.finish()
    }
}
