#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCommandLine
    import ConcordCopy
    import ConcordEtcd
    import ConcordHTTP2
    import ConcordLinux
    import Foundation

    /// Reaches an etcd or a Concord cluster by gRPC, or through the JSON gateway if a proxy passes only HTTP/1.1.
    /// After a failure it turns to the next member. Its calls block.
    final class EtcdRemote: RemoteEtcd {
        enum Login {
            /// It is asked for again when it is refused, since it may have been rotated.
            case token(() -> String?)
            case password(user: [UInt8], [UInt8])
        }

        struct Settings {
            let name: String
            let endpoints: [ConcordEndpoint]
            let tls: TLSOptions
            let timeout: Duration
            let login: Login
            /// The flags that give credentials.
            let loginAdvice: String
        }

        private struct GatewayError: Decodable {
            let code: UInt8
            let message: String
        }

        /// What one call may hold: a page whose values are larger than expected, or a watch that is not being read.
        static let unreadBytesMax = 64 << 20
        /// This is below what the gRPC libraries allow by default.
        static let callsAtOnceMax = 64
        /// Nothing answers a server's pings on a connection that is not in use, so it is replaced after this time.
        private static let idleMilliseconds: UInt64 = 10_000
        /// The wait for one member, if there are others.
        private static let patienceMax = Duration.seconds(10)

        private let settings: Settings
        private let gateway: any ConcordTransport
        private let tls: TLSContextSource?
        private var turn = 0
        private var socket: GRPCSocket?
        private var speaksGRPC: Set<ConcordEndpoint> = []
        private var usesGateway = false
        private var token: String?
        private var isLoggedIn = false

        init(_ settings: Settings, gateway: any ConcordTransport) throws(ConcordError) {
            self.settings = settings
            self.gateway = gateway
            var files = TLSFiles(authorities: settings.tls.caFile)
            if let certificate = settings.tls.certificateFile, let key = settings.tls.keyFile {
                files.identity = (certificate, key)
            }
            let usesTLS = settings.endpoints.contains { $0.scheme == "https" }
            do { tls = usesTLS ? try TLSContextSource(.client, files: files) : nil } catch {
                throw ConcordError(.invalidArgument, detail: "\(error)")
            }
        }

        var name: String { settings.name }

        private var endpoint: ConcordEndpoint { settings.endpoints[turn % settings.endpoints.count] }

        private var metadata: GRPCSocket.Metadata { token.map { [(name: "token", value: $0)] } ?? [] }

        private var patience: Duration {
            settings.endpoints.count > 1 ? min(settings.timeout / 2, EtcdRemote.patienceMax) : settings.timeout / 2
        }

        func send(_ calls: [RemoteCall], showing run: UInt64) throws(CopyFailure) -> [Result<RemoteReply, GRPCStatus>] {
            guard !calls.isEmpty else { return [] }
            let wasLoggedIn = isLoggedIn
            if !isLoggedIn { try logIn() }
            let results = try exchange(calls, showing: run)
            for case .failure(let status) in results {
                if status.message.hasSuffix("user name is empty") {
                    throw .refused("\(name) demands credentials; give them with \(settings.loginAdvice)")
                }
                guard status.code == .unauthenticated || status.message.hasSuffix("revision of auth store is old")
                else { continue }
                isLoggedIn = false
                // Some of the calls may have taken effect, so it is for the caller to repeat them.
                if wasLoggedIn { throw .unavailable("the login to \(name) has expired") }
            }
            return results
        }

        func startWatch(_ call: RemoteCall) throws(CopyFailure) -> Bool {
            guard !usesGateway else { return false }
            do { try connection().startWatch(call, metadata: metadata) } catch { throw failure(error.reason) }
            return true
        }

        func nextWatchReply() throws(CopyFailure) -> RemoteReply? {
            do { return try socket?.nextWatchReply() } catch { throw failure(error.reason) }
        }

        private func logIn() throws(CopyFailure) {
            token = nil
            switch settings.login {
            case .token(let current): token = current()
            case .password(let user, let password):
                switch try exchange([.authenticate(user: user, password: password)])[0] {
                case .success(let reply): token = reply.text
                case .failure(let status) where status.message.hasSuffix("authentication is not enabled"): break
                case .failure(let status): throw refusal(status)
                }
            }
            isLoggedIn = true
        }

        private func exchange(_ calls: [RemoteCall], showing run: UInt64 = 0) throws(CopyFailure) -> [Result<
            RemoteReply, GRPCStatus
        >] {
            var results: [Result<RemoteReply, GRPCStatus>] = []
            var grpcReason: String?
            let extra =
                run == 0 ? [] : [(name: MoveDocument.headerName.lowercased(), value: MoveDocument.text(ofRun: run))]
            if !usesGateway, endpoint.pathPrefix.isEmpty {
                do {
                    results = try connection().send(calls, metadata: metadata + extra)
                    speaksGRPC.insert(endpoint)
                } catch {
                    guard error.isConnected, !speaksGRPC.contains(endpoint), socket?.hasAnswered != true else {
                        throw failure(error.reason)
                    }
                    socket = nil
                    grpcReason = error.reason
                }
            }
            if results.isEmpty {
                for call in calls { results.append(try askGateway(call, extra, grpcReason: grpcReason)) }
                usesGateway = true
            }
            for case .failure(let status) in results where status.isTransient { throw failure(status.message) }
            return results
        }

        private func connection() throws(GRPCSocket.Failure) -> GRPCSocket {
            if let socket, SystemClock.monotonicMilliseconds() < socket.usedAt + EtcdRemote.idleMilliseconds {
                return socket
            }
            socket = nil
            let opened = try GRPCSocket(
                to: endpoint, tls: endpoint.scheme == "https" ? tls?.refreshed() : nil,
                patienceMilliseconds: UInt64(patience.wholeMilliseconds))
            socket = opened
            return opened
        }

        /// Gives this member up.
        private func failure(_ reason: String) -> CopyFailure {
            defer { turn += 1 }
            socket = nil
            usesGateway = false
            return .unavailable("\(name) does not answer: \(endpoint): \(reason)")
        }

        // MARK: The gateway

        /// - Parameter grpcReason: why gRPC has just failed, which says more than the same failure of HTTP.
        private func askGateway(_ call: RemoteCall, _ extra: GRPCSocket.Metadata, grpcReason: String?)
            throws(CopyFailure)
            -> Result<RemoteReply, GRPCStatus>
        {
            guard let (target, body) = call.gatewayRequest else {
                throw .refused("\(endpoint) does not pass gRPC, without which \(name)'s leases cannot be renewed")
            }
            var headers = [(name: "Content-Type", value: "application/json")] + extra
            // Concord's transport adds its token itself.
            if case .password = settings.login, let token { headers.append(("Authorization", token)) }
            let reply: TransportReply
            do {
                reply = try post(TransportRequest(method: "POST", target: target, headers: headers, body: body))
            } catch {
                throw failure(grpcReason ?? error.reason)
            }
            if reply.status == 200, let result = try? RemoteReply(gatewayBody: reply.body, to: call),
                result.revision > 0
                    || result.cluster > 0
            {
                return .success(result)
            }
            if let error = try? JSONDecoder().decode(GatewayError.self, from: Data(reply.body)), error.code > 0 {
                return .failure(GRPCStatus(GRPCStatus.Code(rawValue: error.code) ?? .unknown, error.message))
            }
            let reason = "it speaks neither gRPC nor the JSON of etcd's gateway (HTTP \(reply.status))"
            guard reply.status != 429, reply.status < 502 else { throw failure(reason) }
            let advice = reply.status == 404 && name == "Concord" ? "; start the members with --etcd" : ""
            return .failure(GRPCStatus(.unimplemented, "\(endpoint): \(reason)\(advice)"))
        }

        private func post(_ request: TransportRequest) throws(TransportFailure) -> TransportReply {
            try Blocking.wait { [gateway, endpoint, patience] () async throws(TransportFailure) in
                try await gateway.send(request, to: endpoint, timeout: patience)
            }
        }
    }

    extension GRPCStatus {
        /// etcd passes on the errors of Go's contexts as `unknown`.
        fileprivate var isTransient: Bool {
            [.unavailable, .deadlineExceeded, .canceled, .aborted].contains(code)
                || message.hasSuffix("too many requests")
                || code == .unknown && message.hasPrefix("context ")
        }
    }
#endif
