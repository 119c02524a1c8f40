import ConcordModel

/// Something that costs a request or a process to find out, so a plan asks for it only when it matters.
package enum DeployQuestion: Hashable, Sendable {
    case machine(String)
    /// Whether a directory of a machine has a member's data.
    case hasData(String, directory: String)
    /// The end of the log in a machine's cleared data.
    case clearedLog(String)
    case cluster
    case isReady(url: String)
    case agents
    case objectionToStop(String)
    case hasToken(String)
    /// Whether the cluster refuses the token in this file of the directory.
    case tokenDefect(file: String)
    case certificateDefect(file: String, address: String?)
    /// The hosts in a member's certificate in the directory.
    case certificateHosts(String)
    case agentDefect(String, host: String, port: UInt16)
    /// Whether the directory's `pki/STEM.key` can issue certificates under this one.
    case isAuthority(String, certificate: [UInt8])
    case backup(String)
    case serverVariables
}

/// All that a plan knows.
package struct DeployFacts: Sendable {
    package var directory: AdminDirectory
    package var machines: [String: MachineAnswer] = [:]
    package var cluster: ClusterAnswer?
    /// The machines that have not left, with the members that each one's agent was given.
    package var agents: [String: [String]]?
    /// The others. They are known once `agents` is.
    package var leftMachines: [String] = []
    /// The answers to `hasData`, `isReady`, `hasToken` and `isAuthority`.
    package var truths: [DeployQuestion: Bool] = [:]
    /// The answers to `objectionToStop` and the questions for defects. An empty one means that all is well.
    package var objections: [DeployQuestion: String] = [:]
    /// The answers to `clearedLog` and `backup`. Cleared data that is damaged or out of reach has no position.
    package var positions: [DeployQuestion: StoredPosition?] = [:]
    package var certificateHosts: [String: [String]] = [:]
    package var serverVariables: Set<String>?

    package init(directory: AdminDirectory) {
        self.directory = directory
    }
}

package enum MachineAnswer: Sendable {
    case unreachable
    /// `concord-member` has failed, and has said why.
    case failed
    case found(MachineFacts)
}

package struct MachineFacts: Sendable {
    package enum State: String, Sendable {
        /// It lacks the package.
        case new
        case empty
        case stopped
        case running
    }

    package static let defaultData = "/var/lib/concord"
    static let versionFile = ".installed.id"

    package var state: State
    /// Some of the files in /etc/concord, by their paths below it.
    package var files: [String: [UInt8]]

    package init(_ state: State, files: [String: [UInt8]] = [:]) {
        self.state = state
        self.files = files
    }

    var hasData: Bool { state == .stopped || state == .running }

    /// The version of the directory that has last changed the cluster, as far as this machine knows.
    var version: String? { files[Self.versionFile].map { String(decoding: $0, as: UTF8.self) } }

    /// - Parameter name: the member, for the refusal of a file that cannot be read.
    func settings(of name: String, file: String = "concord.env") throws(DeployStop) -> SettingsFile {
        try SettingsFile(files[file] ?? [], named: "\(name):/etc/concord/\(file)")
    }

    func data(of name: String) throws(DeployStop) -> String {
        try settings(of: name)["CONCORD_DATA"] ?? Self.defaultData
    }
}

package enum ClusterAnswer: Sendable {
    case failed(String)
    case found(ClusterFacts)
}

/// The cluster as its leader sees it.
package struct ClusterFacts: Sendable {
    package struct Member: Sendable {
        package enum Role: Sendable {
            case voter
            /// It votes, and is joining or leaving.
            case changing
            case learner
            case observer
        }

        package var id: String
        package var name: String
        package var role: Role
        package var url: String?
        package var build: String?
        package var isSilent: Bool

        package init(id: String, name: String, role: Role, url: String?, build: String?, isSilent: Bool) {
            self.id = id
            self.name = name
            self.role = role
            self.url = url
            self.build = build
            self.isSilent = isSilent
        }
    }

    package var id: String
    package var featureLevel: Int
    package var members: [Member]

    package init(id: String, featureLevel: Int, members: [Member]) {
        self.id = id
        self.featureLevel = featureLevel
        self.members = members
    }
}

/// Where a backup or a log ends.
package struct StoredPosition: Sendable {
    package var cluster: String
    package var index: UInt64
    package var revision: UInt64
    package var epoch: UInt64

    package init(cluster: String, index: UInt64, revision: UInt64, epoch: UInt64) {
        self.cluster = cluster
        self.index = index
        self.revision = revision
        self.epoch = epoch
    }

    /// Whether both are of one cluster, or of clusters that have taken over from one.
    func isRelative(of other: StoredPosition) -> Bool {
        guard let other = ClusterLineage(text: other.cluster) else { return false }
        return ClusterLineage(text: cluster)?.isRelative(of: other) == true
    }
}

extension ClusterLineage {
    init?(text: String?) {
        guard let id = text.flatMap({ UInt128($0, radix: 16) }) else { return nil }
        self.init(id)
    }
}
