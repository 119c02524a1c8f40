import ConcordBytes

/// How a request's body is delimited, and whether the connection stays open (RFC 9112 §6, §9.3).
struct HTTPFraming: Sendable {
    enum Body: Equatable {
        case none
        case sized(Int)
        case chunked
    }

    var body: Body
    var keepAlive: Bool
    var expectsContinue: Bool

    @inline(__always) init(request headers: HTTPHeaders, line: HTTPRequestLine, limits: HTTPLimits)
        throws(HTTPParseFailure)
    {
        let lines = HTTPFramingHeaders(headers)
        try lines.checkHost(headers, line: line)
        body = try lines.body(headers, isHTTP10: line.isHTTP10)
        keepAlive = !line.isHTTP10 && !lines.hasConnectionClose
        expectsContinue = lines.hasExpectation && !line.isHTTP10
        if expectsContinue, !HTTPFraming.expectsOnlyContinue(headers) { throw .expectation }
        if case .sized(let count) = body, count > limits.bodyBytesMax { throw .bodyTooLarge }
    }

    @inline(never) private static func expectsOnlyContinue(_ headers: HTTPHeaders) -> Bool {
        headers.all("expect").allSatisfy { headers.head.matchesIgnoringCase("100-continue", in: $0.indices) }
    }
}

/// The headers that affect framing, collected in one pass.
struct HTTPFramingHeaders {
    private var host: Int?
    private var hosts = 0
    private var contentLength: Int?
    private var contentLengths = 0
    private var transferEncoding: Int?
    private var transferEncodings = 0
    /// Whether a `Connection` header includes `close`.
    private(set) var hasConnectionClose = false
    private(set) var hasExpectation = false

    init(_ headers: __shared HTTPHeaders) {
        let head = headers.head
        for (index, field) in headers.fields.enumerated() {
            switch field.name.count {
            case 4 where head.hasInlined("host", at: field.name.lowerBound):
                host = index
                hosts += 1
            case 6 where head.matches("expect", in: field.name):
                hasExpectation = true
            case 10 where head.matches("connection", in: field.name):
                hasConnectionClose = hasConnectionClose || HTTPFramingHeaders.hasClose(head, in: field.value)
            case 14 where head.hasInlined("content-length", at: field.name.lowerBound):
                contentLength = index
                contentLengths += 1
            case 17 where head.matches("transfer-encoding", in: field.name):
                transferEncoding = index
                transferEncodings += 1
            default:
                continue
            }
        }
    }

    /// Determines the body length (RFC 9112 §6.3). Wherever the RFC permits rejecting a message, it is rejected.
    @inline(__always) func body(_ headers: HTTPHeaders, isHTTP10: Bool) throws(HTTPParseFailure) -> HTTPFraming.Body {
        if let transferEncoding {
            guard !isHTTP10 else { throw .transferEncodingInOldVersion }
            guard contentLengths == 0 else { throw .contentLengthWithTransferEncoding }
            let value = headers.fields[transferEncoding].value
            guard transferEncodings == 1, headers.head.matchesIgnoringCase("chunked", in: value) else {
                throw .transferEncoding
            }
            return .chunked
        }
        guard let contentLength else { return .none }
        guard contentLengths == 1 else { throw .contentLengthRepeated }
        let value = headers.fields[contentLength].value
        guard !value.isEmpty else { throw .contentLength }
        var count = 0
        for index in value {
            let byte = headers.head[index]
            guard byte.isASCIIDigit else { throw .contentLength }
            // Saturate instead of overflowing. The result still exceeds every limit.
            count = count > Int.max / 16 ? count : count * 10 + Int(byte - 0x30)
        }
        return count == 0 ? .none : .sized(count)
    }

    /// Requires exactly one valid `Host`, which must match the authority of an absolute-form target (RFC 9112 §3.2).
    @inline(__always) func checkHost(_ headers: HTTPHeaders, line: HTTPRequestLine) throws(HTTPParseFailure) {
        guard let host else {
            guard line.isHTTP10, line.authority == nil else { throw .hostMissing }
            return
        }
        guard hosts == 1 else { throw .hostRepeated }
        let value = headers.fields[host].value
        guard !value.isEmpty,
            headers.head.skip(headers.head.firstUnusualOrSlash(in: value)..<value.upperBound, while: \.isAuthorityByte)
                == value.upperBound
        else {
            throw .hostMalformed
        }
        if let authority = line.authority { try checkAuthority(authority, equals: value, in: headers) }
    }

    @inline(never) private func checkAuthority(
        _ authority: Range<Int>, equals value: Range<Int>, in headers: HTTPHeaders
    ) throws(HTTPParseFailure) {
        let sent = headers.head[authority].lazy.map(\.asciiLowercased)
        guard sent.elementsEqual(headers.head[value].lazy.map(\.asciiLowercased)) else {
            throw .authorityDiffersFromHost
        }
    }

    private static func hasClose(_ head: [UInt8], in value: Range<Int>) -> Bool {
        var start = value.lowerBound
        while start < value.upperBound {
            var end = start
            while end < value.upperBound && head[end] != UInt8(ascii: ",") { end += 1 }
            var option = start..<end
            while let first = option.first, head[first].isSpaceOrTab { option.removeFirst() }
            while let last = option.last, head[last].isSpaceOrTab { option.removeLast() }
            if head.matchesIgnoringCase("close", in: option) { return true }
            start = end + 1
        }
        return false
    }
}
