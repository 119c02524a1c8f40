/// The members that an object of a registration may have, in a request or in a service file. Any other may be a
/// misspelt check, without which a dead service would pass. The lists are those of `ConsulSettings.version`.
package struct KnownMembers: Sendable {
    private let keys: Set<[UInt8]>
    /// How a message names the object.
    package let subject: String

    package static let service = KnownMembers(
        of: "a service",
        """
        ID Name Tags Address TaggedAddresses Meta Port Ports SocketPath Check Checks Token Weights EnableTagOverride \
        Kind Proxy Connect Namespace Partition Locality
        """)

    package static let check = KnownMembers(
        of: "a check",
        """
        ID CheckID Name Notes ServiceID Token Status Args ScriptArgs Script HTTP Header Method Body DisableRedirects \
        OutputMaxSize TCP TCPUseTLS UDP Interval DockerContainerID Shell GRPC GRPCUseTLS TLSServerName TLSSkipVerify \
        AliasNode AliasService Timeout TTL H2PING H2PingUseTLS OSService SuccessBeforePassing FailuresBeforeWarning \
        FailuresBeforeCritical DeregisterCriticalServiceAfter Namespace Partition
        """)

    // Clients of the catalog send back what they have read from it.

    static let catalogNode = KnownMembers(
        of: "a registration",
        """
        ID Node Address TaggedAddresses NodeMeta Datacenter Service Check Checks SkipNodeUpdate Token WriteRequest \
        Namespace Partition PeerName Locality CreateIndex ModifyIndex
        """)

    /// The catalog takes a service's checks only beside it.
    static let catalogService = KnownMembers(
        of: "a service of the catalog",
        keys: service.keys.subtracting(keys(in: "Check Checks")).union(
            keys(in: "Service Datacenter ContentHash PeerName CreateIndex ModifyIndex")))

    static let catalogCheck = KnownMembers(
        of: "a check",
        keys: check.keys.union(
            keys(in: "Node Output Type Definition ServiceName ServiceTags ExposedPort PeerName CreateIndex ModifyIndex")
        ))

    /// - Parameter names: with spaces between them.
    package init(of subject: String, _ names: String) { self.init(of: subject, keys: KnownMembers.keys(in: names)) }

    private init(of subject: String, keys: Set<[UInt8]>) {
        self.subject = subject
        self.keys = keys
    }

    package func contains(_ name: String) -> Bool { keys.contains(Fields.key(name)) }

    private static func keys(in names: String) -> Set<[UInt8]> {
        Set(names.split(separator: " ").map { Fields.key(String($0)) })
    }
}
