import ConcordAPI

// The commands that change only the directory.

extension DeployPlan {
    mutating func initialize(_ arguments: [String]) throws(DeployStop) {
        let founders = try NamedAddress.list(arguments)
        let list = founders.map { "\($0.name)=\($0.peerListen)" }.joined(separator: ",")
        guard members.values.allSatisfy({ $0["CONCORD_CLUSTER"] == list }) else {
            throw .refused(
                "this directory belongs to another set of members: use an empty one, or 'concord-deploy add'")
        }
        let hasAuthorities = directory.files["pki/ca.key"] != nil
        guard members.isEmpty || hasAuthorities && directory.hasContents("cluster.secret") else {
            throw .refused("cluster.secret or pki is missing: bring back your copy")
        }
        if !hasAuthorities { steps.append(.createAuthorities("pki")) }
        if !directory.hasContents("cluster.secret") { steps.append(.createSecret("cluster.secret")) }
        for founder in founders { try found(founder, cluster: list) }
        if directory.files["admin.env"] == nil { try writeAdminSettings() }
    }

    mutating func writeAdminSettings() throws(DeployStop) {
        let lines = [
            try endpointsLine(), "export CONCORD_CA_FILE=\(ShellWord.quoted("\(directory.path)/pki/ca.crt"))",
            "export CONCORD_TOKEN_FILE=\(ShellWord.quoted("\(directory.path)/admin.token"))",
        ]
        write("admin.env", lines.flatMap { Array("\($0)\n".utf8) })
        steps.append(.say("wrote admin.env"))
    }

    private mutating func found(_ founder: NamedAddress, cluster: String) throws(DeployStop) {
        let name = founder.name
        guard members[name] == nil else { return steps.append(.say("kept \(name).env")) }
        try requireNoForeignFile(of: name)
        steps.append(.issueCertificates(name, hosts: [founder.host]))
        let settings = SettingsFile([
            "CONCORD_NAME": name, "CONCORD_LISTEN": founder.listen, "CONCORD_PEER_LISTEN": founder.peerListen,
            "CONCORD_CLUSTER": cluster, "CONCORD_DATA": MachineFacts.defaultData, "CONCORD_TLS_DIR": "/etc/concord/tls",
            "CONCORD_CLUSTER_SECRET_FILE": "/etc/concord/cluster.secret",
        ])
        store(settings, of: name)
        steps.append(.say("wrote \(name).env and pki/members/\(name)"))
    }

    func requireNoForeignFile(of name: String) throws(DeployStop) {
        guard members[name] == nil, directory.files["\(name).env"] != nil else { return }
        throw .refused("\(name).env exists, and is no member's file: move it away")
    }

    mutating func assign(_ assignments: [String]) throws(DeployStop) {
        for assignment in assignments {
            let sides = assignment.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let variable = String(sides[0])
            guard sides.count == 2, variable.hasPrefix("CONCORD_"),
                !assignment.unicodeScalars.contains(where: { $0.properties.generalCategory == .control })
            else { throw .refused("'\(assignment)' is not CONCORD_VARIABLE=VALUE") }
            // A misspelt variable that is in a file can be removed.
            let isRemoval = sides[1].isEmpty && members.values.contains { $0[variable] != nil }
            if !isRemoval, try !known(facts.serverVariables, .serverVariables).contains(variable) {
                throw .refused("\(variable) is no setting: see 'concordd help serve'")
            }
            let own = ["CONCORD_NAME", "CONCORD_LISTEN", "CONCORD_PEER_LISTEN", "CONCORD_CLUSTER_SECRET"]
            guard !own.contains(variable) else { throw .refused("\(variable) cannot be set for all members") }
            configureAll([variable: String(sides[1])])
        }
    }

    /// The members' URLs, separated by commas.
    func endpoints(of names: [String]) throws(DeployStop) -> String {
        var urls: [String] = []
        for name in names {
            let own = setting("CONCORD_LISTEN", of: name).map { "https://\($0)" }
            guard let url = setting("CONCORD_ADVERTISE_CLIENT", of: name) ?? own else {
                throw .refused("\(name).env does not set CONCORD_LISTEN")
            }
            urls.append(url)
        }
        return urls.joined(separator: ",")
    }

    private func endpointsLine() throws(DeployStop) -> String {
        "export CONCORD_ENDPOINTS=\(ShellWord.quoted(try endpoints(of: names)))"
    }

    mutating func writeEndpoints() throws(DeployStop) {
        try writeAgentMembers(replacing: try? directory.clientVariables()["CONCORD_ENDPOINTS"])
        let new = try endpointsLine()
        let lines = SettingsFile.lines(of: directory.files["admin.env"] ?? [])
        write("admin.env", lines.flatMap { Array("\(AdminDirectory.setsEndpoints($0) ? new : $0)\n".utf8) })
        try writeTargets()
    }
}
