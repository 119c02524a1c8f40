import ConcordAPI
import ConcordModel

/// What an agent can find wrong, besides its service files.
package enum AgentFault: CaseIterable, Sendable {
    case tokenFiles, anonymousSecret, anonymousToken, keptSecret, givenMembers, memberSetting, stateFolder, consul
}

extension AgentCondition {
    /// Leaves out what does not fit. Returns `nil` for an agent without a build.
    init?(_ desk: Desk, faults: [String]) {
        let settings = desk.settings
        guard let build = settings.build else { return nil }
        self.init(
            build: build, members: Array(settings.members.prefix(AgentLimits.toldMembersMax)),
            faults: faults.prefix(AgentLimits.toldFaultsMax).map { HealthCheck.shortened(TokenText.redacted($0)) })
        certificateExpiry = desk.certificateExpiry
        while stored.count > MachineLimits.conditionBytesMax, members.popLast() ?? self.faults.popLast() != nil {}
    }
}
