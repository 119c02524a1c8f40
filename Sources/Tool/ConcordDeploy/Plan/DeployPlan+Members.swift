import ConcordText

// Adding, replacing, removing and clearing members.

extension DeployPlan {
    func requireRemoved(_ name: String) throws(DeployStop) {
        let cluster = try cluster { .refused("the cluster must answer, to show that \(name) is no member: \($0)") }
        guard listed(name, in: cluster) != nil else { return }
        throw .refused("\(name) is still a member: see 'concord member remove'")
    }

    mutating func add(_ new: NamedAddress, isObserver: Bool) throws(DeployStop) {
        try requireRemoved(new.name)
        try writeJoiner(new, isObserver: isObserver)
    }

    private mutating func writeJoiner(_ new: NamedAddress, isObserver: Bool) throws(DeployStop) {
        let name = new.name
        try requireNoForeignFile(of: name)
        let rest = others(than: name)
        if let other = rest.first(where: { setting("CONCORD_LISTEN", of: $0) == new.listen }) {
            throw .refused("\(other) has the address \(new.host)")
        }
        guard let first = rest.first, var settings = members[name] ?? members[first] else {
            throw .refused("there is no other member that \(name) could join")
        }
        // A certificate that is kept also keeps the hosts that were added to it.
        if settings["CONCORD_LISTEN"] != new.listen || directory.certificates(of: name).isEmpty {
            steps.append(.issueCertificates(name, hosts: [new.host]))
        }
        guard let old = HostAndPort(settings["CONCORD_LISTEN"] ?? "") else {
            throw .refused("\(members[name] == nil ? first : name).env does not set CONCORD_LISTEN to HOST:PORT")
        }
        settings.replaceHost(old.host, with: new.host)
        settings["CONCORD_NAME"] = name
        settings["CONCORD_CLUSTER"] = nil
        settings["CONCORD_JOIN"] = try endpoints(of: rest)
        settings["CONCORD_OBSERVER"] = isObserver ? "true" : nil
        if members[name] == nil {
            for own in ["CONCORD_ADVERTISE_CLIENT", "CONCORD_ADVERTISE_PEER", "CONCORD_REPLACE"] { settings[own] = nil }
        }
        store(settings, of: name)
        try writeEndpoints()
        steps.append(.say("wrote \(name).env"))
        warnOfBackups(name, "If its machine is new, run 'concord-deploy back-up' again")
    }

    mutating func replace(_ new: NamedAddress) throws(DeployStop) {
        let name = new.name
        let cluster = try cluster { .refused("the cluster does not answer: see guides/runbooks/restore.md\n\($0)") }
        let lost = try onlyMember(name, in: cluster)
        // A directory that was rebuilt without the lost machine has no file for it.
        if lost == nil { _ = try chosen(name) }
        guard lost?.isSilent != false else { throw .refused("the leader still hears \(name): stop it first") }
        guard lost == nil || cluster.featureLevel >= DeployLimits.featureLevelFloor else {
            throw .refused(
                "the cluster is at feature level \(cluster.featureLevel): run 'concord member remove \(name) --wait' first"
            )
        }
        let wasObserver = members[name]?.isOn("CONCORD_OBSERVER") == true
        try writeJoiner(new, isObserver: lost.map { $0.role == .observer } ?? wasObserver)
        configure(name, ["CONCORD_REPLACE": lost?.id])
        try install(name, isForced: false)
        steps.append(.next(.clearMachine(name, discards: false)))
    }

    private func onlyMember(_ name: String, in cluster: ClusterFacts) throws(DeployStop) -> ClusterFacts.Member? {
        let named = cluster.members.filter { $0.name == name }
        guard named.count > 1 else { return named.first }
        throw .refused("a successor of \(name) is joining: see 'concord member list' and 'cancel'")
    }

    mutating func remove(_ name: String) throws(DeployStop) {
        let cluster = try cluster { .refused("the cluster does not answer, so \(name) stays: \($0)") }
        if let member = try onlyMember(name, in: cluster) {
            try requireNoAgent(dependingOn: member, in: cluster)
            steps.append(.removeMember(name: name, id: member.id))
        }
        configure(name, ["CONCORD_REPLACE": nil])
        steps.append(.next(.retire(name)))
    }

    mutating func retire(_ name: String) throws(DeployStop) {
        if let machine = try reachable(name) {
            let command = MachineCommand(["retire"], data: try machine.data(of: name))
            if machine.state != .new { steps.append(.run(command, on: name)) }
        } else {
            steps.append(.warn("\(name) cannot be reached, so it keeps its data and its keys"))
        }
        let kept = directory.files["\(name).env"] ?? []
        write("\(name).env.removed", kept)
        store(nil, of: name)
        try writeEndpoints()
        warnOfBackups(
            name,
            "Delete backup.token, and run 'concord-deploy back-up' for another member, which also revokes the old token"
        )
    }

    private mutating func warnOfBackups(_ name: String, _ advice: String) {
        guard directory.words(of: "backup.machine") == [name] else { return }
        steps.append(.warn("\(name) has been taking the nightly backups. \(advice)"))
    }

    mutating func clearMachine(_ name: String, discards: Bool) throws(DeployStop) {
        let data = try machine(name).data(of: name)
        steps.append(.run(MachineCommand(["clear"] + (discards ? ["--discard"] : []), data: data), on: name))
    }

    mutating func clearAll(discards: Bool) throws(DeployStop) {
        var cleared: [String] = []
        for name in names {
            guard let machine = try reachable(name) else {
                steps.append(.say("\(name): cannot be reached, and is left out"))
                continue
            }
            // A cluster that this directory has left behind is known to it. One that has succeeded it is not.
            if machine.hasData, let id = try machine.settings(of: name)["CONCORD_CLUSTER_ID"],
                id != setting("CONCORD_CLUSTER_ID", of: name), !isInstalledFromHere(machine)
            {
                throw .refused(
                    "\(name) has the data of cluster \(id), which this directory does not know, so nothing was stopped. "
                        + "Use the newest copy of the directory, or give that data up with 'ssh \(name) concord-member clear'"
                )
            }
            if machine.state != .new { cleared.append(name) }
        }
        steps += cleared.map { .run(MachineCommand(["stop"]), on: $0) }
        for name in cleared { try clearMachine(name, discards: discards) }
    }
}
