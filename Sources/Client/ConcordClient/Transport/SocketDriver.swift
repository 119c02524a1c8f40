#if SocketTransport && os(Linux)
    import ConcordLinux
    import Synchronization

    /// Shares a transport's connections between its thread and its callers. A caller that finds an idle connection
    /// sends its own request, which saves waking the thread.
    final class SocketDriver: Sendable {
        /// Copying and encrypting a larger request is left to the thread.
        private static let directBytesMax = 16 << 10

        let mailbox: Mailbox<SocketCommand>
        private let gate: SocketGate
        private let state: Mutex<SocketTransportLoop>

        init(wakeup: Wakeup, gate: SocketGate, tls: SocketTLS, connectionsPerEndpoint: Int) {
            let mailbox = Mailbox<SocketCommand>(waking: wakeup)
            self.mailbox = mailbox
            self.gate = gate
            self.state = Mutex(
                SocketTransportLoop(
                    wakeup: wakeup, mailbox: mailbox, gate: gate, tls: tls,
                    connectionsPerEndpoint: connectionsPerEndpoint))
        }

        /// Who will read the reply to an exchange.
        enum Sent {
            case forThread
            /// The caller must call `awaitReply`.
            case forCaller(token: UInt64, socket: Int32)
        }

        /// Sends the exchange or hands it to the thread. The caller never waits for the thread's lock.
        /// - Returns: `nil`, with nothing sent, if the transport is closed.
        func start(_ exchange: SocketExchange) -> Sent? {
            let isSmall = exchange.bytes.count <= SocketDriver.directBytesMax
            if isSmall, let sent = state.withLockIfAvailable({ $0.sendAtOnce(exchange) }) ?? nil { return sent }
            return gate.pass { mailbox.post(.exchange(exchange)) } ? .forThread : nil
        }

        /// Waits briefly for a reply and delivers it, or leaves it to the thread.
        /// - Returns: whether the reply came in time.
        func awaitReply(token: UInt64, socket: Int32) -> Bool {
            // The thread may close the socket meanwhile. The wait only ends late then, because nothing is read here.
            StreamSocket.waitUntilReadable(socket, milliseconds: CallerWaits.milliseconds)
            guard let outcomes = state.withLockIfAvailable({ $0.collect(token) }) else {
                mailbox.post(.watch(connection: token))
                return false
            }
            for (continuation, result) in outcomes { continuation.resume(returning: result) }
            return !outcomes.isEmpty
        }

        /// Runs the transport's thread until the transport is closed.
        func run(_ loop: borrowing EventLoop) {
            var ready: [ReadyDescriptor] = []
            while true {
                let turn = serve(ready, of: loop)
                // Tasks are resumed outside the lock, so that their next calls find it free.
                for (continuation, result) in turn.outcomes { continuation.resume(returning: result) }
                if turn.isLast { break }
                let deadline = turn.nextDeadline
                // The replies must not stay in memory while the thread is idle.
                _ = consume turn
                do {
                    try loop.wait(until: deadline, into: &ready)
                } catch {
                    mailbox.post(.close)
                }
            }
        }

        private func serve(_ ready: [ReadyDescriptor], of loop: borrowing EventLoop) -> SocketTransportLoop.Turn {
            state.withLock { state in
                state.beginTurn(ready)
                while let (connection, isOpen) = state.takeChanged() {
                    let (number, token, interest) = (connection.socket.number, connection.token, connection.interest)
                    do throws(SystemError) {
                        if !isOpen {
                            loop.unwatch(number)
                            // Releasing the connection closes its descriptor.
                            extendLifetime(connection)
                        } else if connection.isRegistered {
                            try loop.change(number, token: token, interest: interest)
                        } else {
                            try loop.watch(number, token: token, interest: interest)
                        }
                        connection.isRegistered = isOpen
                    } catch {
                        state.failedToWatch(connection, error)
                    }
                }
                return state.endTurn()
            }
        }
    }
#endif
