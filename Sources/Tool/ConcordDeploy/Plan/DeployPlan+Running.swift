// Starting and restarting members.

extension DeployPlan {
    mutating func start(_ names: [String]) throws(DeployStop) {
        var joiners: [String] = []
        for name in names {
            let state = try machine(name, command: "start").state
            if state == .empty, setting("CONCORD_JOIN", of: name) != nil {
                joiners.append(name)
                continue
            }
            if state != .running { steps.append(.next(.installFiles(name))) }
            steps.append(.run(MachineCommand(["start"]), on: name))
        }
        if !directory.hasContents("admin.token") {
            let name = names.first { !joiners.contains($0) } ?? names[0]
            let data = setting("CONCORD_DATA", of: name) ?? MachineFacts.defaultData
            steps += [.createAdminToken(on: name, socket: "\(data)/admin.sock"), .say("wrote admin.token")]
        }
        steps.append(.next(.recordClusterID))
        for name in names {
            steps.append(.next(.join(name, hasNoData: joiners.contains(name))))
            steps += [.next(.awaitReady(name)), .next(.finishStart(name))]
        }
    }

    private func awaitedCluster() throws(DeployStop) -> ClusterFacts {
        try cluster { .notYet("the cluster does not answer, or refuses admin.token: \($0)") }
    }

    mutating func recordClusterID() throws(DeployStop) {
        let id = try awaitedCluster().id
        configureAll(["CONCORD_CLUSTER_ID": id])
    }

    mutating func join(_ name: String, hasNoData: Bool) throws(DeployStop) {
        let cluster = try awaitedCluster()
        guard listed(name, in: cluster) == nil else {
            guard hasNoData else { return }
            throw .refused(
                "\(name) has no data, but the cluster still counts it: see guides/runbooks/replace-a-member.md")
        }
        guard setting("CONCORD_JOIN", of: name) != nil else {
            throw .refused("\(name) is not in the cluster: see 'concord-deploy add'")
        }
        // The member that it was to replace may have been removed meanwhile.
        let replaced = setting("CONCORD_REPLACE", of: name)
        if !cluster.members.contains(where: { $0.id == replaced }) { configure(name, ["CONCORD_REPLACE": nil]) }
        steps.append(.createToken("join", scope: "cluster", level: "admin", ttl: "1d"))
        configure(name, ["CONCORD_JOIN_TOKEN_FILE": "/etc/concord/join.token"])
        steps += [.next(.installFiles(name)), .run(MachineCommand(["restart"]), on: name)]
    }

    func awaitReady(_ name: String) throws(DeployStop) {
        let waiting = "\(name) is not ready yet. 'ssh \(name) journalctl -u concord -p warning' shows why."
        let cluster = try cluster { .notYet("\(waiting)\n\($0)") }
        guard let member = listed(name, in: cluster), member.role == .voter || member.role == .observer,
            !member.isSilent, let url = member.url, try isTrue(.isReady(url: url))
        else { throw .notYet(waiting) }
    }

    mutating func finishStart(_ name: String) throws(DeployStop) {
        let file = "\(name).priority"
        if directory.files[file] != nil {
            guard let priority = Int(directory.words(of: file).joined(separator: " ")) else {
                throw .refused("\(file) must hold one number")
            }
            guard let member = listed(name, in: try awaitedCluster()) else {
                throw .refused("\(name) has left the cluster")
            }
            steps.append(.setPriority(priority, name: name, id: member.id))
            delete(file)
        }
        if directory.files["join.token"] != nil, setting("CONCORD_JOIN_TOKEN_FILE", of: name) != nil {
            steps.append(.revokeToken("join"))
            delete("join.token")
        }
        configure(name, ["CONCORD_JOIN_TOKEN_FILE": nil, "CONCORD_REPLACE": nil])
        steps += [.next(.installFiles(name)), .say("\(name): ready")]
    }

    // MARK: One member at a time

