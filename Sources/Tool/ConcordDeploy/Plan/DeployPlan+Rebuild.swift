import ConcordModel

// Making the directory anew, or an older copy of it current, from what the machines have. No machine is changed.

extension DeployPlan {
    private struct Source {
        let name: String
        let machine: MachineFacts
        let settings: SettingsFile

        var cluster: String? { settings["CONCORD_CLUSTER_ID"] }
        var secrets: [[UInt8]] { ["cluster.secret", "previous.secret"].compactMap { machine.files[$0] } }
    }

    /// - Parameter named: machines of members, which say which cluster is meant, and perhaps of an agent.
    /// - Parameter listed: further members, which may be out of reach.
    mutating func rebuild(from named: [String], and listed: [String] = []) throws(DeployStop) {
        var sources: [Source] = []
        var agent: String?
        for name in named {
            try requireMachineName(name)
            let machine = try machine(name)
            let source = try source(name)
            if let source { sources.append(source) }
            if machine.files["agent.env"] != nil { agent = agent ?? name }
            guard source != nil || machine.files["agent.env"] != nil else {
                throw .refused("\(name) has the files of neither a member called \(name) nor an agent")
            }
        }
        guard let first = sources.first else { throw .refused("name the machine of a member too") }
        if let other = sources.first(where: { $0.cluster != first.cluster }) {
            throw .refused("\(first.name) and \(other.name) are of different clusters: name only the present one's")
        }
        var leftOut: [String] = []
        for name in Set(names + listed).subtracting(sources.map(\.name)).sorted() {
            let source = try source(name)
            if let own = ClusterLineage(text: first.cluster),
                ClusterLineage(text: source?.cluster)?.succeeds(own) == true
            {
                throw .refused("the cluster of \(name) has taken over from that of \(first.name): name \(name) instead")
            }
            if let source, source.cluster == first.cluster { sources.append(source) } else { leftOut.append(name) }
        }

        let wasCurrent = sources.allSatisfy { isInstalledFromHere($0.machine) }
        try takeAuthorities(from: sources)
        try takeSharedFiles(
            from: sources, agent: agent.map { name throws(DeployStop) in try machine(name) }, keepsOthers: wasCurrent)
        for source in sources { try takeMember(source) }
        // Every machine has the same version, so the old files of a member that was not read would pass for current.
        for name in leftOut {
            setAside("\(name).env")
            store(nil, of: name)
            steps.append(.warn("\(name) is left out: its machine is out of reach, or is no member of this cluster"))
        }
        if directory.files["admin.env"] == nil { try writeAdminSettings() } else { try writeEndpoints() }
        if let agent { try takeAgentSettings(from: agent) }
        // An interrupted rebuild leaves a directory that the machines still refuse.
        for version in sources.compactMap(\.machine.version) { remember(version) }
    }

    /// Only the cluster knows all its members.
    mutating func completeRebuild(from named: [String]) throws(DeployStop) {
        guard directory.hasContents("admin.token"), case .found(let cluster) = try clusterAnswer() else {
            let reason = "the cluster does not answer, or admin.token is missing or refused"
            return steps.append(.warn("\(reason). If there are other members, name them too"))
        }
        let missing = cluster.members.map(\.name).filter { members[$0] == nil && AdminDirectory.isMemberName($0) }
        if !missing.isEmpty { try rebuild(from: named, and: missing) }
    }

    private func source(_ name: String) throws(DeployStop) -> Source? {
        guard let machine = try reachable(name), machine.files["cluster.secret"] != nil else { return nil }
        let settings = try machine.settings(of: name)
        return settings["CONCORD_NAME"] == name ? Source(name: name, machine: machine, settings: settings) : nil
    }

    private mutating func takeAuthorities(from sources: [Source]) throws(DeployStop) {
        for stem in ["ca", "peer-ca"] {
            guard directory.files["pki/\(stem).key"] != nil else {
                throw .refused("pki/\(stem).key is missing, and no machine has it: bring back your copy")
            }
            // While the authorities are being replaced, the longer file trusts both.
            let files = sources.compactMap { $0.machine.files["tls/\(stem).crt"] }.sorted { $0.count > $1.count }
            var fitting: [UInt8]?
            for file in files where fitting == nil {
                if try isTrue(.isAuthority(stem, certificate: file)) { fitting = file }
            }
            guard let fitting else {
                throw .refused("pki/\(stem).key is not the key of the present authority of \(sources[0].name)")
            }
            write("pki/\(stem).crt", fitting)
        }
    }

    /// - Parameter keepsOthers: whether the files that no machine has shown can be trusted to be current.
    private mutating func takeSharedFiles(from sources: [Source], agent: MachineFacts?, keepsOthers: Bool)
        throws(DeployStop)
    {
        var found = try secrets(of: sources)
        if let backups = sources.first(where: { $0.machine.files["backup.env"] != nil }) {
            for file in ["backup.env", "backup.token"] { found[file] = backups.machine.files[file] }
            write("backup.machine", Array("\(backups.name)\n".utf8))
        }
        if let agent {
            // `takeAgentSettings` needs the members first.
            found["agent.env"] = directory.files["agent.env"]
            for file in Self.agentTokens { found[file] = agent.files[file] }
        }
        for file in AdminDirectory.sharedFiles where found[file] != directory.files[file] {
            if let bytes = found[file] {
                keepCopy(of: file)
                write(file, bytes)
            } else if !keepsOthers {
                setAside(file)
            }
        }
        if let token = sources.compactMap({ $0.machine.files["join.token"] }).first { write("join.token", token) }
    }

    /// Takes the secrets that most members accept, so that `new-secret` can go on where it has stopped.
    private func secrets(of sources: [Source]) throws(DeployStop) -> [String: [UInt8]] {
        func rank(_ source: Source) -> (Int, Int) {
            (sources.count { source.secrets.contains($0.secrets[0]) }, source.secrets.count)
        }
        let ranked = sources.sorted { rank($0) > rank($1) }
        let best = ranked[0]
        if let rival = ranked.first(where: { rank($0) == rank(best) && $0.secrets != best.secrets }) {
            throw .refused("\(best.name) and \(rival.name) have different cluster secrets: name more members")
        }
        return best.machine.files.filter { $0.key.hasSuffix(".secret") }
    }

    private mutating func takeMember(_ source: Source) throws(DeployStop) {
        let name = source.name
        try requireNoForeignFile(of: name)
        let before = steps.count
        for (path, bytes) in source.machine.files.sorted(by: { $0.key < $1.key }) where path.hasPrefix("tls/") {
            let file = path.dropFirst("tls/".count)
            if AdminDirectory.isMemberName(file) { write("pki/members/\(name)/\(file)", bytes) }
        }
        if members[name]?.bytesForSystemd != source.settings.bytesForSystemd {
            keepCopy(of: "\(name).env")
            store(source.settings, of: name)
        }
        if steps.count > before { steps.append(.say("read the files of \(name)")) }
    }

    private mutating func takeAgentSettings(from name: String) throws(DeployStop) {
        let bytes = try sharedAgentSettings(on: name).bytes
        if bytes != directory.files["agent.env"] { keepCopy(of: "agent.env") }
        write("agent.env", bytes)
    }

    private mutating func keepCopy(of file: String) {
        if let bytes = directory.files[file] { write("\(file).old", bytes) }
    }

    private mutating func setAside(_ file: String) {
        guard directory.files[file] != nil else { return }
        keepCopy(of: file)
        delete(file)
        steps.append(.say("moved \(file) to \(file).old"))
    }
}
