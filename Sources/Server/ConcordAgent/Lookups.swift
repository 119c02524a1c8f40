internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux
internal import Synchronization

/// Passes lookups on to the members, and repeats their last answers while the cluster is away.
final class Lookups: Sendable {
    typealias Answer = (response: ServiceResponse, isStale: Bool)

    private let link: ClusterLink
    private let cache: Mutex<LookupCache>

    init(_ link: ClusterLink, staleMilliseconds: UInt64) {
        self.link = link
        cache = Mutex(LookupCache(bytesMax: AgentLimits.cachedBytesMax, ageMaxMilliseconds: staleMilliseconds))
    }

    private var now: UInt64 { SystemClock.boottimeMilliseconds() }

    /// - Parameter waitsForChange: whether the member may rightly take long.
    func answer(_ request: MemberRequest, key: [UInt8], waitsForChange: Bool, while isWanted: @escaping () -> Bool)
        throws(LinkFailure) -> Answer
    {
        let began = now
        let isKnown = last(for: key) != nil
        if isKnown, waitsForChange, link.isAway, let pause = try? Wakeup() {
            while link.isAway, now < began + AgentLimits.heldLookupMilliseconds, isWanted() {
                _ = pause.wait(milliseconds: Int32(AgentLimits.pollMilliseconds))
            }
        }
        if link.isAway, let stale = last(for: key) { return stale }
        let deadline = isKnown && !waitsForChange ? began + AgentLimits.lookupMilliseconds : .max
        let result = Result { () throws(LinkFailure) in
            try link.call(request, isRepeatable: true, patience: nil, deadline: deadline) { [link] in
                !(isKnown && link.isAway) && isWanted()
            }
        }
        guard let response = try? result.get(), !response.lacksLeader else {
            if let stale = last(for: key) { return stale }
            return (try result.get(), false)
        }
        cache.withLock { $0.record(response, for: key, now: now) }
        return (response, false)
    }

    func forget() { cache.withLock { $0.removeAll() } }

    /// The last answer, marked as stale in the ways of HTTP, Concord and Consul.
    func last(for key: [UInt8]) -> Answer? {
        guard let (last, age) = cache.withLock({ $0.last(for: key, now: now) }) else { return nil }
        var response = last
        let lines = response.headers.split(separator: 0x0A)
        let kept = lines.filter {
            !$0.starts(with: "X-Consul-Knownleader:") && !$0.starts(with: "X-Consul-Lastcontact:")
        }
        response.headers = kept.flatMap { Array($0) + [0x0A] } + "Age: \(age / 1000)\r\nConcord-Stale: \(age)\r\n".utf8
        if kept.count < lines.count {
            response.headers += "X-Consul-KnownLeader: false\r\nX-Consul-LastContact: \(age)\r\n".utf8
        }
        return (response, true)
    }
}
