import ConcordText

#if os(Linux)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The body of `POST /v1/locks/{path}`.
package struct LockRequest: RequestDocument, Equatable, Sendable {
    /// 16 hexadecimal digits.
    package var lease: String
    /// How long to wait for the lock; 0 fails immediately if it is held.
    package var waitMilliseconds: UInt64
    /// The value that the holder publishes, such as an election candidate's address.
    package var value: [UInt8]?

    package static var members: [String] { ["lease", "wait", "value", "value_base64"] }

    package init(lease: String, waitMilliseconds: UInt64 = 0, value: [UInt8]? = nil) {
        self.lease = lease
        self.waitMilliseconds = waitMilliseconds
        self.value = value
    }

    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        lease = try members.decode(String.self, forKey: .lease)
        waitMilliseconds = members.contains(.wait) ? try members.decodeDuration(forKey: .wait) : 0
        value = try members.decodeValue(text: .value, base64: .valueBase64)
    }

    /// Reads a request body. Foundation's decoder takes a third of a lock's time, so it gets only the rare ones: those
    /// with Base64 or a null, and those whose mistake it must name.
    package init(body: [UInt8]) throws(Problem) {
        if let request = try? LockRequest(strings: body) {
            self = request
        } else {
            self = try JSONDocument.decodeRequest(LockRequest.self, from: body)
        }
    }

    private init?(strings body: [UInt8]) throws(Problem) {
        var cursor = try JSONCursor(body)
        var texts: (lease: [UInt8]?, wait: [UInt8]?, value: [UInt8]?) = (nil, nil, nil)
        try cursor.object(TextMember.self) { member, cursor throws(Problem) in
            switch member {
            case .lease: texts.lease = try cursor.string()
            case .wait: texts.wait = try cursor.string()
            case .value: texts.value = try cursor.string()
            }
        }
        try cursor.finish()
        guard let lease = texts.lease, let wait = texts.wait.map({ DurationText.milliseconds($0[...]) }) ?? .some(0)
        else { return nil }
        self.init(lease: String(decoding: lease, as: UTF8.self), waitMilliseconds: wait, value: texts.value)
    }

    private enum TextMember: String, CaseIterable { case lease, wait, value }

    package func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(lease, forKey: .lease)
        if waitMilliseconds > 0 {
            try members.encode(DurationText.text(milliseconds: waitMilliseconds), forKey: .wait)
        }
        if let value { try members.encodeValue(value, text: .value, base64: .valueBase64) }
    }

    private enum CodingKeys: String, CodingKey {
        case lease, wait, value
        case valueBase64 = "value_base64"
    }
}

/// The response to `POST /v1/locks/{path}` when the lock is granted.
package struct LockGrantDocument: Codable, Equatable, Sendable {
    package var path: String
    /// The revision of the grant.
    package var token: UInt64
    package var lease: String
    package var revision: UInt64
    /// `true` if an earlier request had already acquired the lock; otherwise absent.
    package var repeated: Bool?

    package init(path: String, token: UInt64, lease: String, revision: UInt64, repeated: Bool = false) {
        self.path = path
        self.token = token
        self.lease = lease
        self.revision = revision
        self.repeated = repeated ? true : nil
    }
}

/// The holder of a lock.
package struct LockHolderDocument: Equatable, Sendable {
    package var lease: String
    package var token: UInt64
    package var value: [UInt8]?
    /// When the lock was granted, in milliseconds since 1970.
    package var sinceMilliseconds: UInt64?
    package var process: ProcessDocument?
    /// `true` if the lease cannot be renewed any more; otherwise absent.
    package var ending: Bool?

    package init(lease: String, token: UInt64, value: [UInt8]? = nil) {
        self.lease = lease
        self.token = token
        self.value = value
    }
}

