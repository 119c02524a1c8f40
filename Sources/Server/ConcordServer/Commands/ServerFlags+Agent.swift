internal import ConcordAPI
internal import ConcordAgent
internal import ConcordCommandLine
internal import ConcordDNS
internal import ConcordLinux
internal import ConcordModel
internal import ConcordText

// The command line of `concordd agent`.

extension ServerFlags {
    private static let machineNames = ValueParser<String>(
        placeholder: "NAME", expectation: "a name of letters, digits, '-', '_' and '.'"
    ) { Machine.isName($0.utf8) ? $0 : nil }
    private static let hosts = ValueParser<String>(placeholder: "HOST", expectation: "an IP address or a host's name") {
        AddressLiteral.isHost(ArraySlice($0.utf8)) ? $0 : nil
    }
    private static let optionalPort = ValueParser<HostAndPort?>(
        placeholder: "HOST:PORT", expectation: "an IP address and a port, such as 127.0.0.1:8500, or off"
    ) { text in
        guard text.lowercased() != "off" else { return .some(nil) }
        return HostAndPort(text, defaultPort: nil, allowsZone: true).flatMap {
            SocketAddress.literal($0) == nil ? nil : .some($0)
        }
    }

    private static let agentMembers = OptionalFlag(
        "members", environment: "CONCORD_AGENT_MEMBERS", joinURLs,
        help: "client URLs of one or more members; the agent learns of the others")
    private static let agentEnvironmentFile = OptionalFlag(
        "environment-file", environment: "CONCORD_AGENT_ENVIRONMENT_FILE", .path(),
        help: "the file from which systemd takes the variables; SIGHUP reads the members from it, as from --config")
    private static let agentName = OptionalFlag(
        "name", environment: "CONCORD_AGENT_NAME", machineNames,
        help: "this machine's name, unique in the cluster; by default its host name")
    private static let agentAddress = OptionalFlag(
        "address", environment: "CONCORD_AGENT_ADDRESS", hosts,
        help: "where others reach this machine's services; by default the address that the members see")
    private static let agentID = OptionalFlag(
        "id", environment: "CONCORD_AGENT_ID", machineNames,
        help: "what tells this machine from a later one of its name; by default /etc/machine-id and a MAC address")
    private static let agentMetadata = OptionalFlag(
        "metadata", environment: "CONCORD_AGENT_METADATA",
        .list(
            of: ValueParser<String>(placeholder: "NAME=VALUE", expectation: "a name, = and a value, such as rack=7") {
                $0.contains("=") ? $0 : nil
            }), help: "labels of this machine, which Consul's API shows as those of its node")
    private static let agentToken = OptionalFlag(
        "token-file", environment: "CONCORD_AGENT_TOKEN_FILE", .path(),
        help: "a file with the agent's own token, which it lends to nobody")
    private static let anonymousToken = OptionalFlag(
        "anonymous-token-file", environment: "CONCORD_AGENT_ANONYMOUS_TOKEN_FILE", .path(),
        help: "a file with the token for DNS queries and for callers that send none")
    private static let agentAuthorities = OptionalFlag(
        "tls-ca", environment: "CONCORD_AGENT_TLS_CA", .path(),
        help: "the authorities that verify the members; by default those of the system")
    private static let agentCertificate = OptionalFlag(
        "tls-cert", environment: "CONCORD_AGENT_TLS_CERT", .path(),
        help: "a certificate that stands in for --token-file")
    private static let agentKey = OptionalFlag(
        "tls-key", environment: "CONCORD_AGENT_TLS_KEY", .path(), help: "the private key of --tls-cert")
    private static let consulAuthorities = OptionalFlag(
        "consul-ca", environment: "CONCORD_AGENT_CONSUL_CA", .path(),
        help: "during a move, the authorities that verify Consul; by default those of the system")
    private static let consulCertificate = OptionalFlag(
        "consul-cert", environment: "CONCORD_AGENT_CONSUL_CERT", .path(),
        help: "during a move, a client certificate for Consul")
    private static let consulKey = OptionalFlag(
        "consul-key", environment: "CONCORD_AGENT_CONSUL_KEY", .path(), help: "the private key of --consul-cert")
    private static let agentServices = OptionalFlag(
        "services", environment: "CONCORD_AGENT_SERVICES", .path("DIR"),
        help: "a folder of JSON or HCL files with this machine's services, in Concord's form or in Consul's")
    private static let agentState = OptionalFlag(
        "state", environment: "CONCORD_AGENT_STATE", .path("DIR"),
        help: "where it remembers the members and its programs' registrations; by default $STATE_DIRECTORY")
    private static let agentListen = Flag(
        "listen", environment: "CONCORD_AGENT_LISTEN", optionalPort, default: "127.0.0.1:7400",
        help: "address for Concord's own API, or off")
    private static let agentConsulListen = Flag(
        "consul-listen", environment: "CONCORD_AGENT_CONSUL_LISTEN", optionalPort, default: "127.0.0.1:8500",
        help: "address for Consul's API, or off")
    private static let agentDNSListen = Flag(
        "dns-listen", environment: "CONCORD_AGENT_DNS_LISTEN", optionalPort, default: "127.0.0.1:8600",
        help: "address for DNS queries, over UDP and TCP, or off")
    private static let agentOtherHosts = OptionalFlag(
        "also-listen", environment: "CONCORD_AGENT_ALSO_LISTEN",
        .list(
            of: ValueParser<String>(placeholder: "IP", expectation: "an IP address without a port, such as 172.17.0.1")
            {
                SocketAddress.literal(HostAndPort(host: $0, port: 0)) == nil ? nil : $0
            }), help: "further addresses with the same three ports, such as that of a bridge for containers")
    private static let agentAllowedHosts = OptionalFlag(
        "allowed-host", environment: "CONCORD_AGENT_ALLOWED_HOSTS", .list(of: hosts),
        help: "names allowed in Host in addition to IP addresses and localhost, such as host.docker.internal")
    private static let agentDomain = Flag(
        "dns-domain", environment: "CONCORD_AGENT_DNS_DOMAIN", zone, default: "concord",
        help: "the DNS domain that contains the services, beside consul")
    private static let allowRemote = Switch(
        "allow-remote", environment: "CONCORD_AGENT_ALLOW_REMOTE",
        help: "let the ports be reached from outside loopback, as by containers; they have no TLS")
    private static let agentTTL = Flag(
        "ttl", environment: "CONCORD_AGENT_TTL", .duration(in: .seconds(2)...(.seconds(300))), default: "10s",
        help: "how long the agent may be silent until its services are unlisted and its sessions end")
    private static let agentStale = Flag(
        "stale", environment: "CONCORD_AGENT_STALE", .duration(in: .zero...(.seconds(86_400))), default: "1h",
        help: "for how long the last answer to a lookup is repeated while the cluster is away; 0s for never")

