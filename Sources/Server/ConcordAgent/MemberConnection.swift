internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux

/// A connection to a member, which one thread at a time uses for one request at a time.
final class MemberConnection: @unchecked Sendable {
    let member: MemberURL
    let tls: TLSContext?
    private let stream: BlockingStream
    private let scratch = ScratchBuffer(count: 16 << 10)
    private var input = ByteQueue()
    private var parser = HTTPResponseParser(limits: HTTPLimits(bodyBytesMax: 1 << 60))
    private var isHead = false
    /// The response, once it is complete, with what is left of its body.
    private var complete: HTTPResponse?
    private var usedAt: UInt64 = 0

    init(to member: MemberURL, at addresses: [SocketAddress], tls: TLSContext?, timeoutMilliseconds: UInt64)
        throws(SystemError)
    {
        let stream = try BlockingStream.connect(
            to: member.address, at: addresses, tls: tls, timeoutMilliseconds: timeoutMilliseconds)
        // Otherwise a watch or a write would wait for minutes on a member whose machine has vanished.
        try stream.socket.setKeepAlive(
            idleSeconds: 10, intervalSeconds: 2, probesMax: 3, userTimeoutMilliseconds: 16_000)
        self.member = member
        self.tls = tls
        self.stream = stream
    }

    /// Whether the last response has ended, and the member has neither closed the connection nor is about to.
    var isReusable: Bool {
        complete?.keepAlive == true && input.isEmpty
            && SystemClock.monotonicMilliseconds() < usedAt + AgentLimits.spareMilliseconds
            && stream.socket.receive(into: &input, scratch: scratch) == .blocked
    }

    /// Sends a request, and waits for the head of its response.
    /// - Parameter isWanted: is asked several times a second.
    func send(_ request: MemberRequest, while isWanted: @escaping () -> Bool) throws(LinkFailure) -> HTTPResponse {
        complete = nil
        isHead = request.method == .head
        var writer = ByteWriter()
        writer.writeRequestLine(request.method, target: request.target, host: Array("\(member.address)".utf8))
        writer.writeRaw(request.headers)
        if request.isRead, request.body.isEmpty { writer.writeNoBody() } else { writer.writeBody(request.body) }
        var output = ByteQueue()
        output.append(writer.bytes)
        while !output.isEmpty {
            try attempt(while: isWanted) { deadline throws(SystemError) in
                try stream.sendAll(&output, deadline: deadline)
            }
        }
        while true {
            if let head = complete ?? parser.partialResponse { return head }
            try receive(while: isWanted)
        }
    }

    /// Returns the next bytes of the body, or `nil` at its end.
    func nextPart(while isWanted: @escaping () -> Bool) throws(LinkFailure) -> [UInt8]? {
        while complete == nil {
            if case let part = parser.takeBody(), !part.isEmpty { return part }
            try receive(while: isWanted)
        }
        defer { complete?.body = [] }
        return complete?.body.isEmpty == false ? complete?.body : nil
    }

    /// Reads the rest of a response.
    func whole(_ head: HTTPResponse, while isWanted: @escaping () -> Bool) throws(LinkFailure) -> ServiceResponse {
        var body: [UInt8] = []
        while let part = try nextPart(while: isWanted) { body += part }
        return ServiceResponse(status: head.status, headers: head.headers.endToEndLines, body: body)
    }

    private func receive(while isWanted: @escaping () -> Bool) throws(LinkFailure) {
        var isOpen = true
        try attempt(while: isWanted) { deadline throws(SystemError) in
            isOpen = try stream.receive(into: &input, scratch: scratch, deadline: deadline)
        }
        switch isOpen ? parser.parse(&input, isResponseToHead: isHead) : parser.endOfInput() {
        case .response(let response):
            complete = response
            usedAt = SystemClock.monotonicMilliseconds()
        case .needMore where isOpen: break
        case .needMore, .failed: throw .unanswered("\(member) closed the connection, or does not speak HTTP")
        }
    }

    /// Gives a blocking step a short time, after which the caller repeats it.
    private func attempt(while isWanted: @escaping () -> Bool, _ step: (_ deadline: UInt64) throws(SystemError) -> Void)
        throws(LinkFailure)
    {
        let deadline = SystemClock.monotonicMilliseconds() + AgentLimits.pollMilliseconds
        do throws(SystemError) {
            try step(deadline)
        } catch {
            guard error.isTimeout else { throw .unanswered("\(member): \(error)") }
            guard isWanted() else { throw .abandoned }
        }
    }
}
