internal import ConcordAgent
package import ConcordCommandLine
package import ConcordDrivers
internal import ConcordEndpoints
internal import ConcordLinux
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordText

/// The command line of `concordd`.
package enum ServerFlags {
    static let name = OptionalFlag(
        "name", environment: "CONCORD_NAME", memberName,
        help: "this member's name, unique in the cluster; kept in the data directory from the first start on")
    static let data = Flag(
        "data", environment: "CONCORD_DATA", .path("DIR"), default: "./concord-data",
        help: "where this member keeps its data; created if missing")
    static let listen = Flag(
        "listen", environment: "CONCORD_LISTEN", .hostPort(allowsPortZero: true), default: "127.0.0.1:7400",
        help: "address for clients; [::] means all addresses of IPv6 and IPv4, and port 0 takes a free one")
    static let peerListen = Flag(
        "peer-listen", environment: "CONCORD_PEER_LISTEN", .hostPort(allowsPortZero: true), default: "127.0.0.1:7401",
        help: "address for the other members")
    static let cluster = OptionalFlag(
        "cluster", environment: "CONCORD_CLUSTER", listedMembers,
        help:
            "the initial members, including this one, identical on every member; once the cluster is formed, used "
            + "only to find members whose address has changed")
    static let join = OptionalFlag(
        "join", environment: "CONCORD_JOIN", joinURLs,
        help: "client URLs of a running cluster to join; has no effect once this member has joined")
    static let clusterID = OptionalFlag(
        "cluster-id", environment: "CONCORD_CLUSTER_ID", clusterIdentifier,
        help:
            "the cluster that this member belongs to, as 'concord status' shows it: with it an empty directory never forms a "
            + "cluster, and a directory of another one is refused")
    static let advertiseClient = OptionalFlag(
        "advertise-client", environment: "CONCORD_ADVERTISE_CLIENT", .url,
        help: "the URL advertised to clients; by default the address of --listen")
    static let advertisePeer = OptionalFlag(
        "advertise-peer", environment: "CONCORD_ADVERTISE_PEER", .hostPort(),
        help: "the address advertised to other members; by default the one in --cluster, or that of --peer-listen")
    static let secretFile = OptionalFlag(
        "cluster-secret-file", environment: "CONCORD_CLUSTER_SECRET_FILE", .path(),
        help: "a file with the secret that all members share (or the variable CONCORD_CLUSTER_SECRET)")
    static let previousSecretFile = OptionalFlag(
        "previous-cluster-secret-file", environment: "CONCORD_PREVIOUS_CLUSTER_SECRET_FILE", .path(),
        help: "a file with the old secret, which is accepted too while the members change to a new one")
    static let allowUnauthenticated = Switch(
        "allow-unauthenticated", environment: "CONCORD_ALLOW_UNAUTHENTICATED",
        help: "let --listen be reached from other machines without TLS, and by anyone until access tokens exist")
    static let heartbeat = Flag(
        "heartbeat", environment: "CONCORD_HEARTBEAT", .duration(in: .milliseconds(5)...(.seconds(10))),
        default: "50ms", help: "how often the leader sends heartbeats")
    static let electionTimeout = Flag(
        "election-timeout", environment: "CONCORD_ELECTION_TIMEOUT",
        .duration(in: .milliseconds(20)...(.seconds(60))), default: "250ms",
        help: "how long to wait for a silent leader; at least two heartbeats, the same on every member")
    static let snapshotAfter = Flag(
        "snapshot-after", environment: "CONCORD_SNAPSHOT_AFTER", .size(in: 4096...(1 << 40)), default: "64MiB",
        help: "take a snapshot after the log has grown by this much, or by the size of the state if that is larger")
    static let featureLevelMax = OptionalFlag(
        "feature-level-max", environment: "CONCORD_FEATURE_LEVEL_MAX", .integer(in: 1...Int(UInt16.max), "LEVEL"),
        help: "caps the cluster's feature level so that a rollback to older builds stays possible; does not lower the "
            + "current level")
    static let allowedHosts = OptionalFlag(
        "allowed-host", environment: "CONCORD_ALLOWED_HOSTS", .list(of: .text.named("HOST")),
        help: "names allowed in Host in addition to IP addresses, localhost and those of the certificate")
    static let allowedOrigins = OptionalFlag(
        "allowed-origin", environment: "CONCORD_ALLOWED_ORIGINS",
        .list(
            of: ValueParser(placeholder: "URL", expectation: "a URL such as https://concord.example.com") {
                PageOrigin($0)
            }), help: "the addresses under which browsers open the console through a proxy")
    static let logLevel = Flag(
        "log-level", environment: "CONCORD_LOG_LEVEL", .choice(of: ["debug", "info", "warning", "error"]),
        default: "info", help: "the minimum severity to log")

    static let port = Flag(
        "port", .integer(in: 1...65_000, "PORT"), default: "7400",
        help: "the first member's client port; its peer port is the next one, the next member's ports are 10 above")
    static let secure = Switch(
        "secure", help: "use TLS on all ports and require an access token; both are created in --data")
    static let devDNS = Switch("dns", help: "also answer DNS queries, on each member's port + 1200: 8600, 8610, 8620")
    static let members = Flag("members", .integer(in: 1...9), default: "3", help: "how many members")

    static let serve = CommandDeclaration(
        "serve", summary: "Runs one member of a cluster.",
        discussion: """
            Without --cluster the member forms a single-member cluster. With it, the listed members form one cluster \
            as soon as all of them are up; after that the list no longer affects membership. With --join the member \
            asks a running cluster to add it, and becomes a voter once it has caught up. Once a cluster exists, \
            --cluster-id prevents its members from forming another one, even if their disks are wiped.

            The log is written to standard error, one JSON object per line. SIGTERM or Ctrl-C stops the member after \
            it has answered the requests in flight. SIGHUP reloads its certificates.
            """,
        flags: [
            configurationFile, environmentFile, checkOnly,
            name, data, listen, peerListen, cluster, join, observer, replace, clusterID, advertiseClient, advertisePeer,
            secretFile,
            previousSecretFile, allowUnauthenticated, heartbeat, electionTimeout, snapshotAfter, featureLevelMax,
            allowedHosts, allowedOrigins, logLevel, dnsListen, dnsDomain, dnsStale, slowRequest, connectionsPerAddress,
            ioThreads, memory,
            adminSocket,
            auditLog, joinTokenFile, probeAllow,
        ] + tlsFlags + zooKeeperFlags + etcdFlags + consulFlags,
        examples: [
            .init("serve", "one member on http://127.0.0.1:7400, with its data in ./concord-data"),
            .init("serve --config /etc/concord/concord.env --check", "check a configuration file without starting"),
            .init(
                "serve --name a --data /var/lib/concord --cluster a=10.0.0.1:7401,b=10.0.0.2:7401,c=10.0.0.3:7401 "
                    + "--listen 10.0.0.1:7400 --peer-listen 10.0.0.1:7401 --cluster-secret-file /etc/concord/secret "
                    + "--tls-dir /etc/concord/tls",
                "member a of a cluster of three; b and c likewise, with their own names and addresses"),
            .init(
                "serve --name d --data ./d --listen 127.0.0.1:7430 --peer-listen 127.0.0.1:7431 "
                    + "--join http://127.0.0.1:7400",
                "add a member to a running cluster"),
            .init(
                "serve --name d --data ./d --cluster-id 5f0c1e2d3b4a59687786a5b4c3d2e1f0",
                "a member pinned to one cluster id (see 'concord status'), even if its disk is wiped"),
        ])

    static let dev = CommandDeclaration(
        "dev", summary: "Runs a whole cluster on this machine, to try things out.",
        discussion: """
            Each member is a separate process, with its own data and its own ports on 127.0.0.1. Kill one to see what \
            happens; members are not restarted automatically. Ctrl-C stops them all and keeps the data. Health checks \
            may probe loopback addresses.
            """,
        flags: [
            port, members, secure, devZooKeeper, devEtcd, devConsul, devDNS,
            Flag("data", .path("DIR"), default: "./concord-data", help: "where the members keep their data and logs"),
        ],
        examples: [
            .init("dev", "three members: http://127.0.0.1:7400, :7410 and :7420"),
            .init("dev --members 5 --port 9000 --data /tmp/five", "five members from port 9000 on"),
        ])

    package static let program = CommandDeclaration(
        "concordd", summary: "The server of Concord, a coordination service.",
        discussion: "Without a command it does what 'concordd serve' does.",
        version: ServerConfiguration.build,
        examples: [
            .init("dev", "a cluster of three members on this machine"),
            .init("serve", "one member"),
        ],
        subcommands: [serve, agent, dev, restore, verify, EnvironmentCheck.declaration])

    /// `concordd` and `concordd --data X` mean `concordd serve …`.
    package static func addingDefaultCommand(_ arguments: [String]) -> [String] {
        guard let first = arguments.first else { return ["serve"] }
        let isOwn = ["--help", "-h", "--version"].contains(first)
        return first.hasPrefix("-") && !isOwn ? ["serve"] + arguments : arguments
    }

    // MARK: Values

    static let memberName = ValueParser<String>(
        placeholder: "NAME", expectation: "a name of letters, digits, '-', '_' and '.', at most 64 of them"
    ) { isName($0) ? $0 : nil }

    private static func isName(_ text: some StringProtocol) -> Bool {
        (1...64).contains(text.utf8.count) && text.utf8.allSatisfy(HostAndPort.isNameByte)
    }

    static let clusterIdentifier = ValueParser<ClusterID>(
        placeholder: "ID", expectation: "the id of a cluster, 32 hexadecimal digits, as 'concord status' shows it"
    ) { ClusterID($0) }

    private static let listedMembers = ValueParser<[ListedMember]>(
        placeholder: "NAME=HOST:PORT,…",
        expectation: "members as NAME=HOST:PORT with commas between them, each name and address once, such as "
            + "a=127.0.0.1:7401,b=127.0.0.1:7411,c=127.0.0.1:7421 (plain text, not UTF-16)",
        isRepeatable: true
    ) { text in
        var members: [ListedMember] = []
        guard let parts = listElements(text) else { return nil }
        for part in parts {
            let sides = part.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(trimmed)
            guard sides.count == 2, isName(sides[0]), let address = HostAndPort(sides[1]), address.port > 0,
                !members.contains(where: { $0.name == sides[0] || $0.peerAddress == "\(address)" })
            else { return nil }
            members.append(ListedMember(name: String(sides[0]), peerAddress: "\(address)"))
        }
        return members.count <= RaftLimits.membersMax ? members : nil
    }

    private static let urls = ValueParser<[EndpointURL]>.list(of: .url)

    static let joinURLs = ValueParser<[EndpointURL]>(
        placeholder: urls.placeholder, expectation: "\(urls.expectation) (plain text, not UTF-16)", isRepeatable: true
    ) { text in
        listElements(text).flatMap { urls.parse($0.joined(separator: ",")) }
    }

    /// Splits a list at commas and line ends, or returns `nil` if a comma has nothing on one side. That may be an unset
    /// variable, and skipping it would form a smaller cluster.
    private static func listElements(_ text: String) -> [Substring]? {
        let elements = text.split(separator: ",", omittingEmptySubsequences: false).map(trimmed)
        guard !elements.contains("") else { return nil }
        return elements.flatMap { $0.split(whereSeparator: \.isNewline) }.map(trimmed).filter { !$0.isEmpty }
    }

    /// Removes surrounding whitespace and the byte-order mark of a list that was read from a file.
    private static func trimmed(_ text: Substring) -> Substring {
        var text = text.drop { $0.isWhitespace || $0 == "\u{FEFF}" }
        while text.last?.isWhitespace == true { text.removeLast() }
        return text
    }

    // MARK: Configuration

    package static func configuration(
        from arguments: ParsedArguments, environment: [String: String] = [:]
    ) throws(UsageError) -> ServerConfiguration {
        try checkQuotes(aroundData: arguments)
        try checkExpanded(arguments[data], flag: "data")
        let (heartbeat, timeout) = (
            UInt64(arguments[heartbeat].wholeMilliseconds), UInt64(arguments[electionTimeout].wholeMilliseconds)
        )
        guard heartbeat * 2 <= timeout else {
            throw usageError(
                "--heartbeat \(heartbeat)ms does not fit twice into --election-timeout \(timeout)ms: lower the "
                    + "heartbeat or raise the timeout")
        }
        let listed = arguments[cluster]
        guard let name = arguments[name] ?? (listed == nil ? "concord" : nil) else {
            throw usageError("--cluster needs --name: which of the listed members is this one?")
        }
        guard arguments[join] == nil || arguments[ServerFlags.name] != nil else {
            throw usageError("--join needs --name: give the new member a name of its own")
        }
        let (client, peer) = (arguments[listen], arguments[peerListen])
        var configuration = ServerConfiguration(
            name: name, dataDirectory: arguments[data], listen: client, peerListen: peer, cluster: listed,
            join: arguments[join]?.map(\.address), clusterID: arguments[clusterID],
            advertisedClientURL: arguments[advertiseClient].map { "\($0)" },
            advertisedPeerAddress: arguments[advertisePeer].map { "\($0)" },
            secret: try secret(from: arguments, environment: environment),
            allowsUnauthenticated: arguments[allowUnauthenticated],
            raft: RaftSettings(heartbeatMilliseconds: heartbeat, electionTimeoutMilliseconds: timeout),
            snapshots: SnapshotSettings(logBytes: UInt64(arguments[snapshotAfter])),
            featureLevelMax: arguments[featureLevelMax].map { UInt16($0) },
            allowedHosts: arguments[allowedHosts] ?? [], minimumLogLevel: level(arguments[logLevel]))
        configuration.allowedOrigins = arguments[allowedOrigins] ?? []
        configuration.unknownVariables = UnknownVariable.all(in: environment.keys.sorted())
        configuration.place = try place(from: arguments)
        configuration.secretFile = arguments[secretFile]
        try readTraffic(from: arguments, into: &configuration)
        configuration.probeAllowList = try probeAllowList(from: arguments)
        configuration.tls = try tls(from: arguments)
        configuration.access = try access(from: arguments, hasTLS: configuration.tls.clients != nil)
        configuration.isNameDefault = arguments[ServerFlags.name] == nil
        if let path = arguments[previousSecretFile] { configuration.previousSecret = try secret(inFile: path) }
        if let validationError = configuration.validationError() { throw usageError(validationError) }
        return configuration
    }

    static func usageError(_ sentence: String) -> UsageError {
        UsageError(command: "concordd serve", .rule(sentence))
    }

    static func level(_ word: String) -> LogLevel {
        switch word {
        case "debug": .debug
        case "warning": .warning
        case "error": .error
        default: .info
        }
    }

    private static let secretBytes = 16...4096

    private static func secret(from arguments: ParsedArguments, environment: [String: String]) throws(UsageError)
        -> [UInt8]
    {
        if let path = arguments[secretFile] { return try secret(inFile: path) }
        guard let text = environment["CONCORD_CLUSTER_SECRET"] else { return [] }
        return try secret(Array(text.utf8), source: "the secret in CONCORD_CLUSTER_SECRET")
    }

    static func secret(inFile path: String) throws(UsageError) -> [UInt8] {
        let bytes: [UInt8]
        do throws(SystemError) {
            bytes = try Descriptor.reading(path).read(count: secretBytes.upperBound + 2)
        } catch {
            throw usageError("the cluster secret cannot be read: \(error)")
        }
        return try secret(bytes, source: "the secret in '\(path)'")
    }

    private static func secret(_ content: [UInt8], source: String) throws(UsageError) -> [UInt8] {
        var bytes = content
        while let last = bytes.last, last == 0x0A || last == 0x0D { bytes.removeLast() }
        guard secretBytes.contains(bytes.count) else {
            throw usageError(
                "\(source) has \(bytes.count) bytes: expected 16 to 4096 (make one with: openssl rand -hex 32)")
        }
        return bytes
    }
}

