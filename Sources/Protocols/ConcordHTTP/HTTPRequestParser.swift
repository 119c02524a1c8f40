package import ConcordBytes

/// The parser's progress through a message. The server applies a separate timeout to each phase.
package enum HTTPParsePhase: Equatable, Sendable {
    /// No byte of the next message has arrived.
    case idle
    case readingHead
    case readingBody
    /// The connection's last message was parsed, or parsing failed. Further input is ignored.
    case finished
}

package enum HTTPRequestProgress: Sendable {
    case needMore
    /// The client is waiting for `100 Continue` before sending the body. Write it, then call `parse` again.
    case sendContinue
    case request(HTTPRequest)
    /// Respond with the failure's status and close the connection.
    case failed(HTTPParseFailure)
}

/// A strict parser for the requests of one connection (RFC 9112). To prevent request smuggling (§11.2), it rejects any
/// input that two parsers could interpret differently.
///
/// Input is parsed in place. A small request allocates nothing if the caller has let go of the previous one. The result
/// does not depend on how the input is split across reads.
///
/// HTTP/1.0 is limited to one request per connection, because its keep-alive is poorly specified (§C.2.2).
package struct HTTPRequestParser: Sendable {
    /// May be changed between requests.
    package var limits: HTTPLimits
    private let largeBody: HTTPLargeBody?
    private var stage = Stage.head
    private var head = HTTPHeadReader()
    private var line = HTTPRequestLine.none
    private var request: HTTPRequest?
    private var body: [UInt8] = []
    /// The previous small body, whose storage is reused.
    private var lastBody: [UInt8] = []
    private var chunks = HTTPChunkReader()
    private var sawEmptyLine = false

    private enum Stage: Equatable {
        case head
        case sized(remaining: Int)
        case chunked
        case finished
    }

    package init(limits: HTTPLimits = HTTPLimits(), largeBody: HTTPLargeBody? = nil) {
        self.limits = limits
        self.largeBody = largeBody
    }

    // These two are stored, because a getter would make a caller in another module copy the whole parser.
    package private(set) var phase = HTTPParsePhase.idle
    /// The bytes of the unfinished request that have been consumed from the input.
    package private(set) var bufferedBytes = 0

    /// Whether the request that failed was a HEAD, whose response must have no body.
    package private(set) var hasRefusedHead = false

    /// Whether the unfinished request is a HEAD.
    package func isReadingHeadRequest(_ input: borrowing ByteQueue) -> Bool {
        stage == .head ? input.storage[input.head...].starts(with: "HEAD ".utf8) : line.method == .head
    }

    private mutating func noteProgress() {
        bufferedBytes = (request?.bytesCount ?? 0) + body.count
        phase =
            switch stage {
            case .head: head.isUntouched ? .idle : .readingHead
            case .sized, .chunked: .readingBody
            case .finished: .finished
            }
    }

    /// The request whose body is being read, without that body.
    package var unfinishedRequest: HTTPRequest? { request }

    /// Frees the unfinished request and ignores all further input.
    package mutating func abandon() {
        stage = .finished
        request = nil
        body = []
        noteProgress()
    }

    /// Consumes the next request from `input`. Call this again after each request, since more may be buffered.
    package mutating func parse(_ input: inout ByteQueue) -> HTTPRequestProgress {
        defer { noteProgress() }
        var hasHead = stage != .head
        do throws(HTTPParseFailure) {
            switch stage {
            case .head:
                guard let headers = try readHead(&input) else { return .needMore }
                hasHead = true
                return try readBody(&input, headers)
            case .sized, .chunked:
                return try continueBody(&input)
            case .finished:
                return .needMore
            }
        } catch {
            hasRefusedHead = hasHead ? line.method == .head : isReadingHeadRequest(input)
            abandon()
            return .failed(error)
        }
    }

    /// Parses the head, or returns `nil` if it is incomplete.
    @inline(__always) private mutating func readHead(_ input: inout ByteQueue) throws(HTTPParseFailure) -> HTTPHeaders?
    {
        while true {
            switch try head.advance(input, limits: limits) {
            case .needMore:
                return nil
            case .startLine(let range):
                if range.isEmpty {
                    guard !sawEmptyLine else { throw .requestLine }
                    sawEmptyLine = true
                    input.consume(2)
                    head.restart()
                } else {
                    line = try HTTPRequestLine(input.storage, front: input.head, line: range, limits: limits)
                }
            case .complete(let byteCount):
                sawEmptyLine = false
                return head.takeHead(&input, byteCount: byteCount)
            }
        }
    }

    @inline(__always) private func bodyLimits(_ headers: HTTPHeaders) -> HTTPLimits {
        guard line.method == .post, let largeBody,
            largeBody.paths.contains(where: { headers.head.matches($0, in: line.path) })
        else { return limits }
        var limits = limits
        limits.bodyBytesMax = largeBody.bytesMax
        return limits
    }

    @inline(__always) private mutating func readBody(
        _ input: inout ByteQueue, _ headers: HTTPHeaders
    ) throws(HTTPParseFailure) -> HTTPRequestProgress {
        let framing = try HTTPFraming(request: headers, line: line, limits: bodyLimits(headers))
        let (line, keepAlive) = (line, framing.keepAlive)
        func request(body: [UInt8]) -> HTTPRequest {
            HTTPRequest(
                method: line.method, headers: headers, pathRange: line.path, queryRange: line.query, body: body,
                keepAlive: keepAlive)
        }
        switch framing.body {
        case .none:
            return finish(request(body: []))
        case .sized(let count) where input.count >= count:
            return finish(request(body: takeBody(&input, count: count)))
        case .sized(let count):
            stage = .sized(remaining: count)
        case .chunked:
            chunks = HTTPChunkReader()
            stage = .chunked
        }
        self.request = request(body: [])
        if framing.expectsContinue && input.isEmpty { return .sendContinue }
        return try continueBody(&input)
    }

    private mutating func continueBody(_ input: inout ByteQueue) throws(HTTPParseFailure) -> HTTPRequestProgress {
        switch stage {
        case .sized(let remaining):
            let count = min(remaining, input.count)
            input.move(count, to: &body)
            stage = .sized(remaining: remaining - count)
            return count == remaining ? finishRequest() : .needMore
        case .chunked:
            let limits = request.map { bodyLimits($0.headers) } ?? limits
            let complete = try chunks.read(&input, into: &body, limits: limits)
            return complete ? finishRequest() : .needMore
        case .head, .finished:
            return .needMore
        }
    }

    private mutating func finishRequest() -> HTTPRequestProgress {
        guard var request = request.take() else { return .needMore }
        swap(&request.body, &body)
        return finish(request)
    }

    private mutating func takeBody(_ input: inout ByteQueue, count: Int) -> [UInt8] {
        guard count <= HTTPLimits.keptBytesMax else { return input.take(count) }
        lastBody.refill(from: input.storage, in: input.head..<input.head + count)
        input.consume(count)
        return lastBody
    }

    @inline(__always) private mutating func finish(_ request: HTTPRequest) -> HTTPRequestProgress {
        stage = request.keepAlive ? .head : .finished
        return .request(request)
    }
}
