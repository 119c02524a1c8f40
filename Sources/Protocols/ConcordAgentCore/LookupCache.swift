package import ConcordGateway

/// The last answers to lookups. When it is full, the oldest quarter goes.
package struct LookupCache: Sendable {
    private struct Entry {
        let response: ServiceResponse
        let answeredAt: UInt64
        /// When a member last answered this lookup, even if it knew less.
        var comparedAt: UInt64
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
        if response.status == 304, let known = entries[key]?.response,
            known.text(ofHeader: "Etag") == response.text(ofHeader: "Etag")
        {
            return entries[key] = Entry(response: known, answeredAt: now, comparedAt: now)
        }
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
        entries[key] = Entry(response: response, answeredAt: now, comparedAt: now)
        bytes += size
    }

    /// Whether an answer was already old when an outage began, and no survivor has had its say since.
    func isOutdated(_ key: [UInt8], outageBegan: UInt64) -> Bool {
        entries[key].map { $0.comparedAt + AgentLimits.recentLookupMilliseconds < outageBegan } ?? false
    }

    mutating func noteCompared(_ key: [UInt8], now: UInt64) { entries[key]?.comparedAt = now }

    package mutating func removeAll() { (entries, bytes) = ([:], 0) }

    package func last(for key: [UInt8], now: UInt64) -> (response: ServiceResponse, ageMilliseconds: UInt64)? {
        guard let entry = entries[key], case let age = now - min(now, entry.answeredAt), age < ageMax else {
            return nil
        }
        return (entry.response, age)
    }
}
