package import ConcordBytes

/// A parsed HTTP response.
@usableFromInline package struct HTTPResponse: Sendable {
    @usableFromInline package let status: Int
    @usableFromInline package let headers: HTTPHeaders
    @usableFromInline package var body: [UInt8]
    /// Whether the connection can be reused for another request.
    @usableFromInline package let keepAlive: Bool
}

package enum HTTPResponseProgress: Sendable {
    case needMore
    case response(HTTPResponse)
    /// Close the connection. Whether the request took effect is unknown.
    case failed(HTTPParseFailure)
}

/// Parses the responses on one client connection. Interim (1xx) responses are skipped.
package struct HTTPResponseParser: Sendable {
    package let limits: HTTPLimits
    private var stage = Stage.head
    private var head = HTTPHeadReader()
    private var status = 0
    private var isHTTP10 = false
    private var pending: HTTPResponse?
    private var body: [UInt8] = []
    private var chunks = HTTPChunkReader()

    private enum Stage: Equatable {
        case head
        case sized(remaining: Int)
        case chunked
        case untilClose
        case finished
    }

    /// - Parameter limits: the body limit must be large enough for the largest page of a listing.
    package init(limits: HTTPLimits = HTTPLimits(bodyBytesMax: 64 << 20)) {
        self.limits = limits
    }

    package var phase: HTTPParsePhase {
        switch stage {
        case .head: head.isUntouched ? .idle : .readingHead
        case .sized, .chunked, .untilClose: .readingBody
        case .finished: .finished
        }
    }

    /// Consumes the next response from `input`.
    /// - Parameter isResponseToHead: whether the request was HEAD, in which case the response has no body.
    package mutating func parse(_ input: inout ByteQueue, isResponseToHead: Bool = false) -> HTTPResponseProgress {
        do throws(HTTPParseFailure) {
            while stage == .head {
                guard let headers = try readHead(&input) else { return .needMore }
                if status < 200 { continue }
                try beginBody(&input, headers, isResponseToHead: isResponseToHead)
            }
            return try continueBody(&input)
        } catch {
            return fail(error)
        }
    }

    /// The status and headers of the response whose body is still being received.
    package var partialResponse: HTTPResponse? { pending }

    /// Removes and returns the body bytes received so far, so that a long body can be streamed. The response that
    /// `parse` finally returns contains only the bytes not yet taken.
    package mutating func takeBody() -> [UInt8] {
        var taken: [UInt8] = []
        swap(&taken, &body)
        return taken
    }

    /// Handles end of stream. This completes a close-delimited response and fails any other unfinished one.
    package mutating func endOfInput() -> HTTPResponseProgress {
        switch stage {
        case .untilClose:
            return finish()
        case .head where head.isUntouched:
            stage = .finished
            return .needMore
        case .head, .sized, .chunked:
            return fail(.closedInside)
        case .finished:
            return .needMore
        }
    }

    /// Parses the head, or returns `nil` if it is incomplete.
    private mutating func readHead(_ input: inout ByteQueue) throws(HTTPParseFailure) -> HTTPHeaders? {
        while true {
            switch try head.advance(input, limits: limits) {
            case .needMore:
                return nil
            case .startLine(let range):
                try readStatusLine(input.storage, front: input.head, line: range)
            case .complete(let byteCount):
                let headers = head.takeHead(&input, byteCount: byteCount)
                return headers
            }
        }
    }

    /// Parses the status line (RFC 9112 §4). The reason phrase is ignored, and the space before it is optional.
    private mutating func readStatusLine(
        _ bytes: [UInt8], front: Int, line: Range<Int>
    ) throws(HTTPParseFailure) {
        let start = front + line.lowerBound
        guard line.count >= 12, bytes.matches("HTTP/1.", in: start..<start + 7), bytes[start + 7].isASCIIDigit,
            bytes[start + 8] == 0x20, line.count == 12 || bytes[start + 12] == 0x20
        else { throw .statusLine }
        var value = 0
        for index in start + 9..<start + 12 {
            guard bytes[index].isASCIIDigit else { throw .statusLine }
            value = value * 10 + Int(bytes[index] - 0x30)
        }
        guard value >= 100, value != 101 else { throw .statusLine }
        status = value
        isHTTP10 = bytes[start + 7] == UInt8(ascii: "0")
    }

    /// Determines how the body is delimited (RFC 9112 §6.3).
    private mutating func beginBody(
        _ input: inout ByteQueue, _ headers: HTTPHeaders, isResponseToHead: Bool
    ) throws(HTTPParseFailure) {
        let lines = HTTPFramingHeaders(headers)
        let framed = try lines.body(headers, isHTTP10: isHTTP10)
        let hasBody = !isResponseToHead && !HTTPStatus.hasNoBody(status)
        let endsAtClose = hasBody && framed == .none && headers.count("content-length") == 0
        let keepAlive = !isHTTP10 && !lines.hasConnectionClose && !endsAtClose
        pending = HTTPResponse(status: status, headers: headers, body: [], keepAlive: keepAlive)
        switch framed {
        case _ where endsAtClose:
            stage = .untilClose
        case .sized(let count) where hasBody:
            guard count <= limits.bodyBytesMax else { throw .bodyTooLarge }
            if input.count >= count {
                body = input.take(count)
                stage = .sized(remaining: 0)
            } else {
                stage = .sized(remaining: count)
            }
        case .chunked where hasBody:
            chunks = HTTPChunkReader()
            stage = .chunked
        case .none, .sized, .chunked:
            stage = .sized(remaining: 0)
        }
    }

    private mutating func continueBody(_ input: inout ByteQueue) throws(HTTPParseFailure) -> HTTPResponseProgress {
        switch stage {
        case .sized(let remaining):
            let count = min(remaining, input.count)
            if count > 0 { input.move(count, to: &body) }
            guard count == remaining else {
                stage = .sized(remaining: remaining - count)
                return .needMore
            }
            return finish()
        case .chunked:
            return try chunks.read(&input, into: &body, limits: limits) ? finish() : .needMore
        case .untilClose:
            guard input.count <= limits.bodyBytesMax - body.count else { throw .bodyTooLarge }
            input.move(input.count, to: &body)
            return .needMore
        case .head, .finished:
            return .needMore
        }
    }

    private mutating func finish() -> HTTPResponseProgress {
        guard var response = pending.take() else { return .needMore }
        swap(&response.body, &body)
        stage = response.keepAlive ? .head : .finished
        return .response(response)
    }

    private mutating func fail(_ failure: HTTPParseFailure) -> HTTPResponseProgress {
        stage = .finished
        pending = nil
        body = []
        return .failed(failure)
    }
}