extension LockHolderDocument: Codable {
    private enum CodingKeys: String, CodingKey {
        case lease, token, value, process, ending
        case sinceMilliseconds = "since_ms"
        case valueBase64 = "value_base64"
    }

    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        lease = try members.decode(String.self, forKey: .lease)
        token = try members.decode(UInt64.self, forKey: .token)
        value = try members.decodeValue(text: .value, base64: .valueBase64)
        sinceMilliseconds = try members.decodeIfPresent(UInt64.self, forKey: .sinceMilliseconds)
        process = try members.decodeIfPresent(ProcessDocument.self, forKey: .process)
        ending = try members.decodeIfPresent(Bool.self, forKey: .ending)
    }

    package func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(lease, forKey: .lease)
        try members.encode(token, forKey: .token)
        try members.encodeValue(value, text: .value, base64: .valueBase64)
        try members.encodeIfPresent(sinceMilliseconds, forKey: .sinceMilliseconds)
        try members.encodeIfPresent(process, forKey: .process)
        try members.encodeIfPresent(ending, forKey: .ending)
    }
}

/// The error document for `lock_held` and `lock_timeout`: a `Problem` plus the holder and the queue position.
package struct LockProblemDocument: Codable, Equatable, Sendable {
    package var problem: Problem
    /// Absent if the lock has changed hands in the meantime.
    package var holder: LockHolderDocument?
    /// The position in the queue; 1 is next in line.
    package var place: UInt64?

    package init(problem: Problem, holder: LockHolderDocument?, place: UInt64?) {
        self.problem = problem
        self.holder = holder
        self.place = place
    }

    private enum CodingKeys: String, CodingKey {
        case holder, place
    }

    package init(from decoder: any Decoder) throws {
        problem = try Problem(from: decoder)
        let members = try decoder.container(keyedBy: CodingKeys.self)
        holder = try members.decodeIfPresent(LockHolderDocument.self, forKey: .holder)
        place = try members.decodeIfPresent(UInt64.self, forKey: .place)
    }

    package func encode(to encoder: any Encoder) throws {
        try problem.encode(to: encoder)
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encodeIfPresent(holder, forKey: .holder)
        try members.encodeIfPresent(place, forKey: .place)
    }
}

/// The response to `GET /v1/locks/{path}`, even for a free lock, and one line of its `?watch` stream.
package struct LockDocument: Codable, Equatable, Sendable {
    package var path: String
    package var revision: UInt64
    /// `null` while the lock is free.
    package var holder: LockHolderDocument?
    /// The waiting leases in queue order, truncated if the queue is long.
    package var queue: [String]
    /// The total number of waiters.
    package var waiting: UInt64

    package init(path: String, revision: UInt64, holder: LockHolderDocument?, queue: [String], waiting: UInt64) {
        self.path = path
        self.revision = revision
        self.holder = holder
        self.queue = queue
        self.waiting = waiting
    }

    package func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(path, forKey: .path)
        try members.encode(revision, forKey: .revision)
        try members.encode(holder, forKey: .holder)
        try members.encode(queue, forKey: .queue)
        try members.encode(waiting, forKey: .waiting)
    }

    private enum CodingKeys: String, CodingKey {
        case path, revision, holder, queue, waiting
    }
}

/// A page of `GET /v1/locks`.
package struct LockListDocument: Codable, Equatable, Sendable {
    package var revision: UInt64
    package var locks: [LockDocument]
    /// The cursor of the next page; absent on the last.
    package var next: String?

    package init(revision: UInt64, locks: [LockDocument], next: String? = nil) {
        self.revision = revision
        self.locks = locks
        self.next = next
    }
}

/// The response to `DELETE /v1/locks/{path}`.
package struct LockReleaseDocument: Codable, Equatable, Sendable {
    package var path: String
    package var revision: UInt64

    package init(path: String, revision: UInt64) {
        self.path = path
        self.revision = revision
    }
}

/// The body of `PUT /v1/guards/{path}`.
package struct GuardRequest: RequestDocument, Equatable, Sendable {
    /// The path of the lock whose fencing token writes must carry.
    package var lock: String

    package static var members: [String] { ["lock"] }

    package init(lock: String) {
        self.lock = lock
    }
}

/// The response to requests on `/v1/guards/{path}`.
package struct GuardDocument: Codable, Equatable, Sendable {
    package var path: String
    package var lock: String
    package var revision: UInt64

    package init(path: String, lock: String, revision: UInt64) {
        self.path = path
        self.lock = lock
        self.revision = revision
    }
}

/// The response to `GET /v1/guards`.
package struct GuardListDocument: Codable, Equatable, Sendable {
    package struct Entry: Codable, Equatable, Sendable {
        package var path: String
        package var lock: String

        package init(path: String, lock: String) {
            self.path = path
            self.lock = lock
        }
    }

    package var revision: UInt64
    package var guards: [Entry]
    /// The cursor of the next page; absent on the last.
    package var next: String?

    package init(revision: UInt64, guards: [Entry], next: String?) {
        self.revision = revision
        self.guards = guards
        self.next = next
    }
}

