import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordText

// Parses the content, precondition and idempotency headers of writes.

extension HTTPRequest {
    /// Rejects a partial or compressed body, which would otherwise be taken for the value (RFC 9110 §14.5, §8.4).
    func checkContentHeaders() throws(Problem) {
        guard headers.mayContain("content-range") || headers.mayContain("content-encoding") else { return }
        for field in headers.fields {
            if headers.head.matches("content-range", in: field.name) {
                throw Problem(.invalidRequest, "a write cannot be partial; send the whole body without Content-Range")
            }
            guard headers.head.matches("content-encoding", in: field.name), !body.isEmpty else { continue }
            let codings = headers.head[field.value].split { $0 == UInt8(ascii: ",") || $0 == 0x20 || $0 == 0x09 }
            guard codings.allSatisfy({ headers.head.matchesIgnoringCase("identity", in: $0.indices) }) else {
                throw Problem(
                    .invalidRequest, "bodies are not decoded; send the bytes to store without Content-Encoding",
                    status: 415)
            }
        }
    }
}

extension WriteCondition {
    /// Parses the `If-Match` and `If-None-Match` headers of a write.
    init(_ headers: HTTPHeaders) throws(Problem) {
        let match = try EntityTags(headers, "if-match", weakly: false)
        let noneMatch = try EntityTags(headers, "if-none-match", weakly: true)
        switch (match, noneMatch) {
        case (nil, nil): self = .none
        case (.any, nil): self = .exists
        case (.tags(let tags), nil):
            if tags.isEmpty, case .tags(let weak) = try EntityTags(headers, "if-match", weakly: true),
                let tag = weak.first
            {
                throw Problem(
                    .revisionMismatch,
                    "a weak tag never matches a write; a proxy that compresses adds the W/, so send "
                        + "If-Match: \"\(tag.revision.rawValue)\"")
            }
            var revisions: [Revision] = []
            for tag in tags { revisions.appendToFew(tag.revision) }
            self = .modifiedAt(revisions)
        case (nil, .any): self = .absent
        case (nil, .tags):
            throw Problem(
                .invalidRequest, "a write takes If-None-Match: * (create only); use If-Match for a revision")
        case (.some, .some):
            throw Problem(.invalidRequest, "If-Match and If-None-Match exclude each other on a write; send one")
        }
    }
}

extension IdempotencyToken {
    /// Parses the `Idempotency-Key` or `Concord-Client` header.
    init(_ headers: HTTPHeaders) throws(Problem) {
        let key = headers.mayContain("idempotency-key") ? headers.range(ofFirst: "idempotency-key") : nil
        let client = headers.first("concord-client")
        switch (key, client) {
        case (nil, nil): self = .none
        case (let key?, nil): self = .key(try IdempotencyToken.key(key, headers))
        case (nil, let client?): self = .client(try ClientRequestID(client, headers))
        case (.some, .some):
            throw Problem(.invalidRequest, "Idempotency-Key and Concord-Client exclude each other; send one")
        }
    }

    private static func key(_ value: Range<Int>, _ headers: HTTPHeaders) throws(Problem) -> [UInt8] {
        guard headers.count("idempotency-key") == 1 else {
            throw Problem(.invalidRequest, "Idempotency-Key is repeated; send it once")
        }
        guard (1...ModelLimits.idempotencyKeyBytesMax).contains(value.count),
            headers.head.skip(value, while: { $0 > 0x20 && $0 < 0x7F }) == value.upperBound
        else {
            throw Problem(
                .invalidRequest,
                "Idempotency-Key must be 1 to \(ModelLimits.idempotencyKeyBytesMax) visible ASCII characters")
        }
        return [UInt8](copying: headers.head, in: value)
    }
}

extension ClientRequestID {
    /// Parses `<32 hexadecimal digits>; seq=n; done=m`.
    fileprivate init(_ value: ArraySlice<UInt8>, _ headers: HTTPHeaders) throws(Problem) {
        guard headers.count("concord-client") == 1, let call = ClientRequestID(value) else {
            throw Problem(
                .invalidRequest,
                "Concord-Client must be sent once, as 32 hexadecimal digits; seq=n; done=m with done below seq")
        }
        self = call
    }

    private init?(_ value: ArraySlice<UInt8>) {
        guard let client = HexadecimalText.number128(value.prefix(32)) else { return nil }
        var rest = value.dropFirst(32)
        guard let sequence = ClientRequestID.member("seq=", &rest), let done = ClientRequestID.member("done=", &rest),
            rest.isEmpty, sequence > done
        else { return nil }
        self.init(client: client, sequence: sequence, done: done)
    }

    /// Consumes `; name=number`. Spaces around the semicolon are optional.
    private static func member(_ name: StaticString, _ rest: inout ArraySlice<UInt8>) -> UInt64? {
        rest = rest.drop { $0 == 0x20 }
        guard rest.first == UInt8(ascii: ";") else { return nil }
        rest = rest.dropFirst().drop { $0 == 0x20 }
        guard rest.starts(with: name) else { return nil }
        rest = rest.dropFirst(name.utf8CodeUnitCount)
        let digits = rest.prefix { $0.isASCIIDigit }
        rest = rest[digits.endIndex...]
        guard let number = DecimalDigits.number(digits), number < DecimalDigits.limit else { return nil }
        return number
    }
}
