import ConcordBytes

/// The recognized HTTP methods. Names are case-sensitive (RFC 9110 §9.1).
@usableFromInline package enum HTTPMethod: UInt8, Sendable, CaseIterable {
    case get
    case head
    case put
    case post
    case patch
    case delete
    case options
    /// Any other syntactically valid method.
    case other

    package var name: StaticString {
        switch self {
        case .get: "GET"
        case .head: "HEAD"
        case .put: "PUT"
        case .post: "POST"
        case .patch: "PATCH"
        case .delete: "DELETE"
        case .options: "OPTIONS"
        case .other: "(other)"
        }
    }

    init(_ head: [UInt8], in range: Range<Int>) {
        let candidate: HTTPMethod =
            switch (head[range.lowerBound], range.count) {
            case (UInt8(ascii: "G"), _): .get
            case (UInt8(ascii: "H"), _): .head
            case (UInt8(ascii: "P"), 3): .put
            case (UInt8(ascii: "P"), 4): .post
            case (UInt8(ascii: "P"), _): .patch
            case (UInt8(ascii: "D"), _): .delete
            default: .options
            }
        self = head.matches(candidate.name, in: range) ? candidate : .other
    }
}

/// A syntactically valid request. Semantic validation is up to the caller.
@usableFromInline package struct HTTPRequest: Sendable {
    @usableFromInline package let method: HTTPMethod
    @usableFromInline package let headers: HTTPHeaders
    /// The range of the path in the head. It is empty for an absolute-form target without a path.
    @usableFromInline package var pathRange: Range<Int>
    @usableFromInline let queryRange: Range<Int>?
    @usableFromInline package var body: [UInt8]
    /// Whether another request may follow on this connection.
    @usableFromInline package var keepAlive: Bool

    /// The raw, undecoded path. It is `*` for `OPTIONS *`, and empty for an absolute-form target without a path.
    @inlinable package var path: ArraySlice<UInt8> { headers.head[pathRange] }

    /// The raw, undecoded query after the first `?`, or an empty slice if there is none.
    @inlinable package var query: ArraySlice<UInt8> {
        guard let queryRange else { return [] }
        return headers.head[queryRange]
    }

    @inlinable package var hasQuery: Bool { queryRange != nil }

    /// Returns the request without the first bytes of its path.
    @inlinable package func droppingPathPrefix(_ count: Int) -> HTTPRequest {
        var request = self
        request.pathRange = pathRange.dropFirst(count)
        return request
    }

    /// The size of the head and the body.
    @inlinable package var bytesCount: Int { headers.head.count + body.count }

    /// Whether the request uses HTTP/1.0, which does not support chunked encoding.
    package var isHTTP10: Bool {
        guard let end = headers.head.firstIndex(of: 0x0D) else { return false }
        return headers.head[..<end].suffix(8).elementsEqual("HTTP/1.0".utf8)
    }
}