// MARK: Fencing

/// One token in the `Concord-Fencing-Token` header, such as `500; lock="/x"`. Commas separate multiple tokens.
///
/// The path is percent-encoded as in a URL, so it contains no quotation marks or bytes that are illegal in a header.
package struct FencingTokenText: Hashable, Sendable {
    package static let headerName = "Concord-Fencing-Token"
    /// The maximum number of tokens per request. A write carries one for each enclosing lock.
    package static let tokensMax = 64

    package var token: UInt64
    package var lock: NodePath

    package init(token: UInt64, lock: NodePath) {
        self.token = token
        self.lock = lock
    }

    /// The value of the header for `tokens`.
    package static func header(_ tokens: [FencingTokenText]) -> String {
        tokens.map { "\($0.token); lock=\"\(String(decoding: $0.lock.percentEncoded, as: UTF8.self))\"" }
            .joined(separator: ", ")
    }

    /// Parses the header's value, or throws a `Problem` that explains why it is invalid.
    package static func parse(_ header: ArraySlice<UInt8>) throws(Problem) -> [FencingTokenText] {
        var tokens: [FencingTokenText] = []
        var rest = header
        while true {
            guard tokens.count < tokensMax else {
                throw Problem(.invalidRequest, "\(headerName) has more than \(tokensMax) tokens")
            }
            tokens.append(try parseOne(&rest))
            rest = rest.drop { isSpace($0) }
            guard let separator = rest.popFirst() else { return tokens }
            guard separator == UInt8(ascii: ",") else { throw malformed }
        }
    }

    /// Takes one token from the front of `rest`.
    private static func parseOne(_ rest: inout ArraySlice<UInt8>) throws(Problem) -> FencingTokenText {
        rest = rest.drop { isSpace($0) }
        let digits = rest.prefix { $0 >= UInt8(ascii: "0") && $0 <= UInt8(ascii: "9") }
        guard let token = DecimalDigits.number(digits), token < DecimalDigits.limit else { throw malformed }
        rest = rest[digits.endIndex...].drop { isSpace($0) }
        guard rest.popFirst() == UInt8(ascii: ";") else { throw malformed }
        rest = rest.drop { isSpace($0) }
        let name = [UInt8]("lock=\"".utf8)
        guard rest.starts(with: name) else { throw malformed }
        rest = rest.dropFirst(name.count)
        let path = rest.prefix { $0 != UInt8(ascii: "\"") }
        rest = rest[path.endIndex...]
        guard rest.popFirst() != nil else { throw malformed }
        do throws(PathError) {
            return FencingTokenText(token: token, lock: try NodePath(percentEncoded: path))
        } catch {
            throw Problem(.invalidPath, "the lock in \(headerName): \(error.detail)")
        }
    }

    private static func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }

    private static var malformed: Problem {
        Problem(.invalidRequest, "\(headerName) must be a comma-separated list like 500; lock=\"/x\"")
    }
}

// MARK: Values

extension KeyedDecodingContainer {
    /// Decodes `"value":"text"` or `"value_base64":"…"`. Returns `nil` if both are absent or `value` is null.
    func decodeValue(text: Key, base64: Key) throws -> [UInt8]? {
        guard contains(base64) else { return try decodeIfPresent(String.self, forKey: text).map { [UInt8]($0.utf8) } }
        guard !contains(text) else {
            throw DecodingError.dataCorruptedError(
                forKey: base64, in: self, debugDescription: "value and value_base64 are mutually exclusive")
        }
        return [UInt8](try decode(Data.self, forKey: base64))
    }
}

extension KeyedEncodingContainer {
    /// Writes `"value"` if the value is UTF-8 or `nil`, and `"value_base64"` otherwise.
    mutating func encodeValue(_ value: [UInt8]?, text: Key, base64: Key) throws {
        guard let value else { return try encodeNil(forKey: text) }
        if let string = String(validating: value, as: UTF8.self) {
            try encode(string, forKey: text)
        } else {
            try encode(Data(value), forKey: base64)
        }
    }
}
