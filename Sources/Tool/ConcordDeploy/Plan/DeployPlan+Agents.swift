import ConcordAPI
import ConcordText

// Installing and upgrading agents.

extension DeployPlan {
    /// The directory's agent.env as a machine has last got it, to tell what was set on the machine itself.
    static let installedAgentSettings = ".installed.agent.env"
    /// The ids of the directory's tokens that a machine has got, to tell them from tokens of its own. It also has the
    /// name of the members' variable, if that was the list of all members and not its owner's choice.
    private static let installedTokenIDs = ".installed.agent.ids"
    private static let membersVariable = "CONCORD_AGENT_MEMBERS"
    static let agentTokens = ["agent.token", "anonymous.token"]
    /// Where the unit puts its copies of the tokens.
    private static let credentials = "/run/credentials/concord-agent.service"

    mutating func installAgents(_ machines: [String]) throws(DeployStop) {
        for name in machines { try requireMachineName(name) }
        // The machines of an older copy's members may all be gone, so that none of them could refuse it.
        _ = try cluster {
            .refused("no agent is changed unless the cluster answers, since this directory may be outdated: \($0)")
        }
        if directory.files["agent.env"] == nil { try writeAgentSettings(like: machines) }
        for name in machines {
            let machine = try machine(name)
            let (settings, files) = try agentFiles(for: name, machine)
            // A member's package changes only by `upgrade`, which first caps the feature level.
            if machine.files["concord.env"] == nil {
                try requirePackage(for: name)
                steps.append(.installPackage(on: name))
            }
            steps.append(.run(MachineCommand(["agent"], files: files), on: name))
            guard let address = HostAndPort(settings["CONCORD_AGENT_LISTEN"] ?? "127.0.0.1:7400") else { continue }
            steps.append(.next(.awaitAgent(name, host: address.host, port: address.port)))
            steps.append(.say("\(name): the agent is ready"))
        }
    }

    /// A directory that was rebuilt without an agent's machine must not take the shared settings from the others.
    private mutating func writeAgentSettings(like machines: [String]) throws(DeployStop) {
        var settings = SettingsFile([
            "CONCORD_AGENT_MEMBERS": try endpoints(of: names), "CONCORD_AGENT_TLS_CA": "/etc/concord/ca.crt",
            "CONCORD_AGENT_TOKEN_FILE": "\(Self.credentials)/agent.token",
            "CONCORD_AGENT_SERVICES": "/etc/concord/services",
        ])
        for name in machines {
            guard try machine(name).files[Self.installedAgentSettings] != nil else { continue }
            settings = try sharedAgentSettings(on: name)
        }
        write("agent.env", settings.bytes)
        steps.append(.say("wrote agent.env"))
    }

    /// The directory's agent.env as a machine has it, but with the present members, which the machine may lag behind.
    func sharedAgentSettings(on name: String) throws(DeployStop) -> SettingsFile {
        let machine = try machine(name)
        let isInstalled = machine.files[Self.installedAgentSettings] != nil
        var settings = try machine.settings(of: name, file: isInstalled ? Self.installedAgentSettings : "agent.env")
        let (present, listed) = (try endpoints(of: names), settings[Self.membersVariable]?.split(separator: ",") ?? [])
        let follows =
            isInstalled
            ? Self.installedIDs(on: machine).contains(Self.membersVariable[...])
            : present.split(separator: ",").contains(where: listed.contains)
        if follows { settings[Self.membersVariable] = present }
        return settings
    }

    private static func installedIDs(on machine: MachineFacts) -> [Substring] {
        String(decoding: machine.files[installedTokenIDs] ?? [], as: UTF8.self).split(separator: "\n")
    }

    func awaitAgent(_ name: String, host: String, port: UInt16) throws(DeployStop) {
        guard let reason = try objection(.agentDefect(name, host: host, port: port)) else { return }
        throw .notYet(
            "the agent of \(name) is not ready. 'ssh \(name) journalctl -u concord-agent' shows why.\n\(reason)")
    }

