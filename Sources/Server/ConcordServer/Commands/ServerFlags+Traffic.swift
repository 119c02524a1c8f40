internal import ConcordCommandLine
internal import ConcordEndpoints
internal import ConcordDNS
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordText

// The flags for DNS, the slow-request log, I/O threads and the limit of connections per address.

extension ServerFlags {
    static let dnsListen = OptionalFlag(
        "dns-listen", environment: "CONCORD_DNS_LISTEN", .hostPort(allowsPortZero: true),
        help: "address for DNS queries about services, over UDP and TCP; off by default")
    static let dnsDomain = Flag(
        "dns-domain", environment: "CONCORD_DNS_DOMAIN", zone, default: "concord",
        help: "the DNS domain that contains the services")
    static let dnsStale = Flag(
        "dns-stale", environment: "CONCORD_DNS_STALE", .duration(in: .zero...(.seconds(86_400))), default: "1h",
        help: "for how long DNS answers with the last known lists while there is no leader; 0s for never")
    static let slowRequest = Flag(
        "slow-request", environment: "CONCORD_SLOW_REQUEST", .duration(in: .milliseconds(1)...(.seconds(3600))),
        default: "1s", help: "log requests that take at least this long")
    static let connectionsPerAddress = OptionalFlag(
        "connections-per-address", environment: "CONCORD_CONNECTIONS_PER_ADDRESS",
        .integer(in: 1...ConnectionLimits.connectionsMax),
        help: "the most client connections from one IP address; by default one address may use them all")

    static let memory = OptionalFlag(
        "memory", environment: "CONCORD_MEMORY",
        ValueParser(
            placeholder: "SIZE", expectation: "a size of at least 128MiB, such as 2GiB",
            parse: ValueParser.size(in: (128 << 20)...(1 << 48)).parse
        ).off(as: 0),
        help: "the memory that this member may use, to which the cluster fits its limits; by default, the limit of its "
            + "container or unit")
    static let ioThreads = Flag(
        "io-threads", environment: "CONCORD_IO_THREADS", .integer(in: 0...ServerLimits.ioThreadsMax), default: "0",
        help: "threads that read, write and encrypt for clients beside the event loop; use them with spare cores")

    static let zone = ValueParser<DNSZone>(
        placeholder: "DOMAIN",
        expectation: "a domain name of at most \(DNSLimits.domainBytesMax) characters, such as concord.internal"
    ) { DNSZone(domain: $0) }

    static func readTraffic(
        from arguments: ParsedArguments, into configuration: inout ServerConfiguration
    ) throws(UsageError) {
        configuration.slowRequestMilliseconds = UInt64(arguments[slowRequest].wholeMilliseconds)
        configuration.connectionsPerAddress = arguments[connectionsPerAddress]
        configuration.dnsStaleMilliseconds = UInt64(arguments[dnsStale].wholeMilliseconds)
        configuration.ioThreads = arguments[ioThreads]
        configuration.memoryBytes = arguments[memory].map { UInt64($0) }
        readEtcd(from: arguments, into: &configuration)
        try readZooKeeper(from: arguments, into: &configuration)
        try readConsul(from: arguments, into: &configuration)
        guard let dns = arguments[dnsListen] else { return }
        let address = try address(
            dns, of: "--dns-listen", usualPort: 8600, exposing: "list the services", configuration)
        configuration.dns = (address, arguments[dnsDomain])
    }

    /// Checks the address of a port that serves clients beside the client port.
    /// - Parameter exposing: what other machines could do there.
    static func address(
        _ listen: HostAndPort, of flag: String, usualPort: Int, exposing: String, _ configuration: ServerConfiguration
    ) throws(UsageError) -> HostAndPort {
        guard let address = SocketAddress.literal(listen) else {
            throw usageError("\(flag) '\(listen)' is not an IP address: use one such as 127.0.0.1:\(usualPort)")
        }
        // An exposed client port has its own check, which settles what anonymous callers may do on any port.
        let client = SocketAddress.literal(HostAndPort(host: configuration.listen.host, port: 0))
        guard address.isLoopback || client?.isLoopback != true || configuration.allowsUnauthenticated else {
            throw usageError(
                "\(flag) \(listen) lets other machines \(exposing): add --allow-unauthenticated if that is "
                    + "intended, or listen on 127.0.0.1")
        }
        return listen
    }
}
