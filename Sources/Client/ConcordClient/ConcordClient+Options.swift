extension ConcordClient {
    /// Client configuration. The defaults suit a service that would rather wait out an election than fail.
    public struct Options: Sendable {
        /// The total time limit for a call, including retries and backoff; from 1 ms to 60 s.
        public var timeout: Duration = .seconds(30)
        /// The time limit for one attempt before the call tries the next member; from 1 ms to 60 s.
        public var attemptTimeout: Duration = .seconds(3)
        /// The connection limit per member; further requests wait for a free connection. Lock waits and long polls use
        /// a separate pool.
        public var connectionsPerEndpoint: Int = 64
        /// The authorities and the client certificate for `https` endpoints. A custom transport has its own.
        public var tls = TLSOptions()
        /// The access token. `setToken` replaces it while the client runs.
        public var token: String?
        /// A file with the access token, instead of `token`. A regular file is read again every 10 s and after a
        /// 401 reply.
        public var tokenFile: String?
        /// Whether leases name this process's host, id, user and program, so that operators see who holds a lock.
        public var describesProcess = true
        /// Is told of retries, changes of member, lost leases and the fate of registrations.
        ///
        /// Events arrive one at a time on a thread of their own, so a slow handler costs no lease. Without a handler,
        /// only a failing registration is reported, on standard error.
        public var onEvent: (@Sendable (ConcordEvent) -> Void)?
        /// The program that leases name, if not this one.
        package var program: String?

        /// Creates the default options.
        public init() {}
    }
}

extension ConcordClient.Options {
    func checked() throws(ConcordError) -> ConcordClient.Options {
        let most = Duration.milliseconds(ClientLimits.callMillisecondsMax)
        let least = Duration.milliseconds(1)
        guard timeout >= least, timeout <= most else {
            throw ConcordError(.invalidArgument, detail: "timeout must be from 1 ms to 60 s")
        }
        guard attemptTimeout >= least, attemptTimeout <= most else {
            throw ConcordError(.invalidArgument, detail: "attemptTimeout must be from 1 ms to 60 s")
        }
        guard connectionsPerEndpoint >= 1, connectionsPerEndpoint <= 10_000 else {
            throw ConcordError(.invalidArgument, detail: "connectionsPerEndpoint must be from 1 to 10,000")
        }
        return self
    }
}
