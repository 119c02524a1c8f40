import ConcordAgentCore
import ConcordModel
import ConcordScripted
import ConcordState

// Credentials end by time alone, so the doctor must have said so before. A lockout must be a finding too.

extension FleetCredential {
    /// The findings of which one must show that it is refused.
    var findingsOfLockout: [String] {
        switch self {
        case .agent: ["token_refused", "machines_silent"]
        case .anonymous: ["token_refused", "agent_faults"]
        case .program: ["token_refused"]
        case .certificate: ["machines_silent"]
        }
    }

    fileprivate var isAgents: Bool { self == .agent || self == .certificate }

    fileprivate var role: [UInt8] { self == .anonymous ? Array("dns".utf8) : id }
}

extension Years {
    /// The cluster clock lags by the elections, and an end by the wall clock has a tolerance.
    private static let margin = 5 * minute

    func expire(_ credential: FleetCredential, _ habit: YearsEvent.Habit) throws {
        if ends[credential] == nil { try extend(credential) }
        let finding = credential == .certificate ? "agent_certificate_expires" : "token_expires"
        var end = ends[credential] ?? 0
        try approach(end, within: 13 * Self.day, expecting: finding, of: credential)
        var laggards = fleet.machines
        switch habit {
        case .inTime: return try extend(credential)
        case .sloppy where credential == .certificate:
            laggards = [fleet.draw(laggards)]
            laggards[0].outdatedFiles = fleet.files
            try extend(credential)
            try approach(end, within: end - wall, expecting: finding, of: credential)
        case .sloppy:
            try extend(credential)
            return try rotate(credential, .sloppy)
        case .late, .never: end = ends.removeValue(forKey: credential) ?? end
        }
        try lockOut(laggards, at: end, by: credential, habit) {
            guard ends[credential] == nil else { return }
            if credential != .certificate {
                // A token can be made again with the secret that the machines have.
                if chance(50) { fleet.files.tokens[credential] = cluster.newToken(credential.rawValue).text }
                try impose(credential)
            }
            try extend(credential)
        }
    }

    /// Gives a token a new secret, which reaches the machines as the habit has it.
    func rotate(_ token: FleetCredential, _ habit: YearsEvent.Habit) throws {
        let (text, digest) = cluster.newToken(token.rawValue)
        let overlap = fleet.draw([Self.hour, Self.day, 7 * Self.day])
        let laggards = habit == .sloppy ? [fleet.draw(fleet.machines)] : fleet.machines
        let end = wall + overlap
        for machine in laggards { machine.outdatedFiles = fleet.files }
        try cluster.administer(.rotateToken(id: token.id, digest: digest, overlapMilliseconds: overlap))
        fleet.files.tokens[token] = text
        try approach(end, within: overlap / 2, expecting: "old_secret_used", of: token)
        guard habit == .inTime else { return try lockOut(laggards, at: end, by: token, habit) {} }
        distribute(token)
        try cluster.pass(AgentLimits.watchMilliseconds + 500)
    }

    /// A program restarts for a new token, and registers again. Its agent could not restore it with the old one.
    private func distribute(_ credential: FleetCredential) {
        for machine in fleet.machines {
            machine.outdatedFiles = nil
            if credential == .program { machine.registerAll() }
        }
    }

    /// Gives a credential one to three more years. No other one ends within weeks of it.
    func extend(_ credential: FleetCredential) throws {
        var end = wall + 365 * Self.day + below(730 * Self.day)
        while ends.values.contains(where: { max($0, end) - min($0, end) < 2 * Self.calm }) { end += Self.calm }
        ends[credential] = end
        if credential == .certificate { fleet.files.certificateEnd = end } else { try impose(credential) }
    }

    /// Gives a token the secret that the fleet has, and its end. That touches no machine.
    func impose(_ token: FleetCredential) throws {
        let digest = FleetCluster.digest(of: fleet.files.tokens[token] ?? "")
        let settings = TokenSettings(roles: [token.role], ttlMilliseconds: ends[token].map { $0 - wall } ?? 0)
        guard let known = cluster.state.access.token(named: token.id) else {
            return try cluster.administer(.createToken(id: token.id, .digest(digest), settings))
        }
        try cluster.administer(.updateToken(id: token.id, settings))
        guard known.proof != .digest(digest) else { return }
        try cluster.administer(.rotateToken(id: token.id, digest: digest, overlapMilliseconds: 0))
    }

    /// Skips to some time before an end, when everything still works and the doctor must warn.
    private func approach(_ end: UInt64, within span: UInt64, expecting finding: String, of credential: FleetCredential)
        throws
    {
        // The agents have long found their latest files.
        try cluster.pass(AgentLimits.watchMilliseconds + 500)
        let lead = 3 * Self.margin + (chance(30) ? 0 : below(span - min(span, 3 * Self.margin) + 1))
        try skip(to: end - lead)
        try doctor.expect([finding], because: "the credential \(credential) ends in \(lead / Self.minute) minutes")
        try fleet.settle()
    }

    /// One locked-out agent counts as dead. If all are locked out, panic keeps them listed for an hour.
    private func lockOut(
        _ laggards: [FleetMachine], at end: UInt64, by credential: FleetCredential, _ habit: YearsEvent.Habit,
        cure: () throws -> Void
    ) throws {
        let silent = credential.isAgents ? laggards : []
        // A skip may count for two seconds of a lease, which its agent's clock does not see.
        for machine in silent { machine.session?.isTrusted = false }
        try skip(to: end + Self.margin)
        if silent.count == 1 { try fleet.promise(fleet.deathPromise) { silent[0].isAgentMissed = true } }
        try doctor.expect(credential.findingsOfLockout, because: "the credential \(credential) has ended")
        if !silent.isEmpty { try cluster.pass(fleet.deathPromise + below(fleet.ttl)) }
        if habit == .never {
            try fleet.promise(fleet.checkPromise) {
                try skip(to: wall + 4 * Self.day + below(4 * Self.day))
                for machine in silent { machine.isAgentMissed = true }
            }
            try fleet.awaitPromises()
        }
        let patience = AgentLimits.watchMilliseconds + fleet.returnPromise
        try fleet.promise(patience) {
            try cure()
            distribute(credential)
            for machine in silent { machine.isAgentMissed = false }
        }
        try cluster.pass(silent.isEmpty ? AgentLimits.watchMilliseconds : patience)
    }
}
