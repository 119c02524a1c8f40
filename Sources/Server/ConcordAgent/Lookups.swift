internal import ConcordAgentCore
internal import ConcordGateway
internal import ConcordLinux
internal import Synchronization

/// Carries out the steps of each `AgentLookup` on its caller's thread.
final class Lookups: Sendable {
    private let link: ClusterLink
    private let cache: Mutex<LookupCache>

    init(_ link: ClusterLink, staleMilliseconds: UInt64) {
        self.link = link
        cache = Mutex(LookupCache(bytesMax: AgentLimits.cachedBytesMax, ageMaxMilliseconds: staleMilliseconds))
    }

    private var now: UInt64 { SystemClock.boottimeMilliseconds() }

    func answer(_ request: MemberRequest, key: [UInt8], wait: UInt64?, while isWanted: @escaping () -> Bool)
        throws(LinkFailure) -> AgentLookup.Answer
    {
        var lookup = AgentLookup(request, key: key, wait: wait, now: now)
        var result: AgentCall.Answer?
        while true {
            let (previous, roster) = (result.take(), link.members)
            switch cache.withLock({ lookup.next(after: previous, roster, &$0, now: now) }) {
            case .pause:
                guard isWanted(), let pause = try? Wakeup() else { throw .abandoned }
                _ = pause.wait(milliseconds: Int32(AgentLimits.pollMilliseconds))
            case .ask(let request, let terms): result = link.call(request, terms, while: isWanted)
            case .end(let answer): return try answer.get()
            }
        }
    }

    func forget() { cache.withLock { $0.removeAll() } }

    func last(for key: [UInt8]) -> AgentLookup.Answer? { cache.withLock { $0.staleAnswer(for: key, now: now) } }
}