    private mutating func agentFiles(for name: String, _ machine: MachineFacts) throws(DeployStop)
        -> (settings: SettingsFile, files: [String: [UInt8]])
    {
        guard let authority = directory.files["pki/ca.crt"] else { throw .refused("pki/ca.crt is missing") }
        if let old = machine.files["ca.crt"],
            !Self.certificates(in: old).contains(
                where: Self.certificates(in: authority + (directory.files[Self.formerAuthorities] ?? [])).contains)
        {
            throw .refusedFor(
                name,
                "its agent trusts another cluster. To move it here, delete /etc/concord/{ca.crt,agent.*} there"
            )
        }
        var files = ["ca.crt": authority, Self.installedTokenIDs: []]
        let installedIDs = Self.installedIDs(on: machine)
        for file in Self.agentTokens {
            // A machine that was given a token of its own keeps it.
            let (own, shared) = (machine.files[file], directory.files[file])
            let isOwn =
                Self.tokenID(in: own).map { $0 != Self.tokenID(in: shared) && !installedIDs.contains($0) } ?? false
            files[file] = isOwn ? own : shared ?? own
            if isOwn, shared != nil {
                steps.append(.warn("\(name) keeps its own \(file); delete it there to get this one"))
            }
            if !isOwn, let id = Self.tokenID(in: files[file]) { files[Self.installedTokenIDs]? += "\(id)\n".utf8 }
            // A running agent would take the file at once, and be locked out.
            if !isOwn, shared != nil, let defect = try objection(.tokenDefect(file: file)) {
                throw .refused("the cluster refuses \(file), so no agent gets it: \(defect)")
            }
        }
        guard files["agent.token"] != nil else { throw .refused("agent.token is missing: see guides/agent.md") }

        var shared = try SettingsFile(directory.files["agent.env"] ?? [], named: "agent.env")
        if files["anonymous.token"] != nil, shared["CONCORD_AGENT_ANONYMOUS_TOKEN_FILE"] == nil {
            shared["CONCORD_AGENT_ANONYMOUS_TOKEN_FILE"] = "\(Self.credentials)/anonymous.token"
        }
        if Set(shared[Self.membersVariable]?.split(separator: ",") ?? [])
            == Set(try endpoints(of: names).split(separator: ","))
        {
            files[Self.installedTokenIDs]? += "\(Self.membersVariable)\n".utf8
        }
        let settings = try keepingOwnSettings(of: name, machine, in: shared)
        files["agent.env"] = settings.bytesForSystemd
        files[Self.installedAgentSettings] = shared.bytesForSystemd
        return (settings, files)
    }

    /// On a machine that was set up by hand, only the variables that the directory does not set count as its own.
    private func keepingOwnSettings(of name: String, _ machine: MachineFacts, in shared: SettingsFile)
        throws(DeployStop) -> SettingsFile
    {
        let present = try machine.settings(of: name, file: "agent.env")
        let installed = try machine.settings(of: name, file: Self.installedAgentSettings)
        var settings = shared
        for variable in present.names where variable != "CONCORD_AGENT_MEMBERS" {
            let isOwn = installed.names.isEmpty ? shared[variable] == nil : present[variable] != installed[variable]
            if isOwn { settings.take(variable, from: present) }
        }
        return settings
    }

    private static func tokenID(in file: [UInt8]?) -> Substring? {
        file.flatMap(TokenText.token(inFile:))?.dropLast(2 * TokenText.secretBytes)
    }

    /// An agent reads the members only now and then, so it may not know yet of those that have just joined.
    mutating func requireNoAgent(dependingOn leaving: ClusterFacts.Member, in cluster: ClusterFacts) throws(DeployStop)
    {
        guard let url = leaving.url, cluster.featureLevel >= DeployLimits.featureLevelFloor else { return }
        let staying = cluster.members.filter { $0.id != leaving.id }.compactMap(\.url)
        let agents = try known(facts.agents, .agents)
        let stranded = agents.filter { $0.value.contains(url) && !$0.value.contains(where: staying.contains) }
        guard stranded.isEmpty else {
            throw .refused(
                "\(leaving.name) stays, because the agents of \(Self.abridged(stranded.keys)) were given no other present "
                    + "member. See to CONCORD_AGENT_MEMBERS in agent.env, and run 'concord-deploy agent' for them first, or 'concord machines leave' for those that are gone"
            )
        }
        guard case let mute = agents.filter(\.value.isEmpty).keys, !mute.isEmpty else { return }
        steps.append(
            .warn(
                "the agents of \(Self.abridged(mute)) do not tell which members they know: run 'concord-deploy agent' for them"
            ))
    }

    static func abridged(_ machines: some Collection<String>) -> String {
        let rest = machines.count - DeployLimits.namedMachinesMax
        return machines.sorted().prefix(DeployLimits.namedMachinesMax).joined(separator: " ")
            + (rest > 0 ? " and \(rest) more" : "")
    }

    /// A list that its owner has changed, such as to one name for all members, stays.
    mutating func writeAgentMembers(replacing old: String?) throws(DeployStop) {
        guard let file = directory.files["agent.env"], var settings = try? SettingsFile(file, named: "agent.env"),
            let listed = settings["CONCORD_AGENT_MEMBERS"], let old
        else { return }
        let new = try endpoints(of: names)
        guard listed != new, Set(listed.split(separator: ",")) == Set(old.split(separator: ",")) else { return }
        settings["CONCORD_AGENT_MEMBERS"] = new
        write("agent.env", settings.bytes)
    }
}
