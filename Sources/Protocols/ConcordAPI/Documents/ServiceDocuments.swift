/// The body of `PUT /v1/services/{name}/{instance}`.
package struct RegistrationRequest: RequestDocument, Equatable, Sendable {
    /// 16 hexadecimal digits.
    package var lease: String
    package var address: String
    package var port: UInt16
    package var tags: [String]?
    package var zone: String?
    /// Defaults to 1.
    package var weight: UInt64?
    package var metadata: [String: String]?

    package static var members: [String] { ["lease", "address", "port", "tags", "zone", "weight", "metadata"] }

    package init(
        lease: String, address: String, port: UInt16, tags: [String]? = nil, zone: String? = nil,
        weight: UInt64? = nil, metadata: [String: String]? = nil
    ) {
        self.lease = lease
        self.address = address
        self.port = port
        self.tags = tags
        self.zone = zone
        self.weight = weight
        self.metadata = metadata
    }
}

/// The body of `PUT /v1/services/{name}/{instance}/drain`.
package struct DrainRequest: RequestDocument, Equatable, Sendable {
    package var draining: Bool

    package static var members: [String] { ["draining"] }

    package init(draining: Bool) {
        self.draining = draining
    }
}

/// A registered service instance, as it appears in lists and in the response to a registration.
package struct InstanceDocument: Codable, Equatable, Sendable {
    package var id: String
    package var address: String
    package var port: UInt16
    package var tags: [String]
    package var zone: String?
    package var weight: UInt64
    package var metadata: [String: String]
    /// A draining instance is listed only with `?draining`.
    package var draining: Bool
    /// 16 hexadecimal digits.
    package var lease: String
    package var revision: UInt64

    package init(
        id: String, address: String, port: UInt16, tags: [String] = [], zone: String? = nil, weight: UInt64 = 1,
        metadata: [String: String] = [:], draining: Bool = false, lease: String, revision: UInt64
    ) {
        self.id = id
        self.address = address
        self.port = port
        self.tags = tags
        self.zone = zone
        self.weight = weight
        self.metadata = metadata
        self.draining = draining
        self.lease = lease
        self.revision = revision
    }

    package func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(id, forKey: .id)
        try members.encode(address, forKey: .address)
        try members.encode(port, forKey: .port)
        try members.encode(tags, forKey: .tags)
        try members.encode(zone, forKey: .zone)
        try members.encode(weight, forKey: .weight)
        try members.encode(metadata, forKey: .metadata)
        try members.encode(draining, forKey: .draining)
        try members.encode(lease, forKey: .lease)
        try members.encode(revision, forKey: .revision)
    }

    private enum CodingKeys: String, CodingKey {
        case id, address, port, tags, zone, weight, metadata, draining, lease, revision
    }
}

/// The response to `GET /v1/services/{name}`, and a line of `?watch`.
package struct ServiceDocument: Codable, Equatable, Sendable {
    package var service: String
    package var revision: UInt64
    /// Sorted by id.
    package var instances: [InstanceDocument]

    package init(service: String, revision: UInt64, instances: [InstanceDocument]) {
        self.service = service
        self.revision = revision
        self.instances = instances
    }
}

/// The response to `GET /v1/services`.
package struct ServiceListDocument: Codable, Equatable, Sendable {
    package struct Entry: Codable, Equatable, Sendable {
        package var name: String
        /// The number of instances that are not draining.
        package var instances: UInt64

        package init(name: String, instances: UInt64) {
            self.name = name
            self.instances = instances
        }
    }

    package var revision: UInt64
    package var services: [Entry]

    package init(revision: UInt64, services: [Entry]) {
        self.revision = revision
        self.services = services
    }
}

/// Formats an instance's network address.
package enum AuthorityText {
    /// Returns `HOST:PORT`, with brackets around an IPv6 address.
    package static func text(address: String, port: UInt16) -> String {
        address.utf8.contains(UInt8(ascii: ":")) ? "[\(address)]:\(port)" : "\(address):\(port)"
    }
}
