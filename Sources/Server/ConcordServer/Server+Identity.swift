internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordStorage
internal import ConcordText

// Checks the identity stored in the data directory against the command line.

extension Server {
    /// Checks the directory against `--cluster-id`, before anything in it is modified.
    /// - Parameter record: `nil` when the directory is empty.
    static func checkCluster(
        of record: MemberRecord?, against configuration: ServerConfiguration
    ) throws(StartFailure) {
        guard let cluster = configuration.clusterID else { return }
        let directory = configuration.dataDirectory
        let refusal = ClusterBinding(own: record?.clusterID, expected: cluster).startRefusal(
            isDirectoryEmpty: record == nil, joins: configuration.join != nil,
            hasMemberList: configuration.cluster != nil)
        guard let refusal else { return }
        if case .otherCluster(let own) = refusal {
            throw StartFailure(
                exit: .configuration,
                reason: "the data directory \(directory) belongs to cluster \(own), and --cluster-id is \(cluster)",
                advice:
                    "correct --data or --cluster-id; to let this machine be a member of the other cluster, start it with an "
                    + "empty directory and --join")
        }
        throw StartFailure(
            exit: .configuration,
            reason: "the data directory \(directory) "
                + (record == nil ? "is empty" : "has never belonged to a cluster")
                + ", and --cluster-id says that this is a member of cluster \(cluster)",
            advice:
                "is its disk mounted? If it is lost, remove the lost member and start this one with --join; an empty "
                + "directory forms a new cluster only without --cluster-id")
    }

    /// Refuses the first start of a restored directory as one of several listed members. Each restore creates a cluster
    /// of its own, and they would grant the same locks. An operator who names this one's id knows that.
    static func checkRestored(
        _ directory: DataDirectory<FileDisk>, against configuration: ServerConfiguration
    ) throws(StartFailure) {
        let record = directory.member.record
        // A sole voter votes as soon as it starts.
        guard configuration.clusterID == nil, let listed = configuration.cluster, listed.count > 1,
            let cluster = record.clusterID, record.initialConfiguration?.members.map(\.id) == [record.id],
            directory.snapshot?.header.base.configuration.members.count == 1,
            directory.recovered.entries.isEmpty, directory.recovered.hardState.votedFor == nil
        else { return }
        throw StartFailure(
            exit: .configuration,
            reason:
                "the data directory was restored as a new cluster of one member, and --cluster lists \(listed.count)",
            advice: "restore on one machine only, and start that one with --cluster-id \(cluster); start the others "
                + "with that id, an empty data directory and --join instead of --cluster")
    }

    /// Checks the configured name and addresses against the member record.
    static func check(
        _ record: MemberRecord, against configuration: ServerConfiguration, addresses: Addresses,
        listed: [ListedMember], log: Logger
    ) throws(StartFailure) {
        if record.initialConfiguration == nil && configuration.join == nil {
            guard listed.contains(where: { $0.name == record.name }),
                record.name == configuration.name || listed.count == 1
            else {
                throw StartFailure(
                    exit: .configuration,
                    reason: "the data directory belongs to member '\(record.name)', and --name is "
                        + "'\(configuration.name)'",
                    advice: "start it as --name \(record.name), or give this member a data directory of its own")
            }
        }
        if record.name != configuration.name && !configuration.isNameDefault {
            log.warning(
                "name_ignored",
                [
                    ("name", .text(configuration.name)), ("kept", .text(record.name)),
                    ("reason", "it is kept in --data"),
                    ("advice", "restart it with the name that is kept, or with the right --data"),
                ])
        }
        guard let initial = record.initialConfiguration else { return }
        if let own = initial.member(record.id), own.peerAddress != addresses.peer {
            log.info(
                "peer_address_moved", [("formed_with", .text(own.peerAddress)), ("now", .text(addresses.peer))])
        }
        if addresses.isPeerListenElsewhere {
            log.warning(
                "peer_address_differs",
                [
                    ("peer_listen", .text(addresses.peerListen)), ("told", .text(addresses.peer)),
                    (
                        "advice",
                        "other members dial the address in --cluster: correct it if this member is unreachable there"
                    ),
                ])
        }
        guard let cluster = configuration.cluster else { return }
        let formed = initial.members.map { ListedMember(name: $0.name, peerAddress: $0.peerAddress) }
        if cluster.sorted(by: { $0.name < $1.name }) != formed.sorted(by: { $0.name < $1.name }) {
            log.warning(
                "cluster_flag_ignored",
                [
                    ("formed_with", .text(formed.map { "\($0.name)=\($0.peerAddress)" }.joined(separator: ","))),
                    (
                        "advice",
                        .text(
                            "the cluster is formed, so --cluster does not change its membership and is only used to "
                                + "find unreachable members; correct it, and use --cluster-id to identify the "
                                + "cluster")
                    ),
                ])
        }
    }
}

/// This member's listen addresses and advertised addresses.
struct Addresses {
    let client: String
    let clientURL: String
    let peerListen: String
    let peer: String
    /// The host of the client URL, which is allowed in `Host` headers.
    let names: [String]
    /// Whether the advertised peer address is an IP address that differs from the listen address.
    let isPeerListenElsewhere: Bool

    /// - Parameter isFormed: whether the cluster is already formed. If so, `--peer-listen` overrides this member's port
    ///   in `--cluster`, provided that the host is the same.
    init(_ configuration: ServerConfiguration, clientPort: UInt16, peerPort: UInt16, isFormed: Bool) {
        client = "\(HostAndPort(host: configuration.listen.host, port: clientPort))"
        let listen = HostAndPort(host: configuration.peerListen.host, port: peerPort)
        peerListen = "\(listen)"
        clientURL = configuration.advertisedClientURL ?? "\(configuration.tls.schemes[0])://\(client)"
        let authority = clientURL.split(separator: "/").last.map(String.init) ?? ""
        names = HostAndPort(authority).map { [$0.host] } ?? []
        guard configuration.advertisedPeerAddress == nil, let listed = configuration.listedSelf?.peerAddress else {
            peer = configuration.advertisedPeerAddress ?? peerListen
            isPeerListenElsewhere = false
            return
        }
        let isSameHost = HostAndPort(listed)?.host == listen.host
        peer = isFormed && isSameHost ? peerListen : listed
        let own = SocketAddress.literal(listen)
        let told = HostAndPort(peer).flatMap(SocketAddress.literal)
        isPeerListenElsewhere = own != nil && told != nil && own != told && own?.isWildcard == false
    }
}

extension Server {
    static func loadTLS(
        _ configuration: ServerConfiguration, name: String, waking wakeup: Wakeup, log: Logger
    ) throws(StartFailure) -> ServerTLS {
        do throws(SystemError) {
            return try ServerTLS(configuration.tls, name: name, waking: wakeup, log: log)
        } catch {
            throw StartFailure(
                exit: .configuration, reason: "\(error)",
                advice: "correct the TLS files, or issue new ones with 'concord tls member'")
        }
    }
}
