/// The leases of a source, which have no events, and so are listed now and then.
struct LeaseList {
    /// Those of the last list.
    private(set) var live: Set<Int64> = []
    /// Those of them that the target may lack.
    private var unchecked: [Int64] = []
    private var listedAt: UInt64?

    func isDue(now: UInt64) -> Bool {
        unchecked.isEmpty && listedAt.map { now >= $0 + CopyLimits.leaseListMilliseconds } ?? true
    }

    /// Lists the leases if that is due, and passes those that are missing to `grant`.
    /// - Parameter isLast: whether to list now and to pass all, instead of a step's share.
    mutating func update(
        from source: EtcdSource, now: UInt64, isLast: Bool, isMissing: (Int64) -> Bool,
        grant: ([Int64]) throws(CopyFailure) -> Void
    ) throws(CopyFailure) {
        if isLast || isDue(now: now) {
            live = try source.leaseIDs()
            unchecked = live.filter(isMissing).sorted()
            listedAt = now
        }
        while !unchecked.isEmpty {
            let part = unchecked.suffix(CopyLimits.leasesPerStepMax)
            try grant(Array(part))
            unchecked.removeLast(part.count)
            if !isLast { return }
        }
    }
}
