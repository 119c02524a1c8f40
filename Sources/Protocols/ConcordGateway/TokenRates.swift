package import ConcordModel

/// Limits the requests of each token on this member, with bursts of up to one second's worth.
package struct TokenRates {
    /// Lease renewals have a budget of their own, of at least this rate, so that a busy client keeps its locks.
    package static let renewalsPerSecondMin: UInt64 = 100

    private struct Key: Hashable {
        var id: [UInt8]
        var isRenewal: Bool
    }

    /// A leaky bucket, whose level is in thousandths of a request.
    private var buckets: [Key: (level: UInt64, at: UInt64)] = [:]
    private var nextSweep: UInt64 = 0

    package init() {}

    /// Counts a request. Only verified tokens get here, which bounds the table.
    /// - Returns: `nil` if the request may proceed, or the milliseconds until one may.
    package mutating func delay(for token: AccessToken, isRenewal: Bool, now: UInt64) -> UInt64? {
        guard token.requestsPerSecond > 0 else { return nil }
        if now >= nextSweep {
            buckets = buckets.filter { now < $0.value.at + 1000 }
            nextSweep = now + 60_000
        }
        let rate = max(token.requestsPerSecond, isRenewal ? TokenRates.renewalsPerSecondMin : 0)
        let (key, capacity) = (Key(id: token.id, isRenewal: isRenewal), rate * 1000)
        let bucket = buckets[key] ?? (0, now)
        let before = min(bucket.level, capacity)
        let level = before - min(before, min(now - bucket.at, 1000) * rate) + 1000
        guard level <= capacity else { return (level - capacity + rate - 1) / rate }
        buckets[key] = (level, now)
        return nil
    }
}
