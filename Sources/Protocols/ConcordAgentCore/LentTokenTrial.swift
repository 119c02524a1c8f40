import ConcordAPI
import ConcordGateway
import ConcordHTTP

/// Tries the token of anonymous callers, so that the cluster hears of an old or refused secret before a lookup fails.
struct LentTokenTrial {
    private var call: (id: AgentCall.ID, token: String)?
    private var tried: (token: String, at: UInt64)?

    /// - Returns: when to call this again.
    mutating func advance(_ desk: inout Desk) -> UInt64 {
        guard call == nil, let token = desk.lentToken else { return .max }
        if let tried, tried.token == token, case let due = tried.at + AgentLimits.refreshMilliseconds, desk.now < due {
            return due
        }
        var request = MemberRequest(method: .get, target: Array("/v1/auth/whoami".utf8))
        request.add(token: token)
        call = (desk.send(request), token)
        tried = (token, desk.now)
        return .max
    }

    mutating func receive(_ answer: AgentCall.Answer, of id: AgentCall.ID, _ desk: inout Desk) {
        guard call?.id == id, call.take()?.token == desk.lentToken, case .success(let response) = answer,
            response.status == 200 || response.status == 401
        else { return }
        desk.found[.anonymousSecret] =
            response.status == 200 ? nil : "the token of --anonymous-token-file is wrong, expired or revoked"
    }
}
