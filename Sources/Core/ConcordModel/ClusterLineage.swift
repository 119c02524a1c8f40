/// What a cluster's id says about its past. See docs/internals/decisions/0073.
///
/// A restore that takes over keeps the first 12 digits of its source's id, and adds a mark and its time:
///
///     695451ee5320 5be579f1ea1a9eaa8a35        the original
///     695451ee5320 5ecce5 1a29d3f6b10 7c2      a successor: family, mark, milliseconds since 1970, random digits
///
/// So two ids alone tell which cluster must give way, in every handshake, response and backup.
package struct ClusterLineage: Equatable, Sendable {
    package let id: UInt128

    private static let mark: UInt128 = 0x5E_CCE5
    private static let familyShift: UInt128 = 80
    private static let markShift: UInt128 = 56
    private static let timeShift: UInt128 = 12
    private static let timeMax: UInt128 = (1 << 44) - 1
    private static let saltMask: UInt128 = (1 << timeShift) - 1

    package init(_ id: UInt128) { self.id = id }

    /// When this cluster took over, in milliseconds since 1970, or `nil` if it has no ancestor.
    package var takeoverMilliseconds: UInt64? {
        guard id >> Self.markShift & 0xFF_FFFF == Self.mark else { return nil }
        return UInt64(id >> Self.timeShift & Self.timeMax)
    }

    /// Whether both come from one original. A cluster is its own relative.
    package func isRelative(of other: ClusterLineage) -> Bool { id >> Self.familyShift == other.id >> Self.familyShift }

    /// Whether `other` must give way to this cluster. Of two relatives, exactly one succeeds the other.
    package func succeeds(_ other: ClusterLineage) -> Bool {
        takeoverMilliseconds != nil && isRelative(of: other) && (other.takeoverMilliseconds == nil || id > other.id)
    }

    /// Returns a cluster that succeeds this one, even if the clock is behind this one's takeover.
    /// - Parameter hash: the id that the new cluster would have without an ancestor.
    package func successor(at milliseconds: UInt64, hash: UInt128) -> ClusterLineage {
        let time = min(UInt128(max(milliseconds, (takeoverMilliseconds ?? 0) + 1)), Self.timeMax)
        let family = (id >> Self.familyShift) << Self.familyShift
        return ClusterLineage(family | Self.mark << Self.markShift | time << Self.timeShift | hash & Self.saltMask)
    }

    /// Whether a cluster whose initial configuration has this hash can have this id.
    package func fits(hash: UInt128) -> Bool {
        id == hash || takeoverMilliseconds != nil && id & Self.saltMask == hash & Self.saltMask
    }

    /// Returns the successor that a client must remember, once this cluster has answered it.
    package func newestSuccessor(after known: ClusterLineage?) -> ClusterLineage? {
        takeoverMilliseconds == nil || known?.succeeds(self) == true ? known : self
    }
}
