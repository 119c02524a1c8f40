import ConcordText
import Foundation

// Giving members new addresses.

extension DeployPlan {
    mutating func move(_ entries: [String]) throws(DeployStop) {
        let moves = try NamedAddress.list(entries)
        let staying = names.filter { name in !moves.contains { $0.name == name } }
        for new in moves {
            guard try machine(try chosen(new.name)).hasData else {
                throw .refused("\(new.name) has no data to move: see guides/runbooks/replace-a-member.md")
            }
            for other in staying where try peerAddress(of: other).host == new.host {
                throw .refused("\(other) has the address \(new.host)")
            }
        }
        if case .found(let cluster) = try clusterAnswer() {
            // Those that an earlier run has moved need no restart, for which the cluster may have no voter to spare.
            let due = moves.filter { new in
                guard let member = listed(new.name, in: cluster), !member.isSilent else { return true }
                return member.url?.contains("//\(HostAndPort(host: new.host, port: 0).description.dropLast())") != true
                    || (try? peerAddress(of: new.name).host) != new.host
            }
            steps += due.map { .next(.moveOne($0.entry)) }
        } else {
            try moveTogether(moves, keepsQuorum: false)
        }
        for name in names where try reachable(name)?.hasData == true { steps.append(.next(.installFiles(name))) }
        if let name = directory.words(of: "backup.machine").first, members[name] != nil,
            let target = try backupSettings()["CONCORD_BACKUP_TARGET"]
        {
            steps.append(.next(.installBackups(name, target: target, recipient: nil)))
        }
    }

    /// Members that have all moved find each other only by `CONCORD_CLUSTER`. One that has joined gets that in place of
    /// `CONCORD_JOIN`, which it no longer needs, and which needs a leader.
    mutating func moveTogether(_ moves: [NamedAddress], keepsQuorum: Bool) throws(DeployStop) {
        var addresses: [String: HostAndPort] = [:]
        for name in names { addresses[name] = try peerAddress(of: name) }
        for new in moves {
            guard var settings = members[new.name], let old = addresses[new.name] else {
                throw .refused("\(new.name).env is gone")
            }
            let hosts = try certificateHosts(of: new.name).filter { $0 != old.host && $0 != new.host }
            steps.append(.issueCertificates(new.name, hosts: [new.host] + hosts))
            settings.replaceHost(old.host, with: new.host)
            addresses[new.name] = HostAndPort(host: new.host, port: old.port)
            // `start` has yet to finish the join of a member that still has a token for it.
            if settings["CONCORD_JOIN_TOKEN_FILE"] ?? settings["CONCORD_REPLACE"] == nil {
                for variable in ["CONCORD_JOIN", "CONCORD_OBSERVER"] { settings[variable] = nil }
            }
            store(settings, of: new.name)
        }
        let list = addresses.map { "\($0.key)=\($0.value)" }.sorted().joined(separator: ",")
        for name in names {
            if setting("CONCORD_JOIN", of: name) == nil {
                configure(name, ["CONCORD_CLUSTER": list])
            } else {
                configure(name, ["CONCORD_JOIN": try endpoints(of: others(than: name))])
            }
        }
        try writeEndpoints()
        steps += moves.map { .next(.installFiles($0.name)) }
        if keepsQuorum { steps += moves.map { .next(.awaitMayStop($0.name)) } }
        steps += moves.map { .run(MachineCommand(["restart"]), on: $0.name) }
        for new in moves { steps += [.next(.awaitReady(new.name)), .say("\(new.name): ready at \(new.host)")] }
    }

    func certificateHosts(of name: String) throws(DeployStop) -> [String] {
        try known(facts.certificateHosts[name], .certificateHosts(name))
    }

    /// Where the other members reach this one.
    private func peerAddress(of name: String) throws(DeployStop) -> HostAndPort {
        let listed = setting("CONCORD_CLUSTER", of: name)?.split(separator: ",")
            .map { $0.trimmingCharacters(in: .whitespaces) }.first { $0.hasPrefix("\(name)=") }
            .map { String($0.dropFirst(name.count + 1)) }
        let text = setting("CONCORD_ADVERTISE_PEER", of: name) ?? listed ?? setting("CONCORD_PEER_LISTEN", of: name)
        guard let address = HostAndPort(text ?? "") else {
            throw .refused("\(name).env does not set CONCORD_PEER_LISTEN to HOST:PORT")
        }
        return address
    }
}

extension SettingsFile {
    /// Changes the member's own addresses, including those for other protocols.
    mutating func replaceHost(_ old: String, with new: String) {
        func prefix(_ host: String) -> Substring { HostAndPort(host: host, port: 1).description.dropLast() }
        for variable in names where variable.contains("LISTEN") || variable.contains("ADVERTISE") {
            self[variable] = self[variable]?.replacingOccurrences(of: prefix(old), with: prefix(new))
        }
    }
}
