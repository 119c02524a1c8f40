#if SocketTransport
    import ConcordBytes
    import ConcordClient
    import ConcordCopy
    import ConcordKerberos
    import ConcordLinux
    import ConcordText
    import ConcordZooKeeper
    import Foundation
    import Synchronization

    /// A ZooKeeper session, which moves to the next server after a failure. Its calls block.
    struct EnsembleSession: ~Copyable, Sendable {
        enum Login: Sendable {
            case digest(SASLLogin)
            /// `service` is the first part of the servers' principals.
            case kerberos(KerberosClient, service: String)
        }

        private let servers: [HostAndPort]
        private let tls: TLSContext?
        /// Asked for each connection, since a copy may outlast the rotation of a token.
        private let credentials: @Sendable () -> [[UInt8]]
        private let login: Login?
        private let timeoutMilliseconds: UInt64
        private var connection: Connection?
        private var turn = 0
        private(set) var connectionsCount = 0
        private var session: (id: Int64, password: [UInt8])?
        private var lastZxid: Int64 = 0

        init(
            servers: [HostAndPort], tls: TLSContext?, credentials: @escaping @Sendable () -> [[UInt8]], login: Login?,
            timeoutMilliseconds: UInt64
        ) {
            self.servers = servers
            self.tls = tls
            self.credentials = credentials
            self.login = login
            self.timeoutMilliseconds = timeoutMilliseconds
        }

        /// The one that the next request goes to.
        var server: HostAndPort { servers[turn % servers.count] }

        /// Sends the requests once, and returns their replies.
        mutating func attempt(_ requests: [EnsembleRequest]) throws(CopyFailure) -> [EnsembleReply] {
            do throws(CopyFailure) {
                let connection = if let connection { connection } else { try connect(to: server) }
                if self.connection == nil { connectionsCount += 1 }
                self.connection = connection
                var replies: [EnsembleReply] = []
                while replies.count < requests.count {
                    var bytes = 0
                    let rest = requests[replies.count...]
                    let fitting = rest.prefix {
                        bytes += $0.body.count + 12
                        return bytes <= ImportLimits.requestBytesMax
                    }
                    let window = Array(rest.prefix(max(fitting.count, 1)))
                    replies += try connection.exchange(window, within: replyMilliseconds)
                }
                lastZxid = replies.reduce(lastZxid) { max($0, $1.zxid) }
                return replies
            } catch {
                connection = nil
                turn += 1
                throw error
            }
        }

        /// Repeats reads until they are answered. At first each server is tried once. After one has answered, they are
        /// tried in turn until the timeout, which outlasts an election.
        mutating func exchange(_ requests: [EnsembleRequest]) throws(ConcordError) -> [EnsembleReply] {
            var deadline: UInt64?
            var reasons: [String: String] = [:]
            while true {
                let server = server
                do { return try attempt(requests) } catch {
                    switch error {
                    case .refused(let reason): throw .source("\(server): \(reason)")
                    case .unavailable(let reason): reasons[server.description] = reason
                    }
                }
                let now = SystemClock.monotonicMilliseconds()
                deadline = deadline ?? now + timeoutMilliseconds
                guard connectionsCount > 0 ? now < deadline ?? 0 : turn < servers.count else {
                    let tried = reasons.sorted { $0.key < $1.key }.map { "\($0.key) (\($0.value))" }
                    throw .source("no server answered; tried " + tried.joined(separator: ", "))
                }
                if connectionsCount > 0 { Foundation.Thread.sleep(forTimeInterval: 0.1) }
            }
        }

        func takeNotifications() -> [JuteReader] {
            defer { connection?.notifications = [] }
            return connection?.notifications ?? []
        }

        /// Keeps the session alive. After a failure, the next exchange reconnects.
        mutating func ping() {
            if (try? connection?.exchange([EnsembleRequest(.ping)], within: replyMilliseconds)) == nil {
                connection = nil
            }
        }

        mutating func close() {
            _ = try? connection?.exchange([EnsembleRequest(.closeSession)], within: connectMilliseconds)
            (connection, session) = (nil, nil)
        }

        private var connectMilliseconds: UInt64 { min(timeoutMilliseconds, ImportLimits.connectMilliseconds) }

        private var replyMilliseconds: UInt64 {
            min(timeoutMilliseconds, UInt64(ImportLimits.sessionMilliseconds) * 2 / 3)
        }

        /// Resumes the session if there is one, because opening another would count as a change of the ensemble.
        private mutating func connect(to server: HostAndPort) throws(CopyFailure) -> Connection {
            let connection = try Connection(to: server, tls: tls, within: connectMilliseconds)
            var writer = ByteWriter()
            writer.writePacket { [lastZxid, session] in
                $0.writeInt(0)
                $0.writeLong(lastZxid)
                $0.writeInt(ImportLimits.sessionMilliseconds)
                $0.writeLong(session?.id ?? 0)
                $0.writeBuffer((session?.password ?? [UInt8](repeating: 0, count: 16))[...])
                $0.write(false)
            }
            try connection.send(writer.bytes, within: connectMilliseconds)
            var reader: JuteReader
            do throws(CopyFailure) {
                reader = try connection.receive(bytesMax: ImportLimits.greetingBytesMax, within: connectMilliseconds)
            } catch {
                guard lastZxid > 0, error == .unavailable("it closed the connection") else { throw error }
                throw .unavailable("it closed the connection, as a server does that has no leader or has lost data")
            }
            guard (try? reader.readInt()) == 0, let timeout = try? reader.readInt(), let id = try? reader.readLong(),
                let password = try? reader.readBytes()
            else { throw .unavailable("it does not speak ZooKeeper's protocol") }
            session = timeout > 0 ? (id, password) : nil
            guard session != nil else { throw .unavailable("it refused the session") }
            switch login {
            case .digest(let login): try connection.logIn(login, within: connectMilliseconds)
            case .kerberos(let client, let service):
                try connection.logIn(client, to: "\(service)@\(server.host)", within: connectMilliseconds)
            case nil: break
            }
            for credential in credentials() { try connection.authenticate(credential, within: connectMilliseconds) }
            return connection
        }

        /// Only the session uses its connection, on one thread at a time.
        private final class Connection: @unchecked Sendable {
            private static let (notificationXid, pingXid, authXid): (Int32, Int32, Int32) = (-1, -2, -4)

            var notifications: [JuteReader] = []
            private let stream: BlockingStream
            private let scratch = ScratchBuffer()
            private var input = ByteQueue()
            private var lastXid: Int32 = 0
            private var isWatching = false

            init(to server: HostAndPort, tls: TLSContext?, within milliseconds: UInt64) throws(CopyFailure) {
                do { stream = try .connect(to: server, tls: tls, timeoutMilliseconds: milliseconds) } catch {
                    throw .unavailable(error.text)
                }
            }

            func authenticate(_ credential: [UInt8], within milliseconds: UInt64) throws(CopyFailure) {
                var writer = ByteWriter()
                writer.writePacket {
                    for number in [Self.authXid, OpCode.auth.rawValue, 0] { $0.writeInt(number) }
                    $0.writeBuffer(ArraySlice("digest".utf8))
                    $0.writeBuffer(credential[...])
                }
                try send(writer.bytes, within: milliseconds)
                guard try reply(to: Self.authXid, within: milliseconds).error == 0 else {
                    throw .refused("it refused the digest credentials")
                }
            }

            func logIn(_ login: SASLLogin, within milliseconds: UInt64) throws(CopyFailure) {
                let randomBytes = (0..<16).map { _ in UInt8.random(in: 0...255) }
                guard
                    let (response, answer) = login.respond(
                        to: try sasl([], within: milliseconds), randomBytes: randomBytes)
                else { throw .refused("it does not offer SASL with DIGEST-MD5") }
                guard try sasl(response, within: milliseconds) == answer else {
                    throw .refused("it refused the user or password of the JAAS file")
                }
            }

            func logIn(_ client: KerberosClient, to service: String, within milliseconds: UInt64) throws(CopyFailure) {
                func kerberos<Value>(_ call: () throws(KerberosFailure) -> Value) throws(CopyFailure) -> Value {
                    // The library blames the cache of tickets for a keytab that is missing or lacks the principal.
                    let keytab =
                        client.keytab.isEmpty ? "" : " as '\(client.principal)' with the keytab \(client.keytab)"
                    do { return try call() } catch {
                        let isOfKeytab = !keytab.isEmpty && error.reason.contains("No credentials cache")
                        let advice = isOfKeytab ? "; check that the keytab can be read and has this principal" : ""
                        throw .unavailable("Kerberos\(keytab): \(error.reason)\(advice)")
                    }
                }
                func send(_ token: [UInt8]) throws(CopyFailure) -> [UInt8] {
                    var reply = try exchange(
                        [EnsembleRequest(.sasl) { $0.writeBuffer(token[...]) }], within: milliseconds)[0]
                    guard reply.error == 0 else { throw .refused("it refused the Kerberos ticket; its log says why") }
                    return (try? reply.body.readOptionalBytes()) ?? []
                }
                let context = try kerberos { () throws(KerberosFailure) in try GSSContext(calling: service, as: client)
                }
                var (challenge, isEstablished) = ([UInt8](), false)
                while !isEstablished {
                    let step = try kerberos { () throws(KerberosFailure) in try context.step(challenge) }
                    isEstablished = step.isEstablished
                    challenge = try send(step.reply)
                    guard !challenge.isEmpty else { throw .refused("it refused the Kerberos ticket; its log says why") }
                }
                _ = try send(
                    kerberos { () throws(KerberosFailure) in try KerberosClient.answer(offer: challenge, in: context) })
            }

            /// Returns the server's token, which is empty after a refusal.
            private func sasl(_ token: [UInt8], within milliseconds: UInt64) throws(CopyFailure) -> [UInt8] {
                var reply = try exchange([EnsembleRequest(.sasl) { $0.writeBuffer(token[...]) }], within: milliseconds)[
                    0]
                return reply.error == 0 ? (try? reply.body.readOptionalBytes()) ?? [] : []
            }

            func exchange(_ requests: [EnsembleRequest], within milliseconds: UInt64) throws(CopyFailure)
                -> [EnsembleReply]
            {
                var writer = ByteWriter()
                var xids = [Int32]()
                var replies = [EnsembleReply]()
                for request in requests {
                    lastXid = lastXid % .max + 1
                    let xid = request.code == .ping ? Self.pingXid : lastXid
                    xids.append(xid)
                    if request.code == .addWatch { isWatching = true }
                    writer.writePacket {
                        $0.writeInt(xid)
                        $0.writeInt(request.code.rawValue)
                        $0.writeRaw(request.body)
                    }
                }
                try send(writer.bytes, within: milliseconds)
                for xid in xids { replies.append(try reply(to: xid, within: milliseconds)) }
                return replies
            }

            private func reply(to xid: Int32, within milliseconds: UInt64) throws(CopyFailure) -> EnsembleReply {
                var reader = try receive(bytesMax: ImportLimits.replyBytesMax, within: milliseconds)
                var received = try? reader.readInt()
                while isWatching, received == Self.notificationXid, (try? (reader.readLong(), reader.readInt())) != nil
                {
                    guard notifications.count < ImportLimits.notificationsMax else {
                        throw .unavailable("its changes come faster than they are copied")
                    }
                    notifications.append(reader)
                    reader = try receive(bytesMax: ImportLimits.replyBytesMax, within: milliseconds)
                    received = try? reader.readInt()
                }
                guard received == xid, let zxid = try? reader.readLong(),
                    let error = try? reader.readInt()
                else { throw .refused("it sent a reply that belongs to no request") }
                // ConnectionLoss, SessionExpired, SessionMoved and ThrottledOp concern the connection, not the node.
                guard ![-4, -112, -118, -127].contains(error) else { throw .unavailable("error \(error)") }
                guard error != -124 else {
                    throw .refused("it requires a SASL login; give a valid one in a JAAS file")
                }
                return EnsembleReply(zxid: zxid, error: error, body: reader)
            }

            func send(_ bytes: [UInt8], within milliseconds: UInt64) throws(CopyFailure) {
                do { try stream.sendAll(bytes, deadline: SystemClock.monotonicMilliseconds() + milliseconds) } catch {
                    throw .unavailable(error.text)
                }
            }

            func receive(bytesMax: Int, within milliseconds: UInt64) throws(CopyFailure) -> JuteReader {
                let deadline = SystemClock.monotonicMilliseconds() + milliseconds
                try fill(4, deadline: deadline)
                let count = input.take(4).reduce(0) { $0 << 8 | Int($1) }
                guard count <= bytesMax else { throw .unavailable("it sent a packet of more than \(bytesMax) bytes") }
                try fill(count, deadline: deadline)
                return JuteReader(input.take(count))
            }

            private func fill(_ count: Int, deadline: UInt64) throws(CopyFailure) {
                while input.count < count {
                    let isOpen: Bool
                    do { isOpen = try stream.receive(into: &input, scratch: scratch, deadline: deadline) } catch {
                        throw .unavailable(error.text)
                    }
                    guard isOpen else { throw .unavailable("it closed the connection") }
                }
            }
        }
    }

    /// Runs a session's blocking calls on a queue of their own.
    final class Ensemble: Sendable {
        private let session: Mutex<EnsembleSession>
        private let queue = DispatchQueue(label: "zookeeper")

        init(_ session: consuming EnsembleSession) {
            self.session = Mutex(session)
        }

        func exchange(_ requests: [EnsembleRequest]) async throws(ConcordError) -> [EnsembleReply] {
            let result = await run { session in
                Result { () throws(ConcordError) in try session.exchange(requests) }
            }
            return try result.get()
        }

        /// Pings until the task is cancelled, so that the session survives slow writes to the cluster.
        func keepAlive() async {
            while (try? await Task.sleep(for: ImportLimits.pingInterval)) != nil { await run { $0.ping() } }
        }

        func close() async { await run { $0.close() } }

        private func run<Value: Sendable>(_ body: @escaping @Sendable (inout EnsembleSession) -> Value) async -> Value {
            await withCheckedContinuation { continuation in
                queue.async { continuation.resume(returning: self.session.withLock { body(&$0) }) }
            }
        }
    }

    extension ConcordError {
        /// A failure of the ensemble, as opposed to the cluster.
        static func source(_ detail: String) -> ConcordError {
            ConcordError(Code(rawValue: "zookeeper"), detail: detail)
        }
    }
#endif
