import ConcordAPI
import ConcordModel

/// What the agent's owner can find wrong.
package enum AgentFault: CaseIterable, Sendable {
    case tokenFiles, anonymousToken, givenMembers, stateFolder
}

extension AgentCondition {
    /// Leaves out what does not fit. Returns `nil` for an agent without a build.
    init?(_ settings: AgentCore.Settings, faults: [String]) {
        guard let build = settings.build else { return nil }
        self.init(
            build: build, members: Array(settings.members.prefix(AgentLimits.toldMembersMax)),
            faults: faults.prefix(AgentLimits.toldFaultsMax).map { HealthCheck.shortened(TokenText.redacted($0)) })
        while stored.count > MachineLimits.conditionBytesMax, members.popLast() ?? self.faults.popLast() != nil {}
    }
}
