import ConcordModel
package import ConcordState

/// Finds the oldest lock of each kind for `/metrics`, with a bounded amount of work for each scrape.
///
/// A scrape looks at the next `locksPerScrape` locks and at the oldest ones so far. With more locks than that, the age
/// is therefore too low for a few scrapes after the oldest has been released.
package struct OldestLocks {
    private enum Kind: String, CaseIterable {
        case lock, election, ending
    }

    private let locksPerScrape: Int
    private var oldest: [Key] = []
    /// Where the next scrape goes on; `nil` for the first lock.
    private var next: Key?

    package init(locksPerScrape: Int = OverloadLimits.locksPerScrape) {
        self.locksPerScrape = locksPerScrape
    }

    package mutating func write(_ state: StateMachine, wallMilliseconds now: UInt64, to page: inout MetricsText) {
        var grants = state.lockGrants(from: next, limit: locksPerScrape + 1)
        next = grants.count > locksPerScrape ? grants.removeLast().lock : nil
        grants += oldest.flatMap { state.lockGrants(from: $0, limit: 1) }
        oldest = []
        page.begin(.gauge, "concord_lock_oldest_age_seconds", "Time since the grant of the oldest lock that is held.")
        for kind in Kind.allCases {
            let grant = grants.lazy.filter { $0.wallMilliseconds > 0 && OldestLocks.kind(of: $0) == kind }
                .min { $0.wallMilliseconds < $1.wallMilliseconds }
            if let grant { oldest.append(grant.lock) }
            page.sample(Double(now - min(now, grant?.wallMilliseconds ?? now)) / 1000, [("kind", kind.rawValue)])
        }
    }

    /// A leader and a lock with `--hold` are old by design, and would hide a job that hangs.
    private static func kind(of grant: LockGrant) -> Kind {
        grant.isEnding ? .ending : grant.hasValue ? .election : .lock
    }
}