    mutating func restart(_ names: [String], installsPackage: Bool) throws(DeployStop) {
        // The others may not stop while a member is down, as it is after a restart that has failed.
        var running: [String] = []
        for name in names where try machine(name).state == .running { running.append(name) }
        for name in names.filter({ !running.contains($0) }) + running {
            steps.append(.next(.installFiles(name)))
            if installsPackage { steps.append(.installPackage(on: name)) }
            steps += [.next(.awaitMayStop(name)), .run(MachineCommand(["restart"]), on: name)]
            steps += [.next(.awaitReady(name)), .say("\(name): restarted")]
        }
    }

    func awaitMayStop(_ name: String) throws(DeployStop) {
        guard try machine(name).state == .running, !others(than: name).isEmpty else { return }
        // The others cannot carry on without the only voter, so there is nothing to wait for.
        if case .found(let cluster) = try clusterAnswer(),
            cluster.members.filter({ $0.role == .voter || $0.role == .changing }).map(\.name) == [name]
        {
            return
        }
        if let objection = try objection(.objectionToStop(name)) {
            throw .notYet("\(name) keeps running:\n\(objection)")
        }
    }

    mutating func upgrade(_ names: [String]) throws(DeployStop) {
        let cluster = try cluster {
            .refused("the cluster does not tell its feature level, so nothing was changed: \($0)")
        }
        try requireFloor(cluster)
        try requirePackage(for: names[0])
        configureAll(["CONCORD_FEATURE_LEVEL_MAX": "\(cluster.featureLevel)"])
        steps.append(.say("capped the feature level at \(cluster.featureLevel)"))
        try restart(names, installsPackage: true)
    }

    /// Below the floor, the first upgraded member would refuse its cap and its peers.
    private func requireFloor(_ cluster: ClusterFacts) throws(DeployStop) {
        func version(_ build: String) -> [Int] {
            build.prefix { $0.isNumber || $0 == "." }.split(separator: ".").compactMap { Int($0) }
        }
        let release = DeployLimits.floorRelease
        let older = cluster.members.compactMap { member -> String? in
            guard let build = member.build, version(build).lexicographicallyPrecedes(version(release)) else {
                return nil
            }
            return "\(member.name) runs \(build)"
        }
        guard cluster.featureLevel < DeployLimits.featureLevelFloor || !older.isEmpty else { return }
        let uncap = "concord-deploy set CONCORD_FEATURE_LEVEL_MAX="
        let finish =
            older.isEmpty
            ? "finish the upgrade to \(release) with '\(uncap) && concord-deploy restart'"
            : "upgrade to \(release) with that release's concord-deploy, and remove the cap"
        throw .refused(
            """
            the cluster is at feature level \(cluster.featureLevel)\(older.map { ", \($0)" }.joined()). A rolling \
            upgrade needs level \(DeployLimits.featureLevelFloor), so nothing was changed.
            Either \(finish). Then run this command again.
            Or stop all members, install concord.deb on their machines, and start them without a cap: \
            '\(uncap) && concord-deploy start'.
            """)
    }

    mutating func moveData(of names: [String], to device: String) throws(DeployStop) {
        for name in names {
            let target = try machine(name)
            let command = MachineCommand(["disk", device], data: try target.data(of: name))
            steps += [.next(.awaitMayStop(name)), .run(command, on: name)]
            if target.state == .running { steps.append(.next(.awaitReady(name))) }
        }
    }

    mutating func changeSecret() throws(DeployStop) {
        guard let secret = directory.files["cluster.secret"] else {
            throw .refused("\(directory.path)/cluster.secret is missing")
        }
        try requireAllMembers()
        // After an interruption, previous.secret exists, and both rounds are repeated with the same secrets.
        if directory.files["previous.secret"] == nil { write("previous.secret", secret) }
        if directory.files["previous.secret"] == secret { steps.append(.createSecret("cluster.secret")) }
        configureAll(["CONCORD_PREVIOUS_CLUSTER_SECRET_FILE": "/etc/concord/previous.secret"])
        steps += [.next(.restart([])), .next(.dropPreviousSecret)]
    }
}