    static let agent = CommandDeclaration(
        "agent", summary: "Stands for this machine: runs its checks, and serves its programs on loopback.",
        discussion: """
            The agent holds one lease for the machine. When that ends, the services that were registered through the \
            agent are unlisted, and Consul's sessions on the machine end. A restart within --ttl \
            changes nothing. SIGHUP reads the service files and the members again, and SIGUSR1 makes the machine leave.
            """,
        flags: [
            configurationFile, agentEnvironmentFile, agentCheckOnly,
            agentMembers, agentName, agentID, agentAddress, agentMetadata, agentToken, anonymousToken,
            agentAuthorities, agentCertificate, agentKey, consulAuthorities, consulCertificate, consulKey,
            agentServices, agentState, agentListen, agentConsulListen, agentDNSListen, agentDomain, allowRemote,
            agentTTL,
            agentStale,
            agentOtherHosts, agentAllowedHosts, logLevel,
        ],
        examples: [
            .init("agent --members http://10.0.0.1:7400", "an agent of a cluster without TLS and tokens"),
            .init(
                "agent --config /etc/concord/agent.env --check", "check the settings and service files without starting"
            ),
            .init(
                "agent --members https://10.0.0.1:7400,https://10.0.0.2:7400 --tls-ca ca.crt --token-file agent.token "
                    + "--services /etc/concord/services", "one of a secure cluster, with service files"),
        ])

