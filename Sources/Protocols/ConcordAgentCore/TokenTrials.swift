import ConcordAPI
import ConcordConsul
import ConcordGateway
import ConcordHTTP

/// Tries the tokens that the agent holds for later: that of anonymous callers, those of service files, and those of the
/// registrations that it may have to restore. So the cluster hears of an old or refused secret before that is needed.
struct TokenTrials {
    private struct Trial {
        let token: String
        let fault: AgentFault
        let complaint: String
    }

    private var call: (id: AgentCall.ID, trial: Trial)?
    private var waiting: [Trial] = []
    /// The faults that this round has found.
    private var found: Set<AgentFault> = []
    private var due: UInt64 = 0
    private var lentRights: [RightDocument]?

    /// Begins again, because the tokens have changed.
    mutating func restart() { self = TokenTrials() }

    /// - Returns: when to call this again.
    mutating func advance(_ reconciler: Reconciler, _ desk: inout Desk) -> UInt64 {
        guard call == nil else { return .max }
        if waiting.isEmpty, desk.now >= due {
            (due, found) = (desk.now + AgentLimits.refreshMilliseconds, [])
            waiting = TokenTrials.trials(of: reconciler, lent: desk.lentToken)
            settle(&desk)
        }
        guard let trial = waiting.popLast() else { return due }
        var request = MemberRequest(method: .get, target: Array("/v1/auth/whoami".utf8))
        request.add(token: trial.token)
        call = (desk.send(request), trial)
        return .max
    }

    private static func trials(of reconciler: Reconciler, lent: String?) -> [Trial] {
        var trials: [Trial] = []
        func add(_ token: String?, _ complaint: String) {
            guard let token, trials.count < AgentLimits.triedTokensMax, !trials.contains(where: { $0.token == token })
            else { return }
            trials.append(Trial(token: token, fault: .keptSecret, complaint: complaint))
        }
        for (token, file) in reconciler.files.ownTokens {
            add(token, "the token in \(file) is wrong, expired or revoked")
        }
        for registration in reconciler.remembered.lapsing {
            let name = String(decoding: registration.subject.id, as: UTF8.self)
            add(
                registration.request.token,
                "\(name) could not be restored, since its token is no longer valid; register it again")
        }
        let complaint = "the token of --anonymous-token-file is wrong, expired or revoked"
        return trials + (lent.map { [Trial(token: $0, fault: .anonymousSecret, complaint: complaint)] } ?? [])
    }

    mutating func receive(_ answer: AgentCall.Answer, of id: AgentCall.ID, _ desk: inout Desk) {
        guard call?.id == id, let trial = call.take()?.trial else { return }
        guard case .success(let response) = answer, response.status == 200 || response.status == 401 else {
            return waiting = []
        }
        if trial.fault == .anonymousSecret,
            let rights = JSONDocument.decodeReply(IdentityDocument.self, from: response.body)?.rights,
            exchange(&lentRights, with: rights) ?? rights != rights
        {
            // The next query shows whether DNS is still refused.
            desk.found[.anonymousToken] = nil
        }
        if response.status == 401, found.insert(trial.fault).inserted { desk.found[trial.fault] = trial.complaint }
        settle(&desk)
    }

    /// Ends the faults of which this round has found no trace.
    private func settle(_ desk: inout Desk) {
        for fault in [AgentFault.anonymousSecret, .keptSecret]
        where !found.contains(fault) && !waiting.contains(where: { $0.fault == fault }) {
            desk.found[fault] = nil
        }
    }
}
