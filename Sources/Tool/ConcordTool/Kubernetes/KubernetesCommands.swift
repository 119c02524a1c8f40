import ConcordClient
import ConcordCommandLine

/// The command line of `concord kubernetes`.
enum KubernetesDeclaration {
    static let release = Flag(
        required: "release", environment: "CONCORD_RELEASE", .text.named("NAME"), help: "The name of the Helm release.")
    static let namespace = Flag(
        required: "namespace", environment: "CONCORD_NAMESPACE", .text.named("NAME"), help: "Its namespace.")

    static let replicas = Flag(
        "replicas", .integer(in: ChartPlan.founders...ChartLimits.membersMax), default: "3",
        help: "The number of members.")
    static let workDirectory = Flag(
        "work", .path("DIR"), default: "/run/concord", help: "Where to keep copies of ca.crt and admin.token.")
    static let accountDirectory = Flag(
        "account", .path("DIR"), default: "/var/run/secrets/kubernetes.io/serviceaccount",
        help: "The token and ca.crt of the pod's service account.")
    static let hosts = OptionalFlag(
        "host", .list(of: .text.named("HOST")), help: "The names of the Services, for the certificates.")
    static let days = Flag("days", .integer(in: 1...3650), default: "365", help: "How long the certificates are valid.")
    static let generation = Flag(
        "generation", .integer(in: 0...Int.max), default: "0", help: "Another number renews the certificates at once.")
    static let trustSecret = OptionalFlag(
        "trust-secret", .text.named("NAME"), help: "Issue no certificates, and take ca.crt from this secret.")
    static let tokens = OptionalFlag(
        "token-for", .list(of: .choice(of: ["agent", "backup", "metrics"])), help: "Keep secrets with these tokens.")
    static let openPorts = OptionalFlag(
        "open", .list(of: .choice(of: ["etcd", "zookeeper"])), help: "Serve these protocols without credentials.")
    static let backup = OptionalFlag(
        "restore", .text.named("NAME"), help: "The backup to restore, once, if all volumes are empty.")

    static let pod = Flag(required: "pod", environment: "CONCORD_NAME", .text.named("NAME"), help: "The pod's name.")
    static let data = Flag(
        required: "data", environment: "CONCORD_DATA", .path("DIR"), help: "The member's data directory.")
    static let clusterDirectory = Flag(
        "cluster-dir", .path("DIR"), default: "/etc/concord/cluster", help: "Where the secret NAME-cluster is mounted.")

    static let command = CommandDeclaration(
        "kubernetes", summary: "Runs in the pods of the Helm chart.",
        discussion: "The chart calls these commands. Change its values instead of typing them.",
        examples: [.init("kubernetes control --release concord --namespace infra", "Run the controller")],
        subcommands: [
            CommandDeclaration(
                "control", summary: "Sets up, updates, resizes and restores the cluster, one step at a time.",
                flags: [
                    release, namespace, replicas, workDirectory, accountDirectory, hosts, days, generation, trustSecret,
                    tokens, openPorts, backup,
                ],
                examples: [.init("kubernetes control --release concord --namespace infra --replicas 5", "Keep five")]),
            CommandDeclaration(
                "member", summary: "Waits until a pod may start its member, and prints the flags for 'concordd serve'.",
                flags: [release, namespace, pod, data, clusterDirectory],
                examples: [
                    .init(
                        "kubernetes member --release c --namespace infra --pod c-0 --data ./data", "For the first pod")
                ]),
            CommandDeclaration(
                "first-token", summary: "Gives a new or restored cluster the admin token that the controller has made.",
                flags: [release, namespace, pod, data, clusterDirectory],
                examples: [
                    .init("kubernetes first-token --release c --namespace infra --pod c-0 --data ./data", "Beside c-0")
                ]),
        ])
}

/// Limits of the chart's commands.
enum ChartLimits {
    /// The certificates and the controller's rights cover this many pods.
    static let membersMax = 7
    /// The pause between two looks at the installation.
    static let pause = Duration.seconds(2)
    /// The time for one request to the API server or the cluster. It outlasts an election.
    static let patience = Duration.seconds(4)
    /// Kubernetes' limit for a secret.
    static let fileBytesMax = 1 << 20
}

extension Tool {
    func kubernetes() async throws(ConcordError) -> ExitCode {
        #if SocketTransport
            let release = ChartRelease(
                name: parsed[KubernetesDeclaration.release], namespace: parsed[KubernetesDeclaration.namespace])
            switch parsed.command.last {
            case "control":
                var controller = try ChartController(release, tool: self)
                await controller.run()
            case "member": console.print(try await MemberPod(release, tool: self).flags().joined(separator: " "))
            default: try await MemberPod(release, tool: self).installFirstToken()
            }
            return .success
        #else
            return fail("this build has no OpenSSL, which the SocketTransport trait adds")
        #endif
    }
}

/// The names of one installation.
struct ChartRelease: Sendable {
    let name: String
    let namespace: String

    func pod(_ number: Int) -> String { "\(name)-\(number)" }
    func claim(_ number: Int) -> String { "data-\(pod(number))" }
    func host(_ number: Int) -> String { "\(pod(number)).\(name)-peers.\(namespace).svc" }
    func url(_ number: Int) -> String { "https://\(host(number)):7400" }
    func peerAddress(_ number: Int) -> String { "\(host(number)):7401" }

    func number(of text: String, as form: (Int) -> String) -> Int? {
        (0..<ChartLimits.membersMax).first { form($0) == text }
    }

    /// Returns a client of the members with these numbers.
    func client(of numbers: Range<Int>, token: String, caFile: String?) throws(ConcordError) -> ConcordClient {
        var options = ConcordClient.Options()
        options.timeout = ChartLimits.patience
        options.attemptTimeout = ChartLimits.patience / 3
        options.tls = TLSOptions(caFile: caFile)
        options.onEvent = { _ in }
        return try ConcordClient(endpoints: numbers.map(url), token: token, options: options)
    }

    func facts(of status: ClusterStatus) -> ChartFacts.Cluster {
        ChartFacts.Cluster(
            id: status.id,
            members: status.members.map { member in
                ChartFacts.Member(
                    id: member.id, number: number(of: member.peerAddress, as: peerAddress),
                    isVoter: member.role == "voter", isHeard: !MemberStanding(member: member).isSilent,
                    isLeader: member.isLeader)
            },
            joining: status.change?.adding.compactMap { number(of: $0.peerAddress, as: peerAddress) })
    }
}

/// Writes a line about a subject only when it differs from the last one.
struct ChangeNotes {
    let tool: Tool
    private var last: [String: String] = [:]

    init(_ tool: Tool) {
        self.tool = tool
    }

    /// - Parameter text: `nil` if there is nothing to say any more.
    mutating func note(_ text: String?, about subject: String) {
        if let text, last[subject] != text { tool.note(text) }
        last[subject] = text
    }
}
