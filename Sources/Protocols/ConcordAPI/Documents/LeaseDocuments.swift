/// The body of `POST /v1/leases`.
package struct LeaseRequest: RequestDocument, Equatable, Sendable {
    package var ttlMilliseconds: UInt64

    package static var members: [String] { ["ttl"] }

    package init(ttlMilliseconds: UInt64) {
        self.ttlMilliseconds = ttlMilliseconds
    }

    package init(from decoder: any Decoder) throws {
        ttlMilliseconds = try decoder.container(keyedBy: CodingKeys.self).decodeDuration(forKey: .ttl)
    }

    /// Reads a request body. As for a `LockRequest`, Foundation's decoder gets only those whose mistake it must name.
    package init(body: [UInt8]) throws(Problem) {
        if let milliseconds = try? LeaseRequest.ttl(in: body) {
            self.init(ttlMilliseconds: milliseconds)
        } else {
            self = try JSONDocument.decodeRequest(LeaseRequest.self, from: body)
        }
    }

    private static func ttl(in body: [UInt8]) throws(Problem) -> UInt64? {
        var cursor = try JSONCursor(body)
        var text: [UInt8] = []
        try cursor.object(Member.self) { _, cursor throws(Problem) in text = try cursor.string() }
        try cursor.finish()
        return DurationText.milliseconds(text[...])
    }

    private enum Member: String, CaseIterable { case ttl }

    package func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(DurationText.text(milliseconds: ttlMilliseconds), forKey: .ttl)
    }

    private enum CodingKeys: String, CodingKey {
        case ttl
    }
}

/// The response to a lease grant or a single-lease keep-alive.
package struct LeaseDocument: Codable, Equatable, Sendable {
    /// 16 hexadecimal digits.
    package var lease: String
    /// The full TTL. The client counts it from the time it first sent the request.
    package var ttlMilliseconds: UInt64
    /// For a grant, its revision. For a keep-alive, the revision of the last change to anything the lease owns.
    package var revision: UInt64

    package init(lease: String, ttlMilliseconds: UInt64, revision: UInt64) {
        self.lease = lease
        self.ttlMilliseconds = ttlMilliseconds
        self.revision = revision
    }

    private enum CodingKeys: String, CodingKey {
        case lease, revision
        case ttlMilliseconds = "ttl_ms"
    }
}

/// The body of `POST /v1/leases/keepalive`.
package struct KeepAliveRequest: RequestDocument, Equatable, Sendable {
    /// 16 hexadecimal digits each.
    package var leases: [String]

    package static var members: [String] { ["leases"] }
    /// The maximum number of leases per request.
    package static let leasesMax = 10_000

    package init(leases: [String]) {
        self.leases = leases
    }
}

/// The response to `POST /v1/leases/keepalive`: one result for each lease, in the order of the request.
package struct KeepAliveDocument: Codable, Equatable, Sendable {
    package enum Result: Equatable, Sendable {
        case renewed(LeaseDocument)
        /// `code` is `lease_expired` or `lease_not_found`.
        case failed(lease: String, code: String)
    }

    package var leases: [Result]

    package init(leases: [Result]) {
        self.leases = leases
    }
}

extension KeepAliveDocument.Result: Codable {
    private enum CodingKeys: String, CodingKey {
        case lease, code
    }

    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        if let code = try members.decodeIfPresent(String.self, forKey: .code) {
            self = .failed(lease: try members.decode(String.self, forKey: .lease), code: code)
        } else {
            self = .renewed(try LeaseDocument(from: decoder))
        }
    }

    package func encode(to encoder: any Encoder) throws {
        switch self {
        case .renewed(let lease):
            try lease.encode(to: encoder)
        case .failed(let lease, let code):
            var members = encoder.container(keyedBy: CodingKeys.self)
            try members.encode(lease, forKey: .lease)
            try members.encode(code, forKey: .code)
        }
    }
}

/// The response to `GET /v1/leases/{id}`.
package struct LeaseStatusDocument: Codable, Equatable, Sendable {
    package struct Instance: Codable, Equatable, Sendable {
        package var service: String
        package var id: String

        package init(service: String, id: String) {
            self.service = service
            self.id = id
        }
    }

    package var lease: String
    package var ttlMilliseconds: UInt64
    package var remainingMilliseconds: UInt64
    package var revision: UInt64
    /// The paths of the lease's ephemeral nodes.
    package var nodes: [String]
    /// The paths of the locks that the lease holds or is waiting for.
    package var locks: [String]
    /// The lease's service instances; absent if it has none.
    package var instances: [Instance]?
    package var process: ProcessDocument?
    /// `true` if the lease cannot be renewed any more; otherwise absent.
    package var ending: Bool?
    /// `true` if the lease has only a lock or a permit, and the other kind was claimed at that path before; otherwise absent.
    package var second: Bool?

    /// How the name of a semaphore's permit begins.
    package static let permitPrefix = "permit-"

    package init(
        lease: String, ttlMilliseconds: UInt64, remainingMilliseconds: UInt64, revision: UInt64, nodes: [String],
        locks: [String]
    ) {
        self.lease = lease
        self.ttlMilliseconds = ttlMilliseconds
        self.remainingMilliseconds = remainingMilliseconds
        self.revision = revision
        self.nodes = nodes
        self.locks = locks
    }

    private enum CodingKeys: String, CodingKey {
        case lease, revision, nodes, locks, instances, process, ending, second
        case ttlMilliseconds = "ttl_ms"
        case remainingMilliseconds = "remaining_ms"
    }
}

/// A page of `GET /v1/leases`.
package struct LeaseListDocument: Codable, Equatable, Sendable {
    package struct Entry: Codable, Equatable, Sendable {
        package var lease: String
        package var ttlMilliseconds: UInt64
        package var process: ProcessDocument?
        package var ending: Bool?

        package init(lease: String, ttlMilliseconds: UInt64, process: ProcessDocument? = nil, ending: Bool? = nil) {
            self.process = process
            self.ending = ending
            self.lease = lease
            self.ttlMilliseconds = ttlMilliseconds
        }

        private enum CodingKeys: String, CodingKey {
            case lease, process, ending
            case ttlMilliseconds = "ttl_ms"
        }
    }

    package var revision: UInt64
    package var leases: [Entry]
    /// The cursor of the next page; absent on the last.
    package var next: String?

    package init(revision: UInt64, leases: [Entry], next: String? = nil) {
        self.revision = revision
        self.leases = leases
        self.next = next
    }
}

/// The response to `DELETE /v1/leases/{id}`, and to an eviction.
package struct LeaseEndDocument: Codable, Equatable, Sendable {
    package var lease: String
    package var revision: UInt64

    package init(lease: String, revision: UInt64) {
        self.lease = lease
        self.revision = revision
    }
}

extension KeyedDecodingContainer {
    /// Decodes a duration such as `"10s"` into milliseconds.
    func decodeDuration(forKey key: Key) throws -> UInt64 {
        let text = try decode(String.self, forKey: key)
        guard let milliseconds = DurationText.milliseconds([UInt8](text.utf8)[...]) else {
            throw DecodingError.dataCorruptedError(
                forKey: key, in: self, debugDescription: "a duration is a whole number with ms, s, m or h")
        }
        return milliseconds
    }
}
