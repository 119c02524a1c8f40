#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCopy
    import Synchronization

    /// Reaches Consul, or a cluster's side of Consul's API through its client port. After a failure it turns to the next
    /// server. Its calls block.
    final class ConsulRemote: RemoteConsul {
        private typealias Answer = Result<TransportReply, TransportFailure>

        /// The wait for one server. A mirror's check must be renewed at the next one before it expires.
        private static let patience = Duration.seconds(8)

        let isConcord: Bool
        private let endpoints: [ConcordEndpoint]
        private let transport: any ConcordTransport
        private let token: String?
        private var turn = 0
        private var hasSucceeded = false

        /// - Parameter token: Consul's. Concord's transport adds its own.
        init(isConcord: Bool, endpoints: [ConcordEndpoint], transport: any ConcordTransport, token: String?) {
            self.isConcord = isConcord
            self.endpoints = endpoints
            self.transport = transport
            self.token = token
        }

        var name: String { isConcord ? "Concord" : "Consul" }

        func send(_ requests: [RemoteRequest]) throws(CopyFailure) -> [ConsulResponse] {
            guard !requests.isEmpty else { return [] }
            let endpoint = endpoints[turn % endpoints.count]
            return try exchange(requests.map(prepared), with: endpoint).map { answer throws(CopyFailure) in
                let reason: String
                switch answer {
                case .success(let reply):
                    let index = reply.header("X-Consul-Index").flatMap { UInt64($0) } ?? 0
                    let response = ConsulResponse(status: reply.status, index: index, body: reply.body)
                    hasSucceeded = hasSucceeded || reply.status == 200
                    // A server of Consul that is just starting knows no token yet.
                    let isStarting =
                        hasSucceeded && !isConcord && reply.status == 403 && !requests[0].target.hasPrefix("acl/token/")
                        && response.complaint.contains("ACL not found")
                    guard
                        reply.status > 500 && reply.status != 507 || reply.status == 429
                            || reply.status == 500 && Self.isOutage(response) || isStarting
                    else { return response }
                    reason = response.complaint
                case .failure(let failure): reason = failure.reason
                }
                turn += 1
                throw .unavailable("\(name) does not answer: \(endpoint): \(reason)")
            }
        }

        /// Both sides also answer 500 to a request that they refuse.
        private static func isOutage(_ response: ConsulResponse) -> Bool {
            ["leader", "timed out", "rpc error", "No known Consul servers"].contains { response.complaint.contains($0) }
                && !response.complaint.contains("rpc error making call: failed inserting")
        }

        private func prepared(_ request: RemoteRequest) -> TransportRequest {
            let isBridged = isConcord && !request.isNative
            var headers =
                isBridged ? [(name: MoveDocument.headerName, value: MoveDocument.text(ofRun: request.run))] : []
            if let token = request.token ?? token { headers.append(("X-Consul-Token", token)) }
            var target = (isBridged ? MachineHeader.consulPrefix : "") + "/v1/" + request.target
            // By default, a leader of Consul that has just been deposed still answers.
            if !isConcord, request.method == "GET" || request.target == "txn" {
                target += (target.contains("?") ? "&" : "?") + "consistent"
            }
            return TransportRequest(method: request.method, target: target, headers: headers, body: request.body)
        }

        /// Sends nothing more after a failure, and returns only that.
        private func exchange(_ requests: [TransportRequest], with endpoint: ConcordEndpoint) -> [Answer] {
            Blocking.wait { [transport] in
                let exchange = Exchange(requests: requests, endpoint: endpoint, transport: transport)
                await withDiscardingTaskGroup { group in
                    for _ in requests.prefix(CopyLimits.consulRequestsAtOnce) {
                        group.addTask { await exchange.work() }
                    }
                }
                return exchange.answers
            }
        }

        /// Requests that several tasks work off.
        private final class Exchange: Sendable {
            private struct State {
                var answers: [Answer?] = []
                var failure: TransportFailure?
            }

            private let requests: [TransportRequest]
            private let endpoint: ConcordEndpoint
            private let transport: any ConcordTransport
            private let state = Mutex(State())

            init(requests: [TransportRequest], endpoint: ConcordEndpoint, transport: any ConcordTransport) {
                self.requests = requests
                self.endpoint = endpoint
                self.transport = transport
            }

            var answers: [Answer] {
                state.withLock { $0.failure.map { [.failure($0)] } ?? $0.answers.compactMap(\.self) }
            }

            func work() async {
                while let index = takeNext() {
                    do {
                        let reply = try await transport.send(requests[index], to: endpoint, timeout: patience)
                        state.withLock { $0.answers[index] = .success(reply) }
                    } catch {
                        state.withLock { $0.failure = error }
                    }
                }
            }

            private func takeNext() -> Int? {
                state.withLock { state in
                    guard state.failure == nil, state.answers.count < requests.count else { return nil }
                    state.answers.append(nil)
                    return state.answers.count - 1
                }
            }
        }
    }
#endif
