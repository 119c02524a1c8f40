public import Foundation

/// A client for a Concord cluster. It is safe to use from any task, and calls run concurrently up to the connection
/// limit.
///
/// Every call fails over to another member if one does not respond, until `Options.timeout` elapses. A write takes
/// effect only once even if it is retried: it carries the client's id and a sequence number, and the cluster stores its
/// first outcome.
///
/// Any call can throw common errors such as `timeout`, `unreachable`, `noLeader`, `overloaded`, `invalidReply`,
/// `cancelled` and `closed`, and `leaseExpired` inside a scope whose lease is lost.
public final class ConcordClient: Sendable {
    /// The members that this client connects to.
    public let endpoints: [ConcordEndpoint]
    let executor: RequestExecutor
    let leases: LeasePool
    let keyStreams: KeyStreams
    let tokens: TokenTransport
    let inherited: InheritedLocks

    /// Creates a client that tries the members at `endpoints` in order.
    /// - Parameter endpoints: URLs of the form `http[s]://HOST:PORT`. One is enough, but failover needs several.
    /// - Throws: `invalidArgument` if an endpoint or option is invalid.
    public convenience init(endpoints: [String], options: Options = Options()) throws(ConcordError) {
        try self.init(endpoints: endpoints, options: options, variables: ProcessInfo.processInfo.environment)
    }

    convenience init(endpoints: [String], options: Options, variables: [String: String]) throws(ConcordError) {
        let parsed = try ConcordClient.parse(endpoints)
        var waiting = try options.checked()
        waiting.connectionsPerEndpoint = max(
            options.connectionsPerEndpoint, ClientLimits.waitingConnectionsPerEndpoint)
        let transport = SplitTransport(
            prompt: try ConcordClient.defaultTransport(for: parsed, options: options),
            waiting: try ConcordClient.defaultTransport(for: parsed, options: waiting))
        try self.init(parsed, transport: transport, options: options, environment: .system, variables: variables)
    }

    /// Creates a client that tries the members at `endpoints` in order.
    /// - Throws: `invalidArgument` if a URL has more than a scheme, host and port, or an option is invalid.
    public convenience init(endpoints: [URL], options: Options = Options()) throws(ConcordError) {
        try self.init(endpoints: endpoints.map(\.absoluteString), options: options)
    }

    /// Creates a client that sends its requests through `transport`, for tests or custom networking.
    /// - Throws: `invalidArgument` if an endpoint or option is invalid.
    public convenience init(
        endpoints: [String], transport: any ConcordTransport, options: Options = Options()
    ) throws(ConcordError) {
        try self.init(
            try ConcordClient.parse(endpoints), transport: transport, options: options, environment: .system,
            variables: ProcessInfo.processInfo.environment)
    }

    package convenience init(
        endpoints: [String], transport: any ConcordTransport, options: Options, environment: ClientEnvironment,
        variables: [String: String] = [:]
    ) throws(ConcordError) {
        try self.init(
            try ConcordClient.parse(endpoints), transport: transport, options: options, environment: environment,
            variables: variables)
    }

    private init(
        _ endpoints: [ConcordEndpoint], transport: any ConcordTransport, options: Options,
        environment: ClientEnvironment, variables: [String: String]
    ) throws(ConcordError) {
        self.endpoints = endpoints
        self.inherited = try InheritedLocks(variables, for: endpoints, usesTLS: options.tls != TLSOptions())
        self.tokens = try TokenTransport(transport, token: options.token, file: options.tokenFile)
        self.executor = RequestExecutor(
            ring: EndpointRing(endpoints), transport: inherited.addingDoubtful(to: tokens),
            session: ClientSession(environment: environment),
            options: try options.checked(), environment: environment, known: KnownCluster(),
            events: EventReporter(options.onEvent, members: endpoints, environment))
        self.leases = LeasePool(executor: executor, tokens: tokens)
        self.keyStreams = KeyStreams(executor)
        shunAncestors(of: inherited.cluster)
    }

    /// Closes all connections. In-flight and later calls fail with `closed`. Leases are no longer renewed, so each
    /// running scope is cancelled shortly before its lease expires.
    public func shutdown() {
        executor.ring.close()
        leases.dropIdle()
        executor.transport.close()
    }

    private static func parse(_ texts: [String]) throws(ConcordError) -> [ConcordEndpoint] {
        guard !texts.isEmpty, texts.count <= ClientLimits.endpointsMax else {
            throw ConcordError(
                .invalidArgument, detail: "there must be 1 to \(ClientLimits.endpointsMax) endpoints")
        }
        var endpoints: [ConcordEndpoint] = []
        for text in texts {
            guard let endpoint = ConcordEndpoint(text) else {
                throw ConcordError(.invalidArgument, detail: "'\(text)' is not a valid endpoint; use http://HOST:PORT")
            }
            endpoints.append(endpoint)
        }
        return endpoints
    }

    package static func defaultTransport(for endpoints: [ConcordEndpoint], options: Options) throws(ConcordError)
        -> any ConcordTransport
    {
        #if SocketTransport && URLSessionTransport && os(Linux)
            // Programs without TLS options rely on the system's proxy settings and its rules for certificates.
            if options.tls == TLSOptions(), endpoints.contains(where: { $0.scheme == "https" }) {
                return URLSessionTransport(connectionsPerEndpoint: options.connectionsPerEndpoint)
            }
        #endif
        #if SocketTransport && os(Linux)
            // With a slow name server, looking the names up one after the other would use up the first call's time.
            if endpoints.count > 1 { endpoints.forEach(SocketRoute.prepare) }
            return try SocketTransport(connectionsPerEndpoint: options.connectionsPerEndpoint, tls: options.tls)
        #else
            return try URLSessionTransport(connectionsPerEndpoint: options.connectionsPerEndpoint, tls: options.tls)
        #endif
    }
}

extension ConcordClient {
    /// The id of the cluster that answered last.
    package var clusterID: String? { executor.known.id }

    package func shunAncestors(of cluster: String?) { executor.known.shunAncestors(of: cluster) }

    /// The members that calls fail over to after `endpoints`.
    package var otherMembers: [ConcordEndpoint] {
        get { executor.ring.others }
        set { executor.ring.others = newValue }
    }
}
