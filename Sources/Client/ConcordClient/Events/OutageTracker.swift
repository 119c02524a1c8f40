/// Reduces the failures between two successes to what is news: the first one at each member, and that all fail.
struct OutageTracker {
    private let members: [ConcordEndpoint]
    /// When the first failure since the last success came.
    private var start: Duration?
    /// The latest reason at each member.
    private var reasons: [ConcordEndpoint: String] = [:]
    private var reported: [ConcordEvent.Kind: Set<ConcordEndpoint>] = [:]
    private var isUnavailable = false

    init(members: [ConcordEndpoint]) { self.members = members }

    /// - Returns: whether this kind of failure is news at that member, and the event of an outage that is certain now.
    mutating func fail(
        _ kind: ConcordEvent.Kind, at member: ConcordEndpoint, _ reason: String, now: Duration
    ) -> (isNews: Bool, outage: ConcordEvent?) {
        let start = start ?? now
        self.start = start
        reasons[member] = reason
        let isNews = reported[kind, default: []].insert(member).inserted
        guard !isUnavailable, now - start >= .milliseconds(ClientLimits.outageMilliseconds),
            members.allSatisfy({ reasons[$0] != nil })
        else { return (isNews, nil) }
        isUnavailable = true
        let all = members.map { "\($0): \(reasons[$0] ?? "")" }.joined(separator: "; ")
        let details = ["endpoint": member.description, "reason": all]
        return (isNews, ConcordEvent(.clusterUnavailable, .warning, "no member serves this client: \(all)", details))
    }

    /// - Returns: the event that ends an outage, if one was reported.
    mutating func succeed(at member: ConcordEndpoint, now: () -> Duration) -> ConcordEvent? {
        guard let start else { return nil }
        let wasUnavailable = isUnavailable
        self = OutageTracker(members: members)
        guard wasUnavailable else { return nil }
        let seconds = (now() - start).components.seconds
        return ConcordEvent(
            .clusterAvailable, .info, "\(member) serves this client again, after \(seconds) s",
            ["endpoint": member.description, "seconds": "\(seconds)"])
    }
}
