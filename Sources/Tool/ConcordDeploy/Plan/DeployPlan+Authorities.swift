import Foundation

// Replacing the authorities. The new ones wait in pki/next until the old ones are gone.

/// Everyone must have the files of one step before the next begins.
package enum AuthorityStep: String, CaseIterable, Sendable {
    /// The new authorities are trusted too.
    case add
    /// They sign.
    case `switch`
    /// The old ones are no longer trusted.
    case drop
    /// All three at once, for authorities that have expired. Nothing works until everyone has the new files.
    case reset
}

extension DeployPlan {
    private static let stems = ["ca", "peer-ca"]
    /// What has been dropped from pki/ca.crt. An agent that was away meanwhile is known by that to be this cluster's.
    static let formerAuthorities = "pki/former.crt"

    /// - Parameter agents: the machines that have one.
    mutating func replaceAuthorities(_ step: AuthorityStep, agents: [String], isForced: Bool) throws(DeployStop) {
        for name in agents { try requireMachineName(name) }
        for name in names + agents { _ = try machine(name) }
        if !isForced { try requireAllMembers() }
        if step == .reset, !isForced, case .found = try clusterAnswer() {
            throw .refused("the cluster answers, so 'add', 'switch' and 'drop' can do this without an outage")
        }
        guard Self.stems.allSatisfy({ directory.hasContents("pki/next/\($0).crt") }) else {
            guard step == .add || step == .reset else {
                throw .refused("there are no new authorities: begin with 'authorities add'")
            }
            forgetNextAuthorities()
            steps.append(.createAuthorities("pki/next"))
            return steps.append(.next(.authorities(step, agents: agents, isForced: isForced)))
        }
        if step == .switch, !isForced { try requireNamed(agents) }
        for stem in Self.stems { try take(step, of: stem, agents: agents) }
        if step == .reset {
            for name in names { steps.append(.issueCertificates(name, hosts: try certificateHosts(of: name))) }
            steps += directory.clients.map { .issueClientCertificate($0) } + [.next(.install([], isForced: true))]
            for name in names where try machine(name).state == .running { steps.append(.next(.awaitReady(name))) }
        } else {
            steps.append(.next(.renew([])))
        }
        if !agents.isEmpty { steps.append(.next(.agent(agents))) }
        if step == .drop || step == .reset { forgetNextAuthorities() }
    }

    /// A directory that was rebuilt while a machine was out of reach lacks that member, which would be cut off.
    func requireAllMembers() throws(DeployStop) {
        guard case .found(let cluster) = try clusterAnswer(),
            let name = cluster.members.map(\.name).first(where: { members[$0] == nil })
        else { return }
        throw .refused("the member \(name) would be left out, since \(name).env is missing: see 'rebuild'")
    }

    private mutating func take(_ step: AuthorityStep, of stem: String, agents: [String]) throws(DeployStop) {
        let file = "pki/\(stem).crt"
        guard let new = directory.files["pki/next/\(stem).crt"], let key = directory.files["pki/next/\(stem).key"],
            let present = directory.files[file], let signer = Self.certificates(in: new).first
        else { throw .refused("\(file) or a file of pki/next is missing") }
        let old = Array(
            String(decoding: present, as: UTF8.self)
                .replacingOccurrences(of: String(decoding: new, as: UTF8.self), with: "").utf8)
        if stem == "ca", step == .drop || step == .reset, !old.isEmpty {
            write(Self.formerAuthorities, (directory.files[Self.formerAuthorities] ?? []) + old)
        }
        switch step {
        case .add:
            if old == present { write(file, old + (old.last == 0x0A ? [] : [0x0A]) + new) }
        case .switch:
            for name in names + (stem == "ca" ? agents : []) {
                let own = try machine(name).files[members[name] == nil ? "ca.crt" : "tls/\(stem).crt"] ?? []
                if Self.certificates(in: own).contains(signer) { continue }
                throw .refused("\(name) does not trust the new authorities yet: run 'authorities add' again")
            }
            write("pki/\(stem).key", key)
            write(file, new + old)
        case .drop:
            for name in names
            where Self.certificates(in: try machine(name).files["tls/\(stem).crt"] ?? []).first != signer {
                throw .refused("\(name) still uses the old authorities: run 'authorities switch' first")
            }
            write(file, new)
        case .reset:
            write("pki/\(stem).key", key)
            write(file, new)
        }
    }

    /// An agent that was left out would work until its next connection.
    private mutating func requireNamed(_ agents: [String]) throws(DeployStop) {
        let named = Set(agents.map { $0.lowercased() })
        let missing = try known(facts.agents, .agents).keys.filter { !named.contains($0.lowercased()) }
        if case let away = facts.leftMachines.filter({ !named.contains($0.lowercased()) }), !away.isEmpty {
            steps.append(.warn("\(Self.abridged(away)) have left. One that returns needs 'concord-deploy agent'"))
        }
        guard !missing.isEmpty else { return }
        throw .refused(
            "the agents of \(Self.abridged(missing)) might not trust the new authorities. Name them here and in "
                + "'authorities add', or give them pki/ca.crt yourself and add --force")
    }

    /// Without a certificate, what an interruption leaves counts for nothing.
    private mutating func forgetNextAuthorities() {
        for kind in ["crt", "key"] { for stem in Self.stems { delete("pki/next/\(stem).\(kind)") } }
    }
}
