import ConcordGateway

/// Decides who takes a program's report: a member, or while those are away the agent, if they have accepted one of that
/// caller about that check. Its owner calls `next` until that ends it.
package struct ReportDelivery: Sendable {
    package enum Step: Sendable {
        case ask
        /// The core must get the input.
        case end(AgentCall.Answer, AgentInput?)
    }

    private let report: CallerReport
    private let key: [UInt8]

    /// Returns `nil` unless the request reports the status of a check.
    package init?(_ passed: PassedRequest) {
        guard let report = passed.report else { return nil }
        self.report = report
        key = passed.cacheKey(of: report)
    }

    /// - Parameter result: that of the previous step.
    package func next(
        after result: AgentCall.Answer?, _ roster: MemberRoster<some Hashable & Sendable>, _ cache: inout LookupCache,
        _ standing: AgentStanding, now: UInt64
    ) -> Step {
        if case .success(let response)? = result, !response.lacksLeader {
            cache.record(response, for: key, now: now)
            return .end(.success(response), response.status == 200 ? .reported(report, isDelivered: true) : nil)
        }
        if result != nil || roster.awaySince != nil, standing.knowsCheck(of: report),
            let last = cache.staleAnswer(for: key, now: now)
        {
            return .end(.success(last.response), .reported(report, isDelivered: false))
        }
        return result.map { .end($0, nil) } ?? .ask
    }
}
