internal import ConcordAPI
internal import ConcordCommandLine
internal import ConcordLinux
internal import ConcordModel
internal import ConcordState
internal import ConcordText

/// What a restored state says about the security and the members of its cluster.
struct RestoredSecurity {
    let hasTokens: Bool
    /// The ids of the tokens that are as in the source, and of those that have lost a secret or a role since.
    let revived: [String]
    let revoked: [String]
    /// Whether a member advertised an `https` URL.
    let hadTLS: Bool
    /// One line for each token or previous secret whose time to live resumes, because its expiry has no date.
    let resumed: [String]
    /// The roles and priorities, which the new cluster does not inherit. `concord-deploy` reads these lines.
    let places: [String]

    init(_ state: StateMachine, revoked: [[UInt8]]) {
        hasTokens = state.isAccessEnabled
        let changed = Set(revoked)
        revived = state.access.tokenIDs.filter { !changed.contains($0) }.map { String(decoding: $0, as: UTF8.self) }
        self.revoked = revoked.map { String(decoding: $0, as: UTF8.self) }
        hadTLS = state.members.members.contains { $0.info?.clientURL.hasPrefix("https:") == true }
        var lines: [String] = []
        for token in state.access.tokenIDs.compactMap(state.access.token(named:)) {
            let name = String(decoding: token.id, as: UTF8.self)
            for (expiry, wallEnd, what) in [
                (token.expiresAt, token.wallEnd, name),
                (token.previousExpiresAt, token.previousWallEnd, "the previous secret of \(name)"),
            ] {
                guard let expiry, expiry > state.clock, wallEnd == nil else { continue }
                lines.append("  \(what), for \(RestoredSecurity.text(milliseconds: expiry - state.clock))")
            }
        }
        resumed = lines
        let members = state.members.members.sorted { $0.name < $1.name }
        let lists: KeyValuePairs = [
            "voters": members.filter(\.role.votes).map(\.name),
            "observers": members.filter { $0.role == .observer }.map(\.name),
            "priorities": members.filter { $0.priority != MemberAssignments.defaultPriority }.map {
                "\($0.name)=\($0.priority)"
            },
        ]
        places = lists.filter { !$1.isEmpty && members.count > 1 }.map { "The old \($0): \($1.joined(separator: " "))" }
    }

    /// Rounds up, so that no token outlives what is shown.
    private static func text(milliseconds: UInt64) -> String {
        let units: [(name: String, length: UInt64)] = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000)]
        let unit = units.first { milliseconds > 2 * $0.length } ?? ("s", 1000)
        return "\((milliseconds - 1) / unit.length + 1)\(unit.name)"
    }
}

/// The commands that `concordd restore` suggests for starting the restored member and the others.
struct RestoredStart: Sendable {
    private let name: String
    private let data: String
    private let peer: HostAndPort
    private let shown: HostAndPort

    /// If only `--advertise-peer` was given, the member listens on that address, or on all interfaces if it is a host
    /// name.
    init(listen: HostAndPort, advertised: HostAndPort?, name: String, data: String) {
        self.name = name
        self.data = data
        shown = advertised ?? listen
        if let advertised, SocketAddress.literal(listen)?.isLoopback != false {
            peer =
                SocketAddress.literal(advertised) == nil
                ? HostAndPort(host: "0.0.0.0", port: advertised.port) : advertised
        } else {
            peer = listen
        }
    }

    func lines(cluster: String, _ security: RestoredSecurity) -> [String] {
        let isExposed = SocketAddress.literal(peer)?.isLoopback != true
        let usesTLS = security.hadTLS || security.hasTokens && isExposed
        let clientPort: UInt16 = peer.port == 7400 ? 7401 : 7400
        let url = "\(usesTLS ? "https" : "http")://\(HostAndPort(host: shown.host, port: clientPort))"
        var own = [
            "--name \(quoted(name))", "--data \(quoted(data))",
            "--listen \(quoted("\(HostAndPort(host: peer.host, port: clientPort))"))",
            "--peer-listen \(quoted("\(peer)"))",
        ]
        if shown != peer { own.append("--advertise-peer \(quoted("\(shown)"))") }
        if shown.host != peer.host { own.append("--advertise-client \(quoted(url))") }
        var shared = usesTLS ? ["--tls-dir DIR"] : isExposed ? ["--allow-unauthenticated"] : []
        if isExposed { shared.append("--cluster-secret-file FILE") }
        let joining = shared + (security.hasTokens ? ["--join-token-file TOKEN"] : []) + ["--join \(quoted(url))"]
        let serve = "concordd serve --cluster-id \(cluster)"
        var lines = [
            "Start it with: \(serve) \((own + shared).joined(separator: " "))",
            "Do not restore again for the other members: each restore is a cluster of its own.",
            "Then let others join, each with its own addresses: \(serve) --name NAME --data EMPTY "
                + joining.joined(separator: " "),
        ]
        lines += security.places
        if usesTLS { lines.append("DIR is each member's own directory from 'concord tls member'.") }
        if usesTLS, isExposed, !security.hasTokens {
            lines.append("The backup has no tokens, so clients are refused until you run 'concord token init'.")
        }
        guard security.hasTokens else { return lines }
        lines.append("TOKEN is a file with a token that has the right cluster:admin.")
        if !security.revoked.isEmpty {
            lines.append("Revoked, rotated or narrowed since the backup: \(security.revoked.joined(separator: " "))")
        }
        if !security.revived.isEmpty {
            lines.append("Tokens that work as in the backup: \(security.revived.joined(separator: " "))")
        }
        guard !security.resumed.isEmpty else { return lines }
        return lines + ["These work for the time that they had left then, even if they have expired since:"]
            + security.resumed
    }

    private func quoted(_ word: String) -> String { ShellWord.quoted(word) }
}
