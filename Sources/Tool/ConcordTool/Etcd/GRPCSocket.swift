#if SocketTransport
    import ConcordBytes
    import ConcordClient
    import ConcordEtcd
    import ConcordHTTP2
    import ConcordLinux
    import ConcordText

    /// A gRPC connection to one member. Its calls block.
    final class GRPCSocket {
        typealias Metadata = [(name: String, value: String)]

        struct Failure: Error {
            let reason: String
            /// Whether something is listening there, which may speak another protocol.
            var isConnected = true
        }

        private let stream: BlockingStream
        private let client: GRPCClient
        private let scratch = ScratchBuffer()
        private let patienceMilliseconds: UInt64
        private var watch: (id: Int32, call: RemoteCall)?
        private(set) var usedAt = SystemClock.monotonicMilliseconds()

        /// - Parameter patienceMilliseconds: the time to connect, and to wait for each message.
        init(to endpoint: ConcordEndpoint, tls: TLSContext?, patienceMilliseconds: UInt64) throws(Failure) {
            guard
                let client = GRPCClient(
                    scheme: endpoint.scheme, authority: endpoint.authority, unreadBytesMax: EtcdRemote.unreadBytesMax)
            else { throw Failure(reason: "memory is short", isConnected: false) }
            self.stream = try GRPCSocket.connect(to: endpoint, tls: tls, within: patienceMilliseconds)
            self.client = client
            self.patienceMilliseconds = patienceMilliseconds
            try shakeHands()
        }

        var hasAnswered: Bool { client.hasAnswered }

        func send(_ calls: [RemoteCall], metadata: Metadata) throws(Failure) -> [Result<RemoteReply, GRPCStatus>] {
            var results: [Result<RemoteReply, GRPCStatus>] = []
            var ids: [Int32] = []
            for call in calls {
                while ids.count < min(calls.count, results.count + EtcdRemote.callsAtOnceMax) {
                    ids.append(try start(calls[ids.count], metadata: metadata))
                }
                results.append(try result(of: call, id: ids[results.count]))
            }
            return results
        }

        func startWatch(_ call: RemoteCall, metadata: Metadata) throws(Failure) {
            if let watch { client.cancel(watch.id) }
            watch = (try start(call, metadata: metadata), call)
        }

        /// Returns `nil` if there is no watch, or it has ended.
        func nextWatchReply() throws(Failure) -> RemoteReply? {
            guard let (id, call) = watch, case .message(let message) = try next(of: id) else {
                watch = nil
                return nil
            }
            var reply = RemoteReply()
            do { try reply.add(message, to: call) } catch { throw Failure(reason: "the response is malformed") }
            return reply
        }

        private func start(_ call: RemoteCall, metadata: Metadata) throws(Failure) -> Int32 {
            guard
                let id = client.start(
                    call.grpcPath, messages: call.messages, metadata: metadata, staysOpen: call.isStream)
            else {
                throw Failure(reason: "the connection takes no more calls")
            }
            return id
        }

        private func result(of call: RemoteCall, id: Int32) throws(Failure) -> Result<RemoteReply, GRPCStatus> {
            var reply = RemoteReply()
            var hasMessage = false
            while true {
                switch try next(of: id) {
                case .message(let message):
                    do { try reply.add(message, to: call) } catch { throw Failure(reason: "the response is malformed") }
                    hasMessage = true
                    if case .renew(let ids) = call, reply.leases.count == ids.count {
                        client.cancel(id)
                        return .success(reply)
                    }
                case .end(let status):
                    guard hasAnswered || status.code != .unavailable else { throw Failure(reason: status.message) }
                    guard status.code == .ok else { return .failure(status) }
                    guard hasMessage else { throw Failure(reason: "the response is empty") }
                    return .success(reply)
                }
            }
        }

        private func next(of id: Int32) throws(Failure) -> GRPCClient.Part {
            usedAt = SystemClock.monotonicMilliseconds()
            let deadline = usedAt + patienceMilliseconds
            var (input, output) = (ByteQueue(), ByteQueue())
            while true {
                var isOpen = true
                do throws(SystemError) {
                    client.send(into: &output)
                    try stream.sendAll(&output, deadline: deadline)
                    if let part = client.next(of: id) { return part }
                    if !client.isFinished {
                        isOpen = try stream.receive(into: &input, scratch: scratch, deadline: deadline)
                    }
                } catch {
                    throw Failure(reason: error.text)
                }
                guard isOpen, !client.isFinished else {
                    throw Failure(reason: hasAnswered ? "it closed the connection" : "it does not answer gRPC")
                }
                // A watch keeps the socket busy while another call waits in vain.
                guard SystemClock.monotonicMilliseconds() <= deadline else { throw Failure(reason: "timed out") }
                client.receive(input.take(input.count))
            }
        }

        private static func connect(to endpoint: ConcordEndpoint, tls: TLSContext?, within milliseconds: UInt64)
            throws(Failure) -> BlockingStream
        {
            do throws(SystemError) {
                let target = HostAndPort(host: endpoint.host, port: endpoint.port)
                var socket = try BlockingStream.connect(to: target, timeoutMilliseconds: milliseconds).takeSocket()
                var options = TLSSession.ClientOptions()
                options.offersOnlyHTTP2 = true
                if let tls { try socket.startTLS(tls, host: target.host, options: options) }
                return BlockingStream(socket)
            } catch {
                throw Failure(reason: error.text, isConnected: false)
            }
        }

        /// The server's settings may arrive together with the end of the handshake.
        private func shakeHands() throws(Failure) {
            let deadline = usedAt + patienceMilliseconds
            var input = ByteQueue()
            while stream.socket.isHandshaking {
                let left = Int32(clamping: deadline - min(deadline, SystemClock.monotonicMilliseconds()))
                guard (try? stream.socket.descriptor.waitReadable(milliseconds: left)) == true else {
                    throw Failure(reason: "the TLS handshake timed out")
                }
                switch stream.socket.receive(into: &input, scratch: scratch) {
                case .moved, .blocked: break
                case .ended: throw Failure(reason: "it closed the connection")
                case .failed(let code): throw Failure(reason: stream.socket.error(code, in: "TLS").text)
                }
            }
            if !input.isEmpty { client.receive(input.take(input.count)) }
        }
    }
#endif
