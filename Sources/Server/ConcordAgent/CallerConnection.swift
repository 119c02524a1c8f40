internal import ConcordAPI
internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux

/// Serves the requests of one local connection, on its own thread.
final class CallerConnection {
    private let agent: Agent
    private let isConsul: Bool
    private let stream: BlockingStream
    private let scratch = ScratchBuffer(count: 16 << 10)
    private var input = ByteQueue()
    private var parser = HTTPRequestParser(limits: HTTPLimits(bodyBytesMax: AgentLimits.bodyBytesMax))
    private var isGone = false

    init(_ socket: consuming StreamSocket, isConsul: Bool, of agent: Agent) {
        stream = BlockingStream(socket)
        self.isConsul = isConsul
        self.agent = agent
    }

    func run() {
        while !isGone, let request = nextRequest() {
            if let response = serve(request) {
                var writer = ByteWriter()
                writer.writeStatusLine(response.status, keepAlive: request.keepAlive)
                writer.writeRaw(response.headers)
                if response.status == 304 { writer.writeNoBody() } else { writer.writeBodyLength(response.body.count) }
                send(writer.bytes + (request.method == .head ? [] : response.body))
            }
            if !request.keepAlive { return }
        }
    }

    private func nextRequest() -> HTTPRequest? {
        var writer = ByteWriter()
        while !isGone {
            switch parser.parse(&input) {
            case .request(let request): return request
            case .sendContinue:
                writer.writeContinueResponse()
                send(exchange(&writer.bytes, with: []))
            case .failed(let failure):
                writer.writeStatusLine(failure.status, keepAlive: false)
                writer.writeBody(Array(failure.detail.utf8))
                send(writer.bytes)
                return nil
            case .needMore:
                let patience =
                    parser.phase == .idle ? AgentLimits.idleConnectionMilliseconds : AgentLimits.transferMilliseconds
                let deadline = SystemClock.monotonicMilliseconds() + patience
                guard (try? stream.receive(into: &input, scratch: scratch, deadline: deadline)) == true else {
                    return nil
                }
            }
        }
        return nil
    }

    private func send(_ bytes: [UInt8]) {
        let deadline =
            SystemClock.monotonicMilliseconds() + AgentLimits.transferMilliseconds + UInt64(bytes.count / 1000)
        if (try? stream.sendAll(bytes, deadline: deadline)) == nil { isGone = true }
    }

    /// Whether the caller still listens. As at a member, one that stops sending while it waits counts as gone.
    private var isThere: Bool {
        guard !isGone, input.count < AgentLimits.bodyBytesMax else { return !isGone }
        switch stream.socket.receive(into: &input, scratch: scratch) {
        case .moved, .blocked: return true
        case .ended, .failed: return false
        }
    }

    // MARK: A request

    /// - Returns: `nil` if the response has been streamed.
    private func serve(_ request: HTTPRequest) -> ServiceResponse? {
        let passed = PassedRequest(request, isConsul: isConsul)
        if let problem = agent.refusal(of: request, passed) { return passed.response(to: problem) }
        if !isConsul, request.path.equals("/livez") || request.path.equals("/readyz") {
            let isWell = request.path.equals("/livez") || agent.loop.isAttached && !agent.loop.standing.hasLeft
            guard isWell else { return passed.response(to: .detached(agent)) }
            let standing = agent.loop.standing
            let address = standing.datacenter == nil ? "unknown" : standing.header.address
            return ServiceResponse(
                status: 200, headers: Array("Concord-Address: \(address)\r\n".utf8), body: Array("ok\n".utf8))
        }
        var onward = passed.onward(anonymousToken: agent.anonymousToken)
        onward.add("Concord-Machine", agent.loop.standing.header.text)
        let began = SystemClock.monotonicMilliseconds()
        func isWanted() -> Bool {
            (!passed.guardsLock || agent.loop.isAttached)
                && (SystemClock.monotonicMilliseconds() < began + AgentLimits.lookupMilliseconds || isThere)
        }
        do throws(LinkFailure) {
            if passed.isLookup {
                let (response, isStale) = try agent.lookups.answer(
                    onward, key: passed.cacheKey, wait: passed.wait, while: isWanted)
                return isStale ? passed.corrected(response, by: agent.loop.standing) : response
            }
            guard passed.concernsAgent else {
                return try relay(onward, for: request, passed.terms, while: isWanted)
            }
            return agent.complete(passed, try agent.link.call(onward, passed.terms, while: isWanted).get())
        } catch {
            if passed.guardsLock, !agent.loop.isAttached { return passed.response(to: .detached(agent)) }
            if case .unsent = error { return passed.response(to: .noMember(error)) }
            return passed.response(to: onward.isRead ? .noMember(error) : .unknownOutcome(error))
        }
    }

    /// Passes the body on as it arrives, since a watch never ends and a backup may be larger than memory.
    private func relay(
        _ onward: MemberRequest, for request: HTTPRequest, _ terms: OfferTerms, while isWanted: @escaping () -> Bool
    )
        throws(LinkFailure)
        -> ServiceResponse?
    {
        try agent.link.exchange(onward, terms, while: isWanted) {
            connection, head, isWanted in
            let length = head.headers.first("content-length")
            let hasBody = request.method != .head && head.status != 204 && head.status != 304
            let isChunked = hasBody && length == nil && !request.isHTTP10
            var writer = ByteWriter()
            writer.writeStatusLine(head.status, keepAlive: request.keepAlive)
            writer.writeRaw(head.headers.endToEndLines)
            if let length { writer.writeHeader("Content-Length", Array(length)) }
            if isChunked { writer.beginChunkedBody() } else { writer.writeNoBody() }
            // A stream may stay empty for long, and its caller waits for the head.
            if length == nil { send(exchange(&writer.bytes, with: [])) }
            do throws(LinkFailure) {
                while !isGone, let part = try connection.nextPart(while: isWanted) {
                    if isChunked { writer.writeChunk(part) } else { writer.writeRaw(part) }
                    send(exchange(&writer.bytes, with: []))
                }
                if isChunked { writer.endChunkedBody() }
                send(writer.bytes)
            } catch {
                isGone = true
            }
            return nil
        } orRefusal: {
            $0
        }
    }
}

extension Problem {
    fileprivate static func detached(_ agent: Agent) -> Problem { Problem(.noLeader, agent.loop.standing.whyDetached) }

    fileprivate static func noMember(_ failure: LinkFailure) -> Problem {
        Problem(
            .noLeader, "nothing happened: the agent reaches no member: \(failure.reason)", retryAfterMilliseconds: 500)
    }

    fileprivate static func unknownOutcome(_ failure: LinkFailure) -> Problem {
        Problem(
            .timeout, "the write may or may not take effect: \(failure.reason)", status: 504, outcomeUnknown: true)
    }
}