    static func agentConfiguration(from arguments: ParsedArguments) throws(UsageError) -> AgentConfiguration {
        func refusal(_ sentence: String) -> UsageError { UsageError(command: "concordd agent", .rule(sentence)) }
        guard let members = arguments[agentMembers]?.compactMap({ MemberURL("\($0)") }), !members.isEmpty else {
            throw refusal("--members is missing: give the client URL of a member, such as https://10.0.0.1:7400")
        }
        let hostName = (try? Descriptor.reading("/proc/sys/kernel/hostname").read(count: 256))?.filter { $0 > 0x20 }
        guard let name = arguments[agentName] ?? machineNames.parse(String(decoding: hostName ?? [], as: UTF8.self)),
            name != "localhost"
        else { throw refusal("--name is missing: the host's name cannot tell this machine from others") }
        var configuration = AgentConfiguration(name: name, members: members, zone: arguments[agentDomain])
        if let file = arguments[configurationFile] ?? arguments[agentEnvironmentFile], !Descriptor.isSpecialFile(file),
            (try? self.members(inFile: file, replacing: members)) == members
        {
            configuration.readMembers = { try self.members(inFile: file, replacing: members) }
        }
        configuration.id = arguments[agentID]
        configuration.address = arguments[agentAddress]
        if let address = configuration.address, address.allSatisfy("0.:".contains) {
            throw refusal("nobody can reach \(address): leave --address out, or give the one that others use")
        }
        for entry in arguments[agentMetadata] ?? [] {
            let name = entry.prefix { $0 != "=" }
            configuration.metadata[String(name)] = String(entry.dropFirst(name.count + 1))
        }
        do throws(Problem) { _ = try AttachmentRequest(metadata: configuration.metadata).storedMetadata() } catch {
            throw refusal("--metadata: \(error.detail)")
        }
        configuration.tls = try tlsFiles(agentAuthorities, agentCertificate, agentKey, in: arguments)
        configuration.consulTLS = try tlsFiles(consulAuthorities, consulCertificate, consulKey, in: arguments)
        configuration.tokenFile = arguments[agentToken]
        configuration.anonymousTokenFile = arguments[anonymousToken]
        configuration.servicesDirectory = arguments[agentServices]
        configuration.stateDirectory =
            arguments[agentState] ?? ProcessEnvironment.variables(prefix: "STATE_DIRECTORY").first?.value
        configuration.build = ServerConfiguration.build
        configuration.listen = arguments[agentListen]
        configuration.consulListen = arguments[agentConsulListen]
        configuration.dnsListen = arguments[agentDNSListen]
        configuration.zone.setServerAddress(among: [configuration.dnsListen?.host].compactMap { $0 })
        configuration.ttlMilliseconds = UInt64(arguments[agentTTL].wholeMilliseconds)
        configuration.staleMilliseconds = UInt64(arguments[agentStale].wholeMilliseconds)
        configuration.minimumLogLevel = level(arguments[logLevel])
        configuration.otherHosts = arguments[agentOtherHosts] ?? []
        configuration.allowedHosts = arguments[agentAllowedHosts] ?? []
        let ports = [configuration.listen, configuration.consulListen, configuration.dnsListen].compactMap { $0 }
        for port in ports
            + configuration.otherHosts.flatMap({ host in ports.map { HostAndPort(host: host, port: $0.port) } })
        {
            guard SocketAddress.literal(port)?.isLoopback != true, !arguments[allowRemote] else { continue }
            throw refusal("whoever reaches \(port) could act as this machine: add --allow-remote if that is intended")
        }
        if let twice = ports.first(where: { port in port.port != 0 && ports.count { $0 == port } > 1 }) {
            throw refusal("\(twice) is given twice: --listen, --consul-listen and --dns-listen each need a port")
        }
        if let own = configuration.listen, members.contains(where: { $0.address == own }) {
            throw refusal(
                "\(own) is both a member and --listen: on a member's machine, give --listen another port, or off")
        }
        return configuration
    }

    private static func tlsFiles(
        _ authorities: OptionalFlag<String>, _ certificate: OptionalFlag<String>, _ key: OptionalFlag<String>,
        in arguments: ParsedArguments
    ) throws(UsageError) -> TLSFiles {
        var files = TLSFiles(authorities: arguments[authorities])
        switch (arguments[certificate], arguments[key]) {
        case (let certificate?, let key?): files.identity = (certificate, key)
        case (nil, nil): break
        default:
            throw UsageError(
                command: "concordd agent",
                .rule("--\(certificate.declaration.name) and --\(key.declaration.name) go together"))
        }
        return files
    }

    private static func members(inFile path: String, replacing first: [MemberURL]) throws(SystemError) -> [MemberURL] {
        func failure(_ text: String) -> SystemError {
            SystemError(operation: "read the members in \(path)", text: text)
        }
        let file: EnvironmentFile
        do throws(UsageError) {
            file = try settings(inFile: path, isForSystemd: false) { UsageError(command: "", .rule($0)) }
        } catch {
            throw failure(error.message)
        }
        let members = file.variables["CONCORD_AGENT_MEMBERS"].flatMap(joinURLs.parse)?.compactMap { MemberURL("\($0)") }
        guard let members, !members.isEmpty else { throw failure("CONCORD_AGENT_MEMBERS is not a list of URLs") }
        guard Set(members.map(\.usesTLS)) == Set(first.map(\.usesTLS)) else {
            throw failure("a change between http and https needs a restart")
        }
        return members
    }
}
