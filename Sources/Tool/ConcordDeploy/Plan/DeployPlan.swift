/// Decides what `concord-deploy` does. It touches no file, machine or clock: facts come in, and steps go out.
///
/// A stage either has all its steps or none, so whatever it refuses is refused before anything is touched.
package struct DeployPlan {
    let facts: DeployFacts
    /// The directory and its members as the steps so far will leave them.
    private(set) var directory: AdminDirectory
    private(set) var members: [String: SettingsFile]
    var steps: [DeployStep] = []

    package static func steps(of stage: DeployStage, _ facts: DeployFacts) throws(DeployStop) -> [DeployStep] {
        var plan = DeployPlan(facts: facts, directory: facts.directory, members: try facts.directory.members())
        switch stage {
        case .initialize, .rebuild: break
        default:
            guard plan.members.isEmpty || facts.directory.files["admin.env"] == nil else { break }
            throw .refused("there is no cluster in \(facts.directory.path): change to its directory, or see 'init'")
        }
        if stage.needsOwnership {
            try plan.asOwner { (plan) throws(DeployStop) in try plan.plan(stage) }
        } else {
            try plan.plan(stage)
        }
        return plan.steps
    }

    private mutating func plan(_ stage: DeployStage) throws(DeployStop) {
        switch stage {
        case .initialize(let entries): try initialize(entries)
        case .rebuild(let machines):
            try rebuild(from: machines)
            steps.append(.next(.completeRebuild(machines)))
        case .set(let assignments): try assign(assignments)
        case .install(let names, let isForced):
            for name in try chosen(names) { try install(name, isForced: isForced, command: "install") }
        case .start(let names): try start(try chosen(names))
        case .restart(let names): try restart(try chosen(names), installsPackage: false)
        case .upgrade(let names): try upgrade(try chosen(names))
        case .disk(let device, let names): try moveData(of: try chosen(names), to: device)
        case .add(let entry, let isObserver): try add(try NamedAddress(entry), isObserver: isObserver)
        case .replace(let entry): try replace(try NamedAddress(entry))
        case .move(let entries): try move(entries)
        case .remove(let name): try remove(try chosen(name))
        case .clear(let name, let discards):
            try requireRemoved(try chosen(name))
            try clearMachine(name, discards: discards)
        case .clearAll(let discards): try clearAll(discards: discards)
        case .restore(let name, let backup, let flags):
            try restore(try chosen(name), backup: backup, flags: flags)
        case .renew(let names): try renew(names)
        case .authorities(let step, let agents, let isForced):
            try replaceAuthorities(step, agents: agents, isForced: isForced)
        case .newSecret: try changeSecret()
        case .backUp(let name, let target, let recipient):
            try backUp(try chosen(name), target: target, recipient: recipient)
        case .monitor: try monitor()
        case .agent(let machines): try installAgents(machines)

        case .installFiles(let name, let isForced, let isQuiet):
            try installFiles(try chosen(name), isForced: isForced, isQuiet: isQuiet)
        case .completeRebuild(let machines): try completeRebuild(from: machines)
        case .recordClusterID: try recordClusterID()
        case .join(let name, let hasNoData): try join(name, hasNoData: hasNoData)
        case .awaitReady(let name): try awaitReady(name)
        case .finishStart(let name): try finishStart(name)
        case .awaitMayStop(let name): try awaitMayStop(name)
        case .moveOne(let entry): try moveTogether([try NamedAddress(entry)], keepsQuorum: true)
        case .clearMachine(let name, let discards): try clearMachine(name, discards: discards)
        case .retire(let name): try retire(name)
        case .recordRestore(let name, let report): try recordRestore(name, report: report)
        case .dropPreviousSecret:
            configureAll(["CONCORD_PREVIOUS_CLUSTER_SECRET_FILE": nil])
            steps += [.next(.restart([])), .delete("previous.secret")]
        case .installBackups(let name, let target, let recipient):
            try installBackups(name, target: target, recipient: recipient)
        case .awaitAgent(let name, let host, let port): try awaitAgent(name, host: host, port: port)
        case .mark(let names): try mark(names)
        }
    }

    // MARK: The directory

    var names: [String] { members.keys.sorted() }

    func others(than name: String) -> [String] { names.filter { $0 != name } }

    func setting(_ variable: String, of name: String) -> String? { members[name]?[variable] }

    func chosen(_ name: String) throws(DeployStop) -> String {
        if members[name] != nil { return name }
        throw .refused("'\(name)' is no member here; the members are \(names.joined(separator: " "))")
    }

    func chosen(_ given: [String]) throws(DeployStop) -> [String] {
        for name in given { _ = try chosen(name) }
        return given.isEmpty ? names : given
    }

    func requireMachineName(_ name: String) throws(DeployStop) {
        guard AdminDirectory.isMemberName(name) else { throw .refused("'\(name)' is not the name of a machine") }
    }

    mutating func write(_ file: String, _ bytes: [UInt8]) {
        guard directory.files[file] != bytes else { return }
        directory.files[file] = bytes
        steps.append(.write(file, bytes))
    }

    mutating func delete(_ file: String) {
        if directory.files.removeValue(forKey: file) != nil { steps.append(.delete(file)) }
    }

    /// - Parameter settings: `nil` deletes the member's file.
    mutating func store(_ settings: SettingsFile?, of name: String) {
        members[name] = settings
        if let settings { write("\(name).env", settings.bytes) } else { delete("\(name).env") }
    }

    /// A file in which no value changes stays as it is.
    mutating func configure(_ name: String, _ changes: KeyValuePairs<String, String?>) {
        guard let old = members[name] else { return }
        var settings = old
        for (variable, value) in changes { settings[variable] = value }
        if settings.bytes != old.bytes { store(settings, of: name) }
    }

    mutating func configureAll(_ changes: KeyValuePairs<String, String?>) {
        for name in names { configure(name, changes) }
    }

    // MARK: Facts

    func known<Answer>(_ answer: Answer?, _ question: DeployQuestion) throws(DeployStop) -> Answer {
        guard let answer else { throw .needs(question) }
        return answer
    }

    func isTrue(_ question: DeployQuestion) throws(DeployStop) -> Bool { try known(facts.truths[question], question) }

    func objection(_ question: DeployQuestion) throws(DeployStop) -> String? {
        let objection = try known(facts.objections[question], question)
        return objection.isEmpty ? nil : objection
    }

    func machineAnswer(_ name: String) throws(DeployStop) -> MachineAnswer {
        try known(facts.machines[name], .machine(name))
    }

    /// - Returns: `nil` if the machine cannot be reached.
    func reachable(_ name: String) throws(DeployStop) -> MachineFacts? {
        switch try machineAnswer(name) {
        case .found(let machine): return machine
        case .unreachable: return nil
        case .failed: throw .refused("\(name) cannot tell the state of its member")
        }
    }

    /// - Parameter command: a command that is still useful without this machine.
    func machine(_ name: String, command: String? = nil) throws(DeployStop) -> MachineFacts {
        if let machine = try reachable(name) { return machine }
        let rest = others(than: name).joined(separator: " ")
        guard let command, !rest.isEmpty else { throw .refused("\(name) cannot be reached") }
        throw .refused("\(name) cannot be reached: name the others, as in 'concord-deploy \(command) \(rest)'")
    }

    func clusterAnswer() throws(DeployStop) -> ClusterAnswer { try known(facts.cluster, .cluster) }

    /// The cluster of this directory.
    /// - Parameter silence: the outcome if none answers, given the reason.
    func cluster(else silence: (String) -> DeployStop) throws(DeployStop) -> ClusterFacts {
        switch try clusterAnswer() {
        case .failed(let reason): throw silence(reason)
        case .found(let cluster):
            for name in names {
                guard let id = setting("CONCORD_CLUSTER_ID", of: name), id.lowercased() != cluster.id else { continue }
                throw .refused("cluster \(cluster.id) answers, and \(name).env names another")
            }
            return cluster
        }
    }

    /// The member with this name, unless that is the one that is being replaced.
    func listed(_ name: String, in cluster: ClusterFacts) -> ClusterFacts.Member? {
        cluster.members.first { $0.name == name && $0.id != setting("CONCORD_REPLACE", of: name) }
    }
}
