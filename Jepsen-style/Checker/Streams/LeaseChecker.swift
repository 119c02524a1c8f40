/// How much clock drift and cluster load may extend a lease.
package struct LeaseBounds: Sendable {
    /// The maximum relative error of a clock's rate, ρ.
    package var clockDriftMax: Double
    /// How much later than TTL × (1 + 2ρ) a lease may expire, to allow for ticks, elections and mass expiry.
    package var lateNanosecondsMax: Int64

    package init(clockDriftMax: Double = 0.01, lateNanosecondsMax: Int64 = 30_000_000_000) {
        self.clockDriftMax = clockDriftMax
        self.lateNanosecondsMax = lateNanosecondsMax
    }
}

/// Checks leases. No lease expires within its TTL, measured on the client's clock from the start of the last
/// acknowledged keep-alive. Every lease expires eventually. After expiry, no keep-alive or write with it succeeds and
/// its nodes are gone. docs/reference/histories.md lists the functions.
package enum LeaseChecker {
    package static func check(_ operations: [RecordedOperation], bounds: LeaseBounds = LeaseBounds()) -> Verdict {
        .of { () throws(MalformedHistory) in
            let histories = try LeaseHistories(operations)
            for lease in histories.leases {
                guard let history = histories[lease] else { continue }
                if let found = history.early() ?? history.useAfterTermination() ?? history.missedExpiry(bounds) {
                    return found
                }
            }
            return nil
        }
    }
}

extension LeaseHistory {
    /// Finds an expiry observed before the deadline that an acknowledged keep-alive guaranteed.
    fileprivate func early() -> HistoryViolation? {
        var next = 0
        var until: (time: Int64, renewal: Renewal)?
        // A keep-alive sent after the lease was known to be dead is reported by `useAfterTermination` instead.
        let known = terminations.first?.operation.returned ?? .max
        let renewals = renewals.filter { $0.operation.isAcknowledged && $0.operation.invoked < known }
        for termination in terminations where termination.isExpiry {
            let seen = termination.operation
            if revocations.contains(where: { $0.outcome != .fail && $0.invoked < seen.returned }) { return nil }
            while next < renewals.count && renewals[next].operation.invoked < seen.returned {
                let time = renewals[next].began + ttl
                if until.map({ $0.time < time }) ?? true { until = (time, renewals[next]) }
                next += 1
            }
            guard let until, termination.time < until.time else { continue }
            return .of(
                "lease \(name.label) was kept alive at \(until.renewal.began) ns for \(ttl) ns, and had expired at "
                    + "\(termination.time) ns, \(until.time - termination.time) ns too early",
                [until.renewal.operation, seen] + termination.because)
        }
        return nil
    }

    /// Finds evidence that the lease was alive after it should have expired.
    fileprivate func missedExpiry(_ bounds: LeaseBounds) -> HistoryViolation? {
        let stretched = Int64(Double(ttl) * (1 + 2 * bounds.clockDriftMax)) + bounds.lateNanosecondsMax
        var next = 0
        var deadline: (time: Int64, renewal: Renewal)?
        for evidence in aliveEvidence {
            while next < renewals.count && renewals[next].operation.invoked < evidence.invoked {
                // An unanswered keep-alive may reach the server at any later time, so there is no deadline.
                guard let ended = renewals[next].ended else { return nil }
                if deadline.map({ $0.time < ended + stretched }) ?? true {
                    deadline = (ended + stretched, renewals[next])
                }
                next += 1
            }
            guard let deadline, let began = evidence.invokedTime, began > deadline.time else { continue }
            return .of(
                "lease \(name.label) had to expire by \(deadline.time) ns, and was alive for \(evidence.function) at "
                    + "\(began) ns", [deadline.renewal.operation, evidence])
        }
        return nil
    }

    /// Finds a successful use of the lease after its termination, in revision order or in real time.
    fileprivate func useAfterTermination() -> HistoryViolation? {
        guard let firstSeen = terminations.min(by: { $0.operation.returned < $1.operation.returned }) else {
            return nil
        }
        let firstDead = terminations.filter { $0.revision != nil }.min { ($0.revision ?? 0) < ($1.revision ?? 0) }
        for evidence in aliveEvidence where evidence.invoked > firstSeen.operation.returned {
            return .of(
                "lease \(name.label) was known to be dead, and \(evidence.function) showed it alive afterwards",
                [firstSeen.operation, evidence] + firstSeen.because)
        }
        guard let firstDead, let dead = firstDead.revision else { return nil }
        for operation in leasedOperations {
            let revision = operation.function == "acquire" ? operation.result["token"]?.int : operation.revision
            guard let revision, revision >= dead else { continue }
            let what =
                operation.function == "get" ? "one of its nodes was read" : "\(operation.function) with it succeeded"
            return .of(
                "lease \(name.label) was dead at revision \(dead), and \(what) at \(revision)",
                [firstDead.operation, operation] + firstDead.because)
        }
        return nil
    }
}
