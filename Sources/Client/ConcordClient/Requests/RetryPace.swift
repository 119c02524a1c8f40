/// Chooses the member and the backoff for the next attempt.
struct RetryPace: Sendable {
    private(set) var member: Int
    private(set) var failures = 0

    init(_ ring: EndpointRing) {
        member = ring.first
    }

    /// Records a failure, selects the next member and returns the delay. The delay is zero until all members have been
    /// tried. After each full round, or when retrying an overloaded member, it is an exponential backoff with jitter.
    mutating func pause(
        _ ring: EndpointRing, _ environment: ClientEnvironment, retriesSameMember: Bool = false
    ) -> Duration {
        failures += 1
        let count = ring.count
        if !retriesSameMember { member = ring.next(after: member) }
        guard retriesSameMember || failures % count == 0 else { return .zero }
        let round = min(10, retriesSameMember ? failures - 1 : failures / count - 1)
        let ceiling = min(ClientLimits.backoffMillisecondsMax, ClientLimits.backoffMilliseconds << Int64(round))
        let jitter = Int64(environment.random() % UInt64(ceiling / 2 + 1))
        return .milliseconds(ceiling / 2 + jitter)
    }

    /// Moves on to the next member without recording a failure.
    mutating func turn(_ ring: EndpointRing) {
        member = (member + 1) % ring.count
        failures = 0
    }

    /// Resets the backoff after a successful reply.
    mutating func reset() {
        failures = 0
    }
}