extension ServerFlags {
    /// All environment variables, so that the parser also sees a name that begins with a byte-order mark.
    package static var environment: [String: String] {
        Dictionary(
            ProcessEnvironment.variables(prefix: "").map { ($0.name, $0.value) }, uniquingKeysWith: { $1 })
    }

    /// Runs the selected subcommand.
    package static func run(_ arguments: ParsedArguments, environment: [String: String]) throws(UsageError)
        -> ServerExit
    {
        switch arguments.command.first {
        case "agent":
            let configuration = try agentConfiguration(from: arguments)
            guard arguments[agentCheckOnly] else { return Agent.run(configuration) }
            return AgentCheck.run(configuration, unknown: UnknownVariable.ofAgent(in: environment.keys.sorted()))
        case "dev": return DevCluster.run(try devOptions(from: arguments))
        case "restore": return RestoreCommand.run(try restoreOptions(from: arguments))
        case "verify": return VerifyCommand.run(verifyOptions(from: arguments))
        case "check-environment": return EnvironmentCheck.run(arguments)
        default:
            var configuration = try configuration(from: arguments, environment: environment)
            guard !arguments[checkOnly] else { return check(configuration) }
            configuration.nextStart = NextStart(
                arguments: addingDefaultCommand(Program.arguments), arguments, processEnvironment: self.environment)
            return Server.run(configuration)
        }
    }

    /// Exits immediately, because other threads may be blocked forever on standard error or on the disk.
    package static func end(_ exit: ServerExit) -> Never {
        ProcessEnvironment.exitNow(code: exit.rawValue)
    }

    private static func devOptions(from arguments: ParsedArguments) throws(UsageError) -> DevCluster.Options {
        try checkExpanded(arguments[data], flag: "data", command: "dev")
        let (base, count) = (arguments[port], arguments[members])
        let offsets = [(devDNS, DevCluster.dnsPortOffset), (devConsul, DevCluster.consulPortOffset), (devZooKeeper, 2)]
        let highestOffset = Int(offsets.first { arguments[$0.0] }?.1 ?? 1)
        guard base + 10 * (count - 1) + highestOffset <= Int(UInt16.max) else {
            throw UsageError(command: "concordd dev", .rule("--port \(base) leaves too few ports for \(count) members"))
        }
        return DevCluster.Options(
            port: UInt16(base), membersCount: count, dataDirectory: arguments[data], isSecure: arguments[secure],
            servesZooKeeper: arguments[devZooKeeper], servesEtcd: arguments[devEtcd], servesDNS: arguments[devDNS],
            servesConsul: arguments[devConsul])
    }
}
