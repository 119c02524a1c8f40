internal import ConcordCommandLine
internal import ConcordConsul

// The flags of Consul's API.

extension ServerFlags {
    private static let consulListen = OptionalFlag(
        "consul-listen", environment: "CONCORD_CONSUL_LISTEN", .hostPort(allowsPortZero: true),
        help: "address for Consul clients, with TLS if the client port has it; off by default")
    private static let datacenter = Flag(
        "consul-datacenter", environment: "CONCORD_CONSUL_DATACENTER", datacenterName, default: "dc1",
        help: "the datacenter that Consul clients see, the same on every member")
    private static let consulSessionMin = Flag(
        "consul-session-min", environment: "CONCORD_CONSUL_SESSION_MIN", .duration(in: .seconds(1)...(.seconds(3600))),
        default: "10s", help: "the shortest TTL that a Consul session may have")
    static let devConsul = Switch(
        "consul", help: "also serve Consul clients, on each member's port + 1100: 8500, 8510, 8520")

    static var consulFlags: [any FlagProtocol] { [consulListen, datacenter, consulSessionMin] }

    /// The name is a label in DNS. Like Consul, this turns it into lower case.
    private static let datacenterName = ValueParser<String>(
        placeholder: "NAME", expectation: "a name of letters, digits, '-' and '_', at most 63 of them"
    ) { $0.utf8.count < 64 && !$0.contains(".") ? memberName.parse($0)?.lowercased() : nil }

    static func readConsul(from arguments: ParsedArguments, into configuration: inout ServerConfiguration)
        throws(UsageError)
    {
        configuration.consul.datacenter = arguments[datacenter]
        configuration.consul.sessionMillisecondsMin = UInt64(arguments[consulSessionMin].wholeMilliseconds)
        guard let listen = arguments[consulListen] else { return }
        configuration.consulListen = try address(
            listen, of: "--consul-listen", usualPort: 8500, exposing: "read and write its keys and services",
            configuration)
    }
}
