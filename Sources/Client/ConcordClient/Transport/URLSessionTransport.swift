#if URLSessionTransport || !SocketTransport || !os(Linux)
    import ConcordAPI
    import ConcordText
    import Foundation
    import Synchronization

    #if canImport(FoundationNetworking)
        import FoundationNetworking
    #endif

    /// A transport built on `URLSession`. It works wherever Foundation does and supports `https`.
    public final class URLSessionTransport: ConcordTransport {
        private let session: URLSession
        let authorities: PrivateAuthorities?
        /// Prevents creating a task on an invalidated session, which would make Foundation crash the process.
        let isClosed = Mutex(false)
        /// The endpoints that have responded, to which the session may hold idle connections.
        private let reached = Mutex<Set<ConcordEndpoint>>([])

        /// Creates a transport with its own session, without a cache or cookies.
        /// - Parameter connectionsPerEndpoint: the connection limit per member. Further requests wait.
        public convenience init(connectionsPerEndpoint: Int = 64) {
            self.init(connectionsPerEndpoint: connectionsPerEndpoint, authorities: nil)
        }

        /// Creates a transport that, on macOS and iOS, trusts only the authorities in `tls.caFile` if that is set.
        /// - Throws: `invalidArgument` if that file holds no certificate, for a client certificate, and on Linux for
        ///   any TLS option.
        public convenience init(connectionsPerEndpoint: Int = 64, tls: TLSOptions) throws(ConcordError) {
            #if canImport(Security)
                guard tls.certificateFile == nil, tls.keyFile == nil else {
                    throw ConcordError(.invalidArgument, detail: "client certificates need Linux; use a token instead")
                }
            #else
                guard tls == TLSOptions() else {
                    throw ConcordError(
                        .invalidArgument, detail: "TLS options need a build with the SocketTransport trait")
                }
            #endif
            let authorities = try tls.caFile.map(PrivateAuthorities.init)
            self.init(connectionsPerEndpoint: connectionsPerEndpoint, authorities: authorities)
        }

        private init(connectionsPerEndpoint: Int, authorities: PrivateAuthorities?) {
            let configuration = URLSessionTransport.configuration
            configuration.httpMaximumConnectionsPerHost = connectionsPerEndpoint
            self.authorities = authorities
            self.session = URLSession(
                configuration: configuration, delegate: SessionPolicy(authorities: authorities), delegateQueue: nil)
        }

        static var configuration: URLSessionConfiguration {
            let configuration = URLSessionConfiguration.ephemeral
            configuration.requestCachePolicy = .reloadIgnoringLocalCacheData
            configuration.httpShouldSetCookies = false
            configuration.urlCache = nil
            return configuration
        }

        /// Invalidates the session. In-flight and later requests fail with `.closed`.
        public func close() {
            isClosed.withLock { isClosed in
                guard !isClosed else { return }
                isClosed = true
                session.invalidateAndCancel()
            }
        }

        /// Sends one request. This method never retries, although `URLSession` itself might. If a write fails
        /// to connect and that may have been such a retry, the failure is `.interrupted` instead of `.notSent`.
        public func send(
            _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
        ) async throws(TransportFailure) -> TransportReply {
            try await race(URLSessionTransport.urlRequest(request, to: endpoint), to: endpoint, timeout).get()
        }

        static func urlRequest(
            _ request: TransportRequest, to endpoint: ConcordEndpoint
        ) throws(TransportFailure) -> URLRequest {
            guard let url = URL(string: "\(endpoint)\(request.target)") else {
                throw .notSent("\(endpoint)\(request.target) is not a valid URL")
            }
            var urlRequest = URLRequest(url: url)
            urlRequest.httpMethod = request.method
            for (name, value) in request.headers {
                urlRequest.setValue(value, forHTTPHeaderField: name)
            }
            if let body = request.body {
                urlRequest.httpBody = Data(body)
                if urlRequest.value(forHTTPHeaderField: "Content-Type") == nil {
                    urlRequest.setValue("application/octet-stream", forHTTPHeaderField: "Content-Type")
                }
            }
            return urlRequest
        }

        /// Races the exchange against a timer. The session's own timeout only measures the time since the last byte,
        /// and on Linux it does not fire if nothing arrives at all.
        private func race(
            _ request: URLRequest, to endpoint: ConcordEndpoint, _ timeout: Duration
        ) async -> Result<TransportReply, TransportFailure> {
            await withTaskGroup(of: Result<TransportReply, TransportFailure>?.self) { group in
                group.addTask {
                    do throws(TransportFailure) {
                        return .success(try await self.exchange(request, with: endpoint))
                    } catch {
                        return .failure(error)
                    }
                }
                group.addTask {
                    do {
                        try await Task.sleep(for: timeout, clock: .continuous)
                        return .failure(.timedOut)
                    } catch {
                        return nil
                    }
                }
                for await result in group {
                    guard let result else { continue }
                    group.cancelAll()
                    return result
                }
                return .failure(.cancelled)
            }
        }

        private func exchange(
            _ request: URLRequest, with endpoint: ConcordEndpoint
        ) async throws(TransportFailure) -> TransportReply {
            let call = URLSessionCall()
            let result = await withTaskCancellationHandler {
                await withCheckedContinuation { continuation in
                    let isOpen = isClosed.withLock { isClosed in
                        guard !isClosed else { return false }
                        let task = session.dataTask(with: request) { data, response, error in
                            if response != nil { self.reached.withLock { _ = $0.insert(endpoint) } }
                            let failure = error.map { self.failure($0, of: request, in: call.task, at: endpoint) }
                            continuation.resume(returning: URLSessionTransport.result(data, response, failure))
                        }
                        call.begin(task)
                        return true
                    }
                    if !isOpen { continuation.resume(returning: .failure(.closed)) }
                }
            } onCancel: {
                call.cancel()
            }
            if result.isCancelled, isClosed.withLock(\.self) { throw .closed }
            return try result.get()
        }

        private static func result(
            _ data: Data?, _ response: URLResponse?, _ failure: TransportFailure?
        ) -> Result<TransportReply, TransportFailure> {
            if let failure { return .failure(failure) }
            guard let response = response as? HTTPURLResponse else {
                return .failure(.interrupted("the reply is not valid HTTP"))
            }
            return .success(TransportReply(response, body: [UInt8](data ?? Data())))
        }

        /// The session reports only its last attempt. Before that, it may have sent the request to another address of
        /// the host name, or on a reused connection that then broke.
        private func failure(
            _ error: any Error, of request: URLRequest, in task: URLSessionTask?, at endpoint: ConcordEndpoint
        ) -> TransportFailure {
            let failure = URLSessionTransport.failure(error, in: task)
            guard case .notSent(let reason) = failure, request.httpMethod != "GET" else { return failure }
            if reached.withLock({ $0.contains(endpoint) }) { return .interrupted(reason) }
            let isLiteral = endpoint.host.contains(":") || AddressLiteral.isVersion4(ArraySlice(endpoint.host.utf8))
            return !isLiteral && (error as? URLError)?.code == .cannotConnectToHost ? .interrupted(reason) : failure
        }

        static func failure(_ error: any Error, in task: URLSessionTask?) -> TransportFailure {
            if let refusal = task?.certificateRefusal { return .notSent(refusal) }
            if let failure = error as? TransportFailure { return failure }
            if error is CancellationError { return .cancelled }
            guard let error = error as? URLError else { return .interrupted("\(error)") }
            switch error.code {
            case .timedOut: return .timedOut
            case .cancelled: return .cancelled
            case .cannotConnectToHost, .cannotFindHost, .dnsLookupFailed, .unsupportedURL,
                .appTransportSecurityRequiresSecureConnection:
                return .notSent(error.localizedDescription)
            default: return .interrupted(error.localizedDescription)
            }
        }
    }

    extension URLSessionTask {
        /// Why the member's certificate was refused. The task's own error says only that it was cancelled.
        var certificateRefusal: String? {
            get { taskDescription }
            set { taskDescription = newValue }
        }
    }

    /// Decides which redirects a session follows and which certificates it trusts.
    final class SessionPolicy: NSObject, URLSessionTaskDelegate, Sendable {
        private let authorities: PrivateAuthorities?

        init(authorities: PrivateAuthorities?) {
            self.authorities = authorities
        }

        /// Keeps a redirect from taking a token to another host or to plain HTTP. Members never redirect.
        static func follows(_ task: URLSessionTask) -> Bool {
            task.originalRequest?.value(forHTTPHeaderField: "Authorization")?.hasPrefix("Bearer ") != true
        }

        func urlSession(
            _ session: URLSession, task: URLSessionTask, willPerformHTTPRedirection response: HTTPURLResponse,
            newRequest request: URLRequest, completionHandler: @escaping @Sendable (URLRequest?) -> Void
        ) {
            completionHandler(SessionPolicy.follows(task) ? request : nil)
        }

        #if canImport(Security)
            func urlSession(
                _ session: URLSession, task: URLSessionTask, didReceive challenge: URLAuthenticationChallenge,
                completionHandler: @escaping @Sendable (URLSession.AuthChallengeDisposition, URLCredential?) -> Void
            ) {
                let answer = authorities?.answer(challenge, of: task)
                completionHandler(answer?.disposition ?? .performDefaultHandling, answer?.credential)
            }
        #endif
    }

    /// Synchronizes starting a task with cancelling it, which happen on different threads.
    private final class URLSessionCall: Sendable {
        private let state = Mutex((task: URLSessionTask?.none, isCancelled: false))

        var task: URLSessionTask? { state.withLock { $0.task } }

        func begin(_ task: URLSessionTask) {
            let isCancelled = state.withLock { state in
                state.task = task
                task.resume()
                return state.isCancelled
            }
            if isCancelled { task.cancel() }
        }

        func cancel() {
            let task = state.withLock { state in
                state.isCancelled = true
                return state.task
            }
            task?.cancel()
        }
    }

    extension TransportReply {
        init(_ response: HTTPURLResponse, body: [UInt8] = []) {
            let headers = response.allHeaderFields.map { (name: "\($0.key)", value: "\($0.value)") }
            self.init(status: response.statusCode, headers: headers, body: body)
        }
    }

    extension Result<TransportReply, TransportFailure> {
        fileprivate var isCancelled: Bool {
            if case .failure(.cancelled) = self { true } else { false }
        }
    }
#endif
