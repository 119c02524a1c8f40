internal import ConcordCommandLine
internal import ConcordKerberos
internal import ConcordLinux
internal import ConcordText
internal import ConcordZooKeeper

// The flags of the ZooKeeper port.

extension ServerFlags {
    private static let zooKeeperListen = OptionalFlag(
        "zookeeper-listen", environment: "CONCORD_ZOOKEEPER_LISTEN", .hostPort(allowsPortZero: true),
        help: "address for ZooKeeper clients, with TLS if the client port has it; off by default")
    private static let plainListen = OptionalFlag(
        "zookeeper-plain-listen", environment: "CONCORD_ZOOKEEPER_PLAIN_LISTEN", .hostPort(allowsPortZero: true),
        help: "a second address for ZooKeeper clients, which never has TLS; off by default")
    private static let saslFile = OptionalFlag(
        "zookeeper-sasl-file", environment: "CONCORD_ZOOKEEPER_SASL_FILE", .path(),
        help: "a JAAS file whose section Server names the users that may log in with DIGEST-MD5")
    private static let keytab = OptionalFlag(
        "zookeeper-keytab", environment: "CONCORD_ZOOKEEPER_KEYTAB", .path(),
        help: "this member's keytab, for ZooKeeper clients that log in with Kerberos; read at each login")
    private static let removeHost = Switch(
        "zookeeper-remove-host-from-principal", environment: "CONCORD_ZOOKEEPER_REMOVE_HOST_FROM_PRINCIPAL",
        help: "ACLs name hbase/host@REALM as hbase@REALM")
    private static let localRules = Switch(
        "zookeeper-auth-to-local", environment: "CONCORD_ZOOKEEPER_AUTH_TO_LOCAL",
        help: "map Kerberos principals by the rules auth_to_local of krb5.conf")
    private static let removeRealm = Switch(
        "zookeeper-remove-realm-from-principal", environment: "CONCORD_ZOOKEEPER_REMOVE_REALM_FROM_PRINCIPAL",
        help: "ACLs name hbase/host@REALM as hbase/host")
    private static let sessionMin = Flag(
        "zookeeper-session-min", environment: "CONCORD_ZOOKEEPER_SESSION_MIN",
        .duration(in: .milliseconds(100)...(.seconds(86_400))), default: "4s",
        help: "the shortest timeout that a ZooKeeper session gets")
    private static let sessionMax = Flag(
        "zookeeper-session-max", environment: "CONCORD_ZOOKEEPER_SESSION_MAX",
        .duration(in: .milliseconds(100)...(.seconds(86_400))), default: "40s",
        help: "the longest timeout that a ZooKeeper session gets")
    private static let containerDelay = Flag(
        "zookeeper-container-delay", environment: "CONCORD_ZOOKEEPER_CONTAINER_DELAY",
        .duration(in: .zero...(.seconds(86_400))), default: "5s",
        help: "how long a ZooKeeper client's container stays after its last child has gone")
    static let devZooKeeper = Switch("zookeeper", help: "also serve ZooKeeper clients, on each member's port + 2")

    static var zooKeeperFlags: [any FlagProtocol] {
        [
            zooKeeperListen, plainListen, saslFile, keytab, removeHost, removeRealm, localRules, sessionMin, sessionMax,
            containerDelay,
        ]
    }

    static func readZooKeeper(
        from arguments: ParsedArguments, into configuration: inout ServerConfiguration
    ) throws(UsageError) {
        guard arguments[zooKeeperListen] != nil || arguments[plainListen] != nil else {
            for (name, path) in [("sasl-file", arguments[saslFile]), ("keytab", arguments[keytab])] where path != nil {
                throw usageError("--zookeeper-\(name) needs --zookeeper-listen or --zookeeper-plain-listen")
            }
            return
        }
        func address(_ listen: HostAndPort, of flag: String) throws(UsageError) -> HostAndPort {
            try self.address(listen, of: flag, usualPort: 2181, exposing: "read and write everything", configuration)
        }
        let (shortest, longest) = (arguments[sessionMin].wholeMilliseconds, arguments[sessionMax].wholeMilliseconds)
        guard shortest <= longest else {
            throw usageError("--zookeeper-session-min is longer than --zookeeper-session-max: change one of them")
        }
        var settings = ZooKeeperSettings()
        settings.sessionMilliseconds = UInt64(shortest)...UInt64(longest)
        settings.containerDelayMilliseconds = UInt64(arguments[containerDelay].wholeMilliseconds)
        if let path = arguments[saslFile] { settings.saslUsers = try saslUsers(inFile: path) }
        settings.kerberos = try kerberos(from: arguments)
        let plain = try arguments[plainListen].map { listen throws(UsageError) in
            try address(listen, of: "--zookeeper-plain-listen")
        }
        let main = try arguments[zooKeeperListen].map { listen throws(UsageError) in
            try address(listen, of: "--zookeeper-listen")
        }
        configuration.zooKeeper = (main, settings, plain)
        configuration.loginFiles = [arguments[saslFile], arguments[keytab]].compactMap { $0 }
    }

    private static func kerberos(from arguments: ParsedArguments) throws(UsageError) -> KerberosSettings? {
        guard let path = arguments[keytab] else { return nil }
        do {
            _ = try Descriptor.reading(path)
        } catch {
            throw usageError("--zookeeper-keytab cannot be read: \(error)")
        }
        do {
            _ = try GSSContext(keytab: path)
        } catch {
            throw usageError("--zookeeper-keytab '\(path)' cannot be used: \(error.reason)")
        }
        var settings = KerberosSettings { () throws(KerberosFailure) in try GSSContext(keytab: path) }
        settings.dropsHost = arguments[removeHost]
        settings.dropsRealm = arguments[removeRealm]
        settings.usesLocalRules = arguments[localRules]
        return settings
    }

    private static func saslUsers(inFile path: String) throws(UsageError) -> SASLUsers {
        let bytes: [UInt8]
        do throws(SystemError) {
            bytes = Array(try TextFile.read(path, bytesMax: SASLUsers.fileBytesMax).utf8)
        } catch {
            throw usageError("--zookeeper-sasl-file cannot be read: \(error)")
        }
        do {
            return try SASLUsers(jaas: bytes)
        } catch {
            throw usageError("--zookeeper-sasl-file '\(path)' \(error.reason)")
        }
    }
}
