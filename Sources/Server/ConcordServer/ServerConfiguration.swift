package import ConcordAPI
internal import ConcordCommandLine
internal import ConcordConsul
internal import ConcordDNS
package import ConcordDrivers
internal import ConcordEndpoints
internal import ConcordLinux
internal import ConcordModel
package import ConcordRaft
package import ConcordReplica
internal import ConcordEtcd
package import ConcordText
internal import ConcordZooKeeper

/// A member's startup configuration.
package struct ServerConfiguration: Sendable {
    package var name: String
    /// Whether `--name` was omitted, so that a different stored name is no cause for a warning.
    var isNameDefault = false
    package var dataDirectory: String
    package var listen: HostAndPort
    package var peerListen: HostAndPort
    /// The initial members, including this one (`--cluster`).
    package var cluster: [ListedMember]?
    /// Client addresses of the running cluster to join (`--join`).
    package var join: [HostAndPort]?
    var place = JoinPlace()
    /// The cluster that this member must belong to (`--cluster-id`).
    package var clusterID: ClusterID?
    /// If `nil`, the URL is derived from `listen`.
    package var advertisedClientURL: String?
    /// If `nil`, the address comes from `cluster`, or failing that from `peerListen`.
    package var advertisedPeerAddress: String?
    package var secret: [UInt8]
    /// The secret that `secret` replaces, which is still accepted.
    package var previousSecret: [UInt8]?
    package var tls = TLSConfiguration()
    package var access = AccessConfiguration()
    package var allowsUnauthenticated: Bool
    package var raft: RaftSettings
    var dns: (address: HostAndPort, zone: DNSZone)?
    var dnsStaleMilliseconds = DNSLimits.staleMilliseconds
    var consulListen: HostAndPort?
    var consul = ConsulSettings()
    var servesEtcd = false
    var etcd = EtcdSettings.withLibcrypto
    var zooKeeper: (address: HostAndPort?, settings: ZooKeeperSettings, plainAddress: HostAndPort?)?
    var slowRequestMilliseconds = UInt64.max
    var connectionsPerAddress: Int?
    var ioThreads = 0
    /// The limit in place of the control group's; 0 for none.
    var memoryBytes: UInt64?
    package var probeAllowList = ProbeAllowList.none
    package var snapshots: SnapshotSettings
    /// A cap on the cluster's feature level. If `nil`, the level rises to the highest that all members support.
    package var featureLevelMax: UInt16?
    package var allowedHosts: [String]
    var allowedOrigins: [PageOrigin] = []
    var unknownVariables: [UnknownVariable] = []
    /// The path of `--cluster-secret-file`, which the next start reads again.
    var secretFile: String?
    /// The files with which ZooKeeper's clients log in, and without which no member starts.
    var loginFiles: [String] = []
    var nextStart: NextStart?
    package var minimumLogLevel: LogLevel

    package init(
        name: String, dataDirectory: String, listen: HostAndPort, peerListen: HostAndPort,
        cluster: [ListedMember]? = nil,
        join: [HostAndPort]? = nil, clusterID: ClusterID? = nil,
        advertisedClientURL: String? = nil, advertisedPeerAddress: String? = nil, secret: [UInt8] = [],
        allowsUnauthenticated: Bool = false, raft: RaftSettings = RaftSettings(),
        snapshots: SnapshotSettings = SnapshotSettings(), featureLevelMax: UInt16? = nil,
        allowedHosts: [String] = [], minimumLogLevel: LogLevel = .info
    ) {
        self.name = name
        self.dataDirectory = dataDirectory
        self.listen = listen
        self.peerListen = peerListen
        self.cluster = cluster
        self.join = join
        self.clusterID = clusterID
        self.advertisedClientURL = advertisedClientURL
        self.advertisedPeerAddress = advertisedPeerAddress
        self.secret = secret
        self.allowsUnauthenticated = allowsUnauthenticated
        self.raft = raft
        self.snapshots = snapshots
        self.featureLevelMax = featureLevelMax
        self.allowedHosts = allowedHosts
        self.minimumLogLevel = minimumLogLevel
    }

    static let version = Release.version

    /// The version, followed by the commit if the executable is stamped with one.
    package static let build = ProcessEnvironment.commit.isEmpty ? version : "\(version)+\(ProcessEnvironment.commit)"

    static let debugAdvice = "this build is not optimized: to measure or deploy Concord, use 'make install'"

    /// The feature level that this member advertises to its peers.
    var advertisedFeatureLevel: UInt16 { min(ModelLimits.featureLevel, featureLevelMax ?? .max) }

    /// Whether clients are refused until the cluster has its first token.
    package var requiresTokens: Bool { isExposed && !allowsUnauthenticated }

    /// Whether other machines can reach the client port.
    var isExposed: Bool { literal(listen)?.isLoopback != true }

    /// Checks the constraints that involve several settings.
    /// - Returns: the problem and its fix, as a sentence without a full stop, or `nil` if the configuration is valid.
    package func validationError() -> String? {
        if let cap = featureLevelMax, cap < ModelLimits.featureLevelFloor {
            return FeatureLevelAdvice.refusal(ofCap: cap)
        }
        guard let clientAddress = literal(listen) else {
            return "--listen '\(listen)' is not an IP address: a member listens on an address of its own machine, "
                + "such as 127.0.0.1:7400 or 0.0.0.0:7400"
        }
        guard let peerAddress = literal(peerListen) else {
            return "--peer-listen '\(peerListen)' is not an IP address: a member listens on an address of its own "
                + "machine, such as 127.0.0.1:7401 or 0.0.0.0:7401"
        }
        if listen.port == peerListen.port && listen.port != 0 {
            return "--listen and --peer-listen both use port \(listen.port): give each a port of its own"
        }
        if let error = sharedPortError() { return error }
        if requiresTokens && !(tls.isRequiredForClients && (peerAddress.isLoopback || tls.peers?.isRequired == true)) {
            return "--listen \(listen) can be reached from other machines, and everybody who reaches it may read and "
                + "write everything: require TLS on both ports with --tls-dir, which also requires tokens; "
                + "add --allow-unauthenticated if that is intended, or listen on 127.0.0.1"
        }
        if secret.isEmpty && (!peerAddress.isLoopback || !clientAddress.isLoopback) {
            return "a member that can be reached from other machines needs a cluster secret: give every member the "
                + "same --cluster-secret-file (make one with: umask 077; openssl rand -hex 32 >cluster.secret)"
        }
        if secret.isEmpty && previousSecret != nil {
            return "--previous-cluster-secret-file needs the new secret in --cluster-secret-file"
        }
        if clientAddress.isWildcard && advertisedClientURL == nil {
            return "--listen \(listen) means every address of this machine, so clients must be told which one to "
                + "use: add --advertise-client \(tls.schemes[0])://HOST:\(listen.port)"
        }
        if peerAddress.isWildcard && advertisedPeerAddress == nil && listedSelf == nil {
            return "--peer-listen \(peerListen) means every address of this machine, so the other members must be "
                + "told which one to use: add --advertise-peer HOST:\(peerListen.port)"
        }
        for text in [advertisedClientURL, advertisedPeerAddress] {
            guard let text, text.utf8.count > ModelLimits.memberTextBytesMax else { continue }
            return "an advertised address may have at most \(ModelLimits.memberTextBytesMax) bytes, and "
                + "'\(text.prefix(40))…' is longer"
        }
        if join != nil && cluster != nil {
            return "--join and --cluster exclude each other: --cluster forms a new cluster, --join enters a running one"
        }
        return clusterListError()
    }

    var listeners: [(flag: String, address: HostAndPort?)] {
        [
            ("--listen", listen), ("--peer-listen", peerListen), ("--dns-listen", dns?.address),
            ("--consul-listen", consulListen), ("--zookeeper-listen", zooKeeper?.address),
            ("--zookeeper-plain-listen", zooKeeper?.plainAddress),
        ]
    }

    private func sharedPortError() -> String? {
        var earlier: [(flag: String, address: HostAndPort)] = []
        for case (let flag, let address?) in listeners where address.port != 0 {
            for other in earlier where other.address.port == address.port {
                // 0.0.0.0 leaves the addresses of IPv6 free.
                func covers(_ one: HostAndPort, _ another: HostAndPort) -> Bool {
                    literal(one)?.isWildcard == true && (one.host.contains(":") || !another.host.contains(":"))
                }
                if other.address == address || covers(address, other.address) || covers(other.address, address) {
                    return "\(other.flag) and \(flag) both use port \(address.port): give each a port of its own"
                }
            }
            earlier.append((flag, address))
        }
        return nil
    }

    private func clusterListError() -> String? {
        guard let cluster else { return nil }
        guard let own = listedSelf else {
            let names = cluster.map(\.name).joined(separator: ", ")
            return "--name \(name) is not in --cluster, which lists \(names): start each member with its own name "
                + "from the list"
        }
        if let advertisedPeerAddress, advertisedPeerAddress != own.peerAddress {
            return "--advertise-peer \(advertisedPeerAddress) differs from --cluster, which says "
                + "\(own.name)=\(own.peerAddress): the list is what all members agree on, so omit --advertise-peer "
                + "or correct the list"
        }
        return nil
    }

    package var listedSelf: ListedMember? { cluster?.first { $0.name == name } }

    private func literal(_ address: HostAndPort) -> SocketAddress? {
        SocketAddress.literal(address)
    }
}

extension EtcdSettings {
    fileprivate static var withLibcrypto: EtcdSettings {
        var settings = EtcdSettings(deriveKey: PasswordKey.derive)
        settings.makeDigest = { LibcryptoSHA256() }
        return settings
    }
}

extension LibcryptoSHA256: StreamDigest {}
