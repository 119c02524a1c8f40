import ConcordDeploy
import Testing

/// Plans commands for three members, and applies the steps that change the directory or install files.
struct Rehearsal {
    static let clusterID = String(repeating: "1", count: 32)

    var facts = DeployFacts(directory: AdminDirectory(path: "/admin"))

    /// A cluster that runs, and whose machines have the directory's files.
    init(featureLevel: Int = DeployLimits.featureLevelFloor, build: String = DeployLimits.floorRelease) throws {
        facts.serverVariables = ["CONCORD_NAME", "CONCORD_DATA", "CONCORD_AUDIT_LOG", "CONCORD_FEATURE_LEVEL_MAX"]
        self["concord.deb"] = ""
        self["admin.token"] = "token"
        try run(.initialize(["a=10.0.0.1", "b=10.0.0.2", "c=10.0.0.3"]))
        let members = ["a", "b", "c"].map {
            ClusterFacts.Member(id: "id-\($0)", name: $0, role: .voter, url: $0, build: build, isSilent: false)
        }
        facts.cluster = .found(ClusterFacts(id: Self.clusterID, featureLevel: featureLevel, members: members))
        for member in members {
            facts.machines[member.name] = .found(MachineFacts(.running))
            facts.truths[.isReady(url: member.name)] = true
            facts.objections[.objectionToStop(member.name)] = ""
        }
        facts.agents = [:]
        for file in ["agent.token", "anonymous.token"] { facts.objections[.tokenDefect(file: file)] = "" }
        try run(.recordClusterID)
        try run(.install([], isForced: false))
    }

    subscript(file: String) -> String? {
        get { facts.directory.files[file].map { String(decoding: $0, as: UTF8.self) } }
        set { facts.directory.files[file] = newValue.map { Array($0.utf8) } }
    }

    func setting(_ variable: String, of name: String) throws -> String? {
        try facts.directory.members()[name]?[variable]
    }

    func installed(_ file: String, on name: String) -> String? {
        guard case .found(let machine) = facts.machines[name] else { return nil }
        return machine.files[file].map { String(decoding: $0, as: UTF8.self) }
    }

    mutating func change(_ name: String, _ body: (inout MachineFacts) -> Void) {
        guard case .found(var machine) = facts.machines[name] else { return }
        body(&machine)
        facts.machines[name] = .found(machine)
    }

    mutating func changeCluster(_ body: (inout ClusterFacts) -> Void) {
        guard case .found(var cluster) = facts.cluster else { return }
        body(&cluster)
        facts.cluster = .found(cluster)
    }

    /// The steps of one stage, none of which is applied.
    func plan(_ stage: DeployStage) throws -> [DeployStep] { try DeployPlan.steps(of: stage, facts) }

    /// - Returns: the steps of the stage and of all its parts.
    @discardableResult
    mutating func run(_ stage: DeployStage) throws -> [DeployStep] {
        var done: [DeployStep] = []
        for step in try plan(stage) {
            if case .next(let part) = step {
                done += try run(part)
            } else {
                apply(step)
                done.append(step)
            }
        }
        return done
    }

    /// Why the first stage has no steps, or nothing if it has.
    func refusal(_ stage: DeployStage) -> String {
        do throws(DeployStop) {
            _ = try DeployPlan.steps(of: stage, facts)
            return ""
        } catch {
            switch error {
            case .refused(let reason), .refusedFor(_, let reason): return reason
            case .notYet(let reason): return "not yet: \(reason)"
            case .needs(let question): return "needs \(question)"
            }
        }
    }

    static func authorities(_ names: String...) -> String {
        names.map { "-----BEGIN CERTIFICATE-----\n\($0)\n-----END CERTIFICATE-----\n" }.joined()
    }

    private mutating func apply(_ step: DeployStep) {
        switch step {
        case .write(let file, let bytes): facts.directory.files[file] = bytes
        case .delete(let file): self[file] = nil
        case .createSecret(let file): self[file] = "secret after \(self[file] ?? "none")"
        case .createToken(let id, _, _, _): self["\(id).token"] = "token of \(id)"
        case .createAuthorities("pki"): self["pki/ca.key"] = "key of the authority"
        case .createAuthorities(let path):
            for stem in ["ca", "peer-ca"] {
                self["\(path)/\(stem).key"] = "new key"
                self["\(path)/\(stem).crt"] = Self.authorities("new")
            }
        case .issueCertificates(let name, let hosts):
            facts.certificateHosts[name] = hosts
            self["pki/members/\(name)/server.key"] = "key of \(name) for \(hosts)"
            self["pki/members/\(name)/peer-ca.crt"] = self["pki/peer-ca.crt"] ?? Self.authorities("old")
            if self["pki/peer-ca.crt"] != nil { self["pki/members/\(name)/ca.crt"] = self["pki/ca.crt"] }
        case .run(let command, let name, _), .attempt(let command, let name, _):
            change(name) { machine in
                machine.files.merge(command.files) { $1 }
                if command.words[0] == "install" { machine.files[".installed.env"] = command.files["concord.env"] }
                if command.words[0] == "clear" { machine.state = .empty }
            }
        default: break
        }
    }
}

extension [DeployStep] {
    /// What happens on the machines, as in `a restart`, apart from getting the directory's version.
    var calls: [String] {
        compactMap { step in
            switch step {
            case .attempt(let command, _, _) where command.words == ["configure"]: nil
            case .run(let command, let name, _), .attempt(let command, let name, _): "\(name) \(command.words[0])"
            case .installPackage(let name): "\(name) package"
            default: nil
            }
        }
    }
}
