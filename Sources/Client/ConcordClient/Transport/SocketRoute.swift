#if SocketTransport && os(Linux)
    import ConcordLinux
    import ConcordText

    /// An endpoint, and which of its host name's addresses to try first. Each route has its own connections.
    struct SocketRoute: Hashable, Sendable {
        /// Shared by all clients, like the resolver itself, because other transports may wrap a socket transport.
        static let addresses = HostLookups()

        let endpoint: ConcordEndpoint
        private let first: Int

        init(_ endpoint: ConcordEndpoint) {
            self.endpoint = endpoint
            first = endpoint.preferredAddress
        }

        var target: HostAndPort { HostAndPort(host: endpoint.host, port: endpoint.port) }

        /// Returns the addresses in the order in which to try them. The first lookup can block for seconds.
        func resolve() throws(SystemError) -> [SocketAddress] {
            try SocketRoute.addresses.resolve(target, first: first)
        }

        /// Begins to look the endpoint's host up, so that its addresses are known when they are needed.
        static func prepare(_ endpoint: ConcordEndpoint) { addresses.prepare(SocketRoute(endpoint).target) }
    }
#endif
