/// Chooses where a restored cluster's revision or epoch begins: above all that the lost cluster and earlier restores can
/// have reached, although nobody remembers those. See docs/internals/decisions/0073.
struct RestoredCounter {
    let name: String
    /// The counter of the clock rises by this much. No cluster keeps that pace from its start to its end.
    private let perSecond: UInt64
    /// How far a cluster that did not begin at the clock's counter may have got beyond its backup.
    private let reach: UInt64

    /// The clock's counter stays below the imports' limit of 2⁴⁸ until 2109.
    static let revision = RestoredCounter(name: "revision", perSecond: 100_000, reach: 1_000_000_000_000)
    static let epoch = RestoredCounter(name: "epoch", perSecond: 1, reach: 1_000_000)

    /// The start of 2020, in milliseconds since 1970.
    private static let origin: UInt64 = 1_577_836_800_000

    /// Usually that is the clock's counter. An import or `--raise` may have put the source near it, or beyond. The two
    /// are then added, so that a later restore of the same backup still begins higher.
    /// - Parameter isSuccessor: whether the source began at the clock's counter, and so falls behind it ever more.
    /// - Parameter raise: the least distance from `value`.
    func start(
        above value: UInt64, isSuccessor: Bool, raise: UInt64, wallMilliseconds: UInt64
    ) throws(ClusterRestoreError) -> UInt64 {
        guard BackupLimits.wallClock.contains(wallMilliseconds) else { throw .absurdTime(wallMilliseconds) }
        let clock = (wallMilliseconds - Self.origin) * perSecond / 1000
        let isFarBelow = value < clock - (isSuccessor ? 0 : reach)
        let distance = max(raise, isFarBelow ? clock - value : clock)
        guard value < BackupLimits.numberMax, distance < BackupLimits.numberMax - value else {
            throw .numberTooLarge(name: name, value: value, raise: distance)
        }
        return value + distance
    }
}
