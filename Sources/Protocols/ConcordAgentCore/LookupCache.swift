package import ConcordGateway

/// The last answers to lookups. When it is full, the oldest quarter goes.
package struct LookupCache: Sendable {
    private struct Entry {
        let response: ServiceResponse
        let answeredAt: UInt64
        /// When the cluster or its survivors were last asked.
        var askedAt: UInt64
    }

    private var entries: [[UInt8]: Entry] = [:]
    private var bytes = 0
    private let bytesMax: Int
    let ageMax: UInt64

    package init(bytesMax: Int, ageMaxMilliseconds: UInt64) {
        self.bytesMax = bytesMax
        ageMax = ageMaxMilliseconds
    }

    private static func size(_ key: [UInt8], _ response: ServiceResponse) -> Int {
        key.count + response.headers.count + response.body.count + 256
    }

    /// Takes a member's latest word. A refusal ends the entry, so a revoked token does not keep its answers.
    /// - Parameter key: stands for the lookup and for the token that has made it.
    package mutating func record(_ response: ServiceResponse, for key: [UInt8], now: UInt64) {
        // Consul's agent/health gives its verdict as 429 or 503. Only an answer has an index.
        let isVerdict = response.isTransient && response.number(ofHeader: "X-Consul-Index") != nil
        guard isVerdict || !response.isTransient else { return }
        if let old = entries.removeValue(forKey: key) { bytes -= LookupCache.size(key, old.response) }
        let size = LookupCache.size(key, response)
        guard response.status == 200 || isVerdict, ageMax > 0, size <= bytesMax / 2 else { return }
        if bytes + size > bytesMax {
            for (key, entry) in entries.sorted(by: { $0.value.answeredAt < $1.value.answeredAt }) {
                guard bytes + size > bytesMax / 4 * 3 else { break }
                entries[key] = nil
                bytes -= LookupCache.size(key, entry.response)
            }
        }
        entries[key] = Entry(response: response, answeredAt: now, askedAt: now)
        bytes += size
    }

    /// Returns whether an answer was already old when an outage began. Only one lookup in each outage is told so.
    mutating func takeOutdated(_ key: [UInt8], outageBegan: UInt64, now: UInt64) -> Bool {
        guard let askedAt = entries[key]?.askedAt, askedAt + AgentLimits.recentLookupMilliseconds < outageBegan else {
            return false
        }
        entries[key]?.askedAt = now
        return true
    }

    package mutating func removeAll() { (entries, bytes) = ([:], 0) }

    package func last(for key: [UInt8], now: UInt64) -> (response: ServiceResponse, ageMilliseconds: UInt64)? {
        guard let entry = entries[key], case let age = now - min(now, entry.answeredAt), age < ageMax else {
            return nil
        }
        return (entry.response, age)
    }
}
