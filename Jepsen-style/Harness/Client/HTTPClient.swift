import ConcordChecker

/// Sends a request to the given member and reports the outcome. It never retries, because a history must record the
/// effect of each individual request.
package final class HTTPClient {
    package struct Request: Sendable {
        package var method: String
        /// Path and query, percent-encoded.
        package var target: String
        package var headers: [(name: String, value: String)]
        package var body: [UInt8]?

        package init(
            _ method: String, _ target: String, headers: [(name: String, value: String)] = [], body: [UInt8]? = nil
        ) {
            self.method = method
            self.target = target
            self.headers = headers
            self.body = body
        }

        init(_ method: String, _ target: String, headers: [(name: String, value: String)] = [], json: HistoryValue) {
            let type = (name: "Content-Type", value: "application/json")
            self.init(method, target, headers: headers + [type], body: Array(json.json.utf8))
        }

        var bytes: [UInt8] {
            var head = "\(method) \(target) HTTP/1.1\r\nHost: 127.0.0.1\r\n"
            for (name, value) in headers { head += "\(name): \(value)\r\n" }
            if let body { head += "Content-Length: \(body.count)\r\n" }
            return Array((head + "\r\n").utf8) + (body ?? [])
        }
    }

    /// Idle keep-alive connections, by port.
    private var connections: [UInt16: LoopbackSocket] = [:]

    package init() {}

    package func send(_ request: Request, to port: UInt16, within time: Duration) -> Reply {
        let deadline = ContinuousClock.now + time
        let socket: LoopbackSocket
        switch connection(to: port, until: deadline) {
        case .success(let made): socket = made
        case .failure(let error): return .unsent(error.description)
        }
        switch Self.write(request.bytes, to: socket, until: deadline) {
        case nil: break
        case let failure?: return failure
        }
        var reader = AnswerReader()
        do throws(AnswerReader.Malformed) {
            while !reader.isComplete {
                guard socket.wait(reading: true, until: deadline) else { return .unanswered("no answer in time") }
                switch socket.receive() {
                case .moved(let bytes): try reader.receive(bytes)
                case .blocked: continue
                case .ended: try reader.finish()
                case .failed(let reason): return .unanswered(reason)
                }
            }
        } catch {
            return .unanswered(error.reason)
        }
        if reader.headers["connection"]?.lowercased() != "close" { connections[port] = socket }
        return .answered(reader.answer)
    }

    /// Takes the idle connection if it is still open, or opens a new one. The caller owns the result.
    private func connection(to port: UInt16, until deadline: ContinuousClock.Instant) -> Result<
        LoopbackSocket, SocketError
    > {
        if let kept = connections.removeValue(forKey: port), kept.receive(1) == .blocked { return .success(kept) }
        return Self.connect(to: port, until: deadline)
    }

    static func connect(to port: UInt16, until deadline: ContinuousClock.Instant) -> Result<
        LoopbackSocket, SocketError
    > {
        do throws(SocketError) {
            let socket = try LoopbackSocket.connecting(to: port)
            guard socket.wait(writing: true, until: deadline) else { throw SocketError("connect in time", code: 110) }
            if let error = socket.connectionError { throw error }
            return .success(socket)
        } catch {
            return .failure(error)
        }
    }

    /// - Returns: `nil` if all bytes were sent, otherwise the failure.
    static func write(
        _ bytes: [UInt8], to socket: LoopbackSocket, until deadline: ContinuousClock.Instant
    ) -> Reply? {
        var rest = bytes
        while !rest.isEmpty {
            switch socket.send(rest) {
            case .moved(let left): rest = left
            case .blocked:
                if socket.wait(writing: true, until: deadline) { continue }
                return .unanswered("it could not be sent in time")
            case .ended, .failed:
                return rest.count == bytes.count ? .unsent("the connection was closed") : .unanswered("sent in part")
            }
        }
        return nil
    }
}
