internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP

/// Reads the requests of a local connection to either API, and writes their responses.
final class HTTPCaller: CallerSession {
    private let connection: CallerConnection
    private let requests: CallerRequests
    private let isConsul: Bool
    private var parser = HTTPRequestParser(limits: HTTPLimits(bodyBytesMax: AgentLimits.bodyBytesMax))

    init(_ connection: CallerConnection, isConsul: Bool, _ requests: CallerRequests) {
        self.connection = connection
        self.isConsul = isConsul
        self.requests = requests
    }

    var patienceMilliseconds: UInt64 {
        parser.phase == .idle ? AgentLimits.idleConnectionMilliseconds : AgentLimits.transferMilliseconds
    }

    func serveNext() -> Bool {
        var writer = ByteWriter()
        switch parser.parse(&connection.input) {
        case .needMore:
            hold(parser.bufferedBytes, isComplete: false)
            return false
        case .sendContinue:
            writer.writeContinueResponse()
            connection.send(writer.bytes)
        case .failed(let failure):
            writer.writeStatusLine(failure.status, keepAlive: false)
            writer.writeBody(Array(failure.detail.utf8))
            connection.send(writer.bytes)
            connection.endRequest(keepAlive: false)
        case .request(let request):
            connection.beginRequest()
            hold(request.body.count, isComplete: true)
            requests.serve(request, isConsul: isConsul, on: connection) { [self] answer in
                switch answer {
                case .whole(let response): respond(with: response, to: request)
                case .begun(let head, let exchange): relay(exchange, after: head, to: request)
                }
            }
        }
        return true
    }

    private func hold(_ bytes: Int, isComplete: Bool) {
        guard bytes > AgentLimits.copiedBytesMax || connection.onUploadEnd != nil else { return }
        requests.uploads.hold(bytes, isComplete: isComplete, on: connection)
    }

    private func respond(with response: ServiceResponse, to request: HTTPRequest) {
        var writer = ByteWriter()
        writer.writeStatusLine(response.status, keepAlive: request.keepAlive)
        writer.writeRaw(response.headers)
        if response.status == 304 { writer.writeNoBody() } else { writer.writeBodyLength(response.body.count) }
        let body = request.method == .head ? [] : response.body
        let isCopied = body.count <= AgentLimits.copiedBytesMax
        if isCopied { writer.writeRaw(body) }
        connection.send(writer.bytes)
        if !isCopied { connection.send(body) }
        connection.endRequest(keepAlive: request.keepAlive)
    }

    /// Passes the body on as fast as the caller takes it, since a watch never ends and a backup may be larger than memory.
    private func relay(_ member: MemberExchange, after head: HTTPResponse, to request: HTTPRequest) {
        let (length, keepAlive) = (head.headers.first("content-length"), request.keepAlive)
        let hasBody = request.method != .head && head.status != 204 && head.status != 304
        let isChunked = hasBody && length == nil && !request.isHTTP10
        var writer = ByteWriter()
        writer.writeStatusLine(head.status, keepAlive: keepAlive)
        writer.writeRaw(head.headers.endToEndLines)
        if let length { writer.writeHeader("Content-Length", Array(length)) }
        if isChunked { writer.beginChunkedBody() } else { writer.writeNoBody() }
        let end = { [connection] (isComplete: Bool) in
            member.cancel()
            connection.onDrained = nil
            connection.endRequest(keepAlive: keepAlive && isComplete)
        }
        connection.onDrained = { [connection] in if connection.isOpen { member.isPaused = false } else { end(false) } }
        member.read { [connection] result in
            guard case .success(let part) = result else { return end(false) }
            if isChunked { writer.writeChunk(part.bytes) } else { writer.writeRaw(part.bytes) }
            if isChunked, part.isLast { writer.endChunkedBody() }
            connection.send(exchange(&writer.bytes, with: []))
            if part.isLast || !connection.isOpen { end(part.isLast) } else { member.isPaused = connection.hasOutput }
        }
    }
}
