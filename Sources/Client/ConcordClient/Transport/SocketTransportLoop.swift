#if SocketTransport && os(Linux)
    import ConcordBytes
    import ConcordLinux

    /// The connections and exchanges of a `SocketTransport`. All methods run under the lock of `SocketDriver`, and all
    /// except `sendAtOnce` and `collect` on the transport's thread.
    final class SocketTransportLoop {
        private struct Pool {
            /// Idle connections. The most recently used one is reused first, so that surplus ones time out.
            var idle: [UInt64] = []
            var waiting: [SocketExchange] = []
            /// The number of connections that are open, connecting or waiting for name resolution.
            var openCount = 0
        }

        typealias Outcome = (continuation: SocketContinuation, result: Result<TransportReply, TransportFailure>)

        /// What the thread must do after a turn, once it has released the lock.
        struct Turn {
            let outcomes: [Outcome]
            let nextDeadline: UInt64?
            let isLast: Bool
        }

        private let wakeup: Wakeup
        private let mailbox: Mailbox<SocketCommand>
        private let gate: SocketGate
        private let tls: SocketTLS
        private let connectionsPerEndpoint: Int
        private let scratch = ScratchBuffer()
        private var connections: [UInt64: SocketConnection] = [:]
        /// Exchanges waiting for name resolution, keyed by token.
        private var lookups: [UInt64: SocketExchange] = [:]
        private var pools: [SocketRoute: Pool] = [:]
        private var nextToken: UInt64 = 0
        /// A lower bound on the deadlines of all exchanges.
        private var earliestDeadline: UInt64?
        /// Connections that were opened, closed or given another interest since epoll was last updated.
        private var changed: [SocketConnection] = []
        private var outcomes: [Outcome] = []
        private var isClosed = false

        init(
            wakeup: Wakeup, mailbox: Mailbox<SocketCommand>, gate: SocketGate, tls: SocketTLS,
            connectionsPerEndpoint: Int
        ) {
            self.wakeup = wakeup
            self.mailbox = mailbox
            self.gate = gate
            self.tls = tls
            self.connectionsPerEndpoint = connectionsPerEndpoint
        }

        /// Serves the ready connections, the mailbox and the deadlines.
        func beginTurn(_ ready: [ReadyDescriptor]) {
            for descriptor in ready { serve(descriptor) }
            for command in mailbox.takeAll() { execute(command) }
            expire()
            if isClosed { end() }
        }

        func endTurn() -> Turn {
            defer { outcomes = [] }
            return Turn(outcomes: outcomes, nextDeadline: earliestDeadline, isLast: isClosed)
        }

        /// Starts the exchange on an idle connection, from any thread and without blocking.
        /// - Returns: `nil`, with nothing sent, if there is no such connection.
        func sendAtOnce(_ exchange: SocketExchange) -> SocketDriver.Sent? {
            guard let token = pools[exchange.route]?.idle.popLast(), let connection = connections[token] else {
                return nil
            }
            let knownDeadline = earliestDeadline
            defer {
                if earliestDeadline != knownDeadline || !changed.isEmpty || !outcomes.isEmpty { wakeup.signal() }
            }
            // The member may have hung up since the last turn. Sending now would leave a write's outcome unknown.
            guard case .waits = connection.receive(scratch) else {
                forget(connection)
                return nil
            }
            earliestDeadline = min(earliestDeadline ?? exchange.deadline, exchange.deadline)
            let progress = connection.startSending(exchange)
            guard exchange.mayBeAwaited, case .waits(.readable) = progress else {
                handle(progress, of: connection)
                return .forThread
            }
            // The reply must not wake the thread.
            watch(connection, .ended)
            return .forCaller(token: token, socket: connection.socket.number)
        }

        /// Reads the reply that a caller has waited for, and otherwise leaves the exchange to the thread.
        func collect(_ token: UInt64) -> [Outcome] {
            guard let connection = connections[token], connection.interest == .ended else { return [] }
            handle(connection.receive(scratch), of: connection)
            if !changed.isEmpty || !lookups.isEmpty { wakeup.signal() }
            defer { outcomes = [] }
            return outcomes
        }

        private func execute(_ command: SocketCommand) {
            switch command {
            case .exchange(let exchange): begin(exchange)
            case .cancel(let id): endExchanges { $0.id == id ? .cancelled : nil }
            case .resolved(let token, let result):
                let route = lookups[token]?.route
                resolved(token, result)
                // A failed lookup or connect frees a connection slot for a waiting exchange.
                if let route { serveWaiting(route) }
            case .watch(let token):
                if let connection = connections[token], connection.interest == .ended { watch(connection, .readable) }
            case .close: isClosed = true
            }
        }

        private func end() {
            gate.close()
            endExchanges { _ in .closed }
            for command in mailbox.takeAll() {
                if case .exchange(let exchange) = command {
                    finish(exchange, .failure(.closed))
                }
            }
            connections = [:]
        }

        // MARK: Exchanges

        private func begin(_ exchange: SocketExchange) {
            earliestDeadline = min(earliestDeadline ?? exchange.deadline, exchange.deadline)
            while let token = pools[exchange.route]?.idle.popLast() {
                guard let connection = connections[token] else { continue }
                handle(connection.startSending(exchange), of: connection)
                return
            }
            pools[exchange.route, default: Pool()].waiting.append(exchange)
            serveWaiting(exchange.route)
        }

        private func finish(_ exchange: SocketExchange, _ result: Result<TransportReply, TransportFailure>) {
            outcomes.append((exchange.continuation, result))
        }

        /// Opens connections for waiting exchanges, up to the limit of their route.
        private func serveWaiting(_ route: SocketRoute) {
            while var pool = pools[route], pool.openCount < connectionsPerEndpoint, !pool.waiting.isEmpty {
                let exchange = pool.waiting.removeFirst()
                pool.openCount += 1
                pools[route] = pool
                resolveHost(of: exchange)
            }
        }

        /// Fails the exchanges for which `failureFor` returns a failure. Their connections are closed so that a late
        /// reply is not mistaken for the reply to the next request.
        private func endExchanges(_ failureFor: (SocketExchange) -> TransportFailure?) {
            var touched: Set<SocketRoute> = []
            for route in Array(pools.keys) {
                pools[route]?.waiting.removeAll { exchange in
                    guard let failure = failureFor(exchange) else { return false }
                    let reason = TransportFailure.notSent("all connections to \(route.endpoint) were busy")
                    finish(exchange, .failure(failure == .timedOut ? reason : failure))
                    return true
                }
            }
            for (token, exchange) in lookups {
                guard let failure = failureFor(exchange) else { continue }
                let reason = TransportFailure.stillResolving(exchange.endpoint)
                finish(exchange, .failure(failure == .timedOut ? reason : failure))
                lookups[token] = nil
                pools[exchange.route]?.openCount -= 1
                touched.insert(exchange.route)
            }
            for connection in Array(connections.values) {
                guard let exchange = connection.exchange, let failure = failureFor(exchange) else { continue }
                let reason = TransportFailure.notSent("timed out connecting")
                let unsent = failure == .timedOut && connection.isConnecting
                connection.exchange = nil
                finish(exchange, .failure(unsent ? reason : failure))
                forget(connection)
                touched.insert(connection.route)
            }
            for route in touched { serveWaiting(route) }
        }

        private func expire() {
            guard let earliest = earliestDeadline, !isClosed else { return }
            let now = SystemClock.monotonicMilliseconds()
            guard now >= earliest else { return }
            endExchanges { $0.deadline <= now ? .timedOut : nil }
            var next: UInt64?
            for pool in pools.values {
                for exchange in pool.waiting { next = min(next ?? exchange.deadline, exchange.deadline) }
            }
            for exchange in lookups.values { next = min(next ?? exchange.deadline, exchange.deadline) }
            for connection in connections.values {
                if let exchange = connection.exchange { next = min(next ?? exchange.deadline, exchange.deadline) }
            }
            earliestDeadline = next
        }

        // MARK: Connections

        /// Resolves the exchange's host. An IP literal resolves immediately. A name is resolved on a separate thread,
        /// because the system resolver can block for seconds. Closing the transport does not wait for that thread.
        private func resolveHost(of exchange: SocketExchange) {
            let token = nextToken
            nextToken += 1
            lookups[token] = exchange
            let route = exchange.route
            if let address = SocketAddress.literal(route.target) {
                resolved(token, .success([address]))
                return
            }
            let mailbox = self.mailbox
            do {
                let thread = try Thread.start(name: "concord-resolve") {
                    do throws(SystemError) {
                        mailbox.post(.resolved(connection: token, .success(try route.resolve())))
                    } catch {
                        mailbox.post(.resolved(connection: token, .failure(error)))
                    }
                }
                thread.detach()
            } catch {
                resolved(token, .failure(error))
            }
        }

        private func resolved(_ token: UInt64, _ result: Result<[SocketAddress], SystemError>) {
            guard let exchange = lookups.removeValue(forKey: token) else { return }
            switch result {
            case .success(let addresses):
                connect(exchange, addresses[...], lastFailure: "no address")
            case .failure(let error):
                giveUp(exchange, "\(error)")
            }
        }

        /// Tries the addresses in order.
        private func connect(_ exchange: SocketExchange, _ addresses: ArraySlice<SocketAddress>, lastFailure: String) {
            var addresses = addresses
            var lastFailure = lastFailure
            while let address = addresses.popFirst() {
                let token = nextToken
                nextToken += 1
                do {
                    let connection = SocketConnection(
                        token: token, endpoint: exchange.endpoint, socket: try StreamSocket.connect(to: address),
                        otherAddresses: addresses, exchange: exchange)
                    changed.append(connection)
                    connections[token] = connection
                    return
                } catch {
                    lastFailure = "\(error)"
                }
            }
            giveUp(exchange, lastFailure)
        }

        private func giveUp(_ exchange: SocketExchange, _ reason: String) {
            pools[exchange.route]?.openCount -= 1
            finish(exchange, .failure(.notSent(reason)))
        }

        private func serve(_ ready: ReadyDescriptor) {
            guard let connection = connections[ready.token] else { return }
            if connection.isConnecting {
                finishConnecting(connection)
            } else if ready.isReadable || ready.isClosed {
                handle(connection.receive(scratch), of: connection)
            } else {
                handle(connection.continueSending(), of: connection)
            }
        }

        private func finishConnecting(_ connection: SocketConnection) {
            guard let exchange = connection.exchange else {
                preconditionFailure("a connecting socket has no exchange")
            }
            do throws(SystemError) {
                if connection.socket.isHandshaking {
                    try connection.socket.continueTLS(scratch: scratch)
                } else if let error = connection.socket.connectionResult() {
                    throw error
                } else if let context = try tls.context(for: connection.endpoint) {
                    try connection.socket.startTLS(context, host: connection.endpoint.host)
                }
            } catch {
                return tryNextAddress(after: connection, exchange, error)
            }
            if connection.socket.isHandshaking { return watch(connection, .readable) }
            connection.isConnecting = false
            handle(connection.startSending(exchange), of: connection)
        }

        private func tryNextAddress(
            after connection: SocketConnection, _ exchange: SocketExchange, _ error: SystemError
        ) {
            connections[connection.token] = nil
            connect(exchange, connection.otherAddresses, lastFailure: "\(error)")
            serveWaiting(connection.route)
        }

        private func handle(_ progress: SocketConnection.Progress, of connection: SocketConnection) {
            switch progress {
            case .waits(let interest):
                watch(connection, interest)
            case .reply(let reply, let keepsAlive):
                let exchange = connection.exchange
                connection.exchange = nil
                if exchange == nil || !keepsAlive {
                    forget(connection)
                    serveWaiting(connection.route)
                } else {
                    release(connection)
                }
                if let exchange { finish(exchange, .success(reply)) }
            case .broken(let reason):
                let exchange = connection.exchange
                connection.exchange = nil
                forget(connection)
                if let exchange { finish(exchange, .failure(.interrupted(reason))) }
                serveWaiting(connection.route)
            }
        }

        /// Hands the connection to the longest-waiting exchange, or returns it to the idle pool.
        private func release(_ connection: SocketConnection) {
            if var pool = pools[connection.route], !pool.waiting.isEmpty {
                let next = pool.waiting.removeFirst()
                pools[connection.route] = pool
                handle(connection.startSending(next), of: connection)
            } else {
                if connection.interest != .ended { watch(connection, .readable) }
                pools[connection.route, default: Pool()].idle.append(connection.token)
            }
        }

        private func watch(_ connection: SocketConnection, _ interest: Interest) {
            guard connection.interest != interest else { return }
            connection.interest = interest
            changed.append(connection)
        }

        /// Returns a connection whose entry in epoll is out of date.
        func takeChanged() -> (connection: SocketConnection, isOpen: Bool)? {
            changed.popLast().map { ($0, connections[$0.token] != nil) }
        }

        func failedToWatch(_ connection: SocketConnection, _ error: SystemError) {
            if connection.isConnecting, let exchange = connection.exchange {
                tryNextAddress(after: connection, exchange, error)
            } else {
                handle(.broken("\(error)"), of: connection)
            }
        }

        private func forget(_ connection: SocketConnection) {
            changed.append(connection)
            connections[connection.token] = nil
            pools[connection.route]?.openCount -= 1
            pools[connection.route]?.idle.removeAll { $0 == connection.token }
        }
    }
#endif
