/// The body of `PUT /v1/services/{name}/{instance}`.
package struct RegistrationRequest: RequestDocument, Equatable, Sendable {
    /// 16 hexadecimal digits, or `none` for a permanent instance.
    package var lease: String
    package var address: String
    package var port: UInt16
    package var tags: [String]?
    package var zone: String?
    /// Defaults to 1.
    package var weight: UInt64?
    package var metadata: [String: String]?
    package var checks: [CheckRequest]?
    /// A duration such as `24h`.
    package var removeAfter: String?

    /// The `lease` of a permanent instance. Replies use it too, because released clients fail on `null`.
    package static let noLease = "none"

    package static var members: [String] { CodingKeys.allCases.map(\.rawValue) }

    package static var forms: [(member: String, form: String)] {
        [("lease", #"a lease's id, or "none" for a permanent instance"#)]
    }
    package static var elementMembers: (array: String, members: [String])? {
        ("checks", CheckRequest.CodingKeys.allCases.map(\.rawValue))
    }

    package init(
        lease: String, address: String, port: UInt16, tags: [String]? = nil, zone: String? = nil,
        weight: UInt64? = nil, metadata: [String: String]? = nil, checks: [CheckRequest]? = nil,
        removeAfter: String? = nil
    ) {
        self.lease = lease
        self.address = address
        self.port = port
        self.tags = tags
        self.zone = zone
        self.weight = weight
        self.metadata = metadata
        self.checks = checks
        self.removeAfter = removeAfter
    }

    private enum CodingKeys: String, CodingKey, CaseIterable {
        case lease, address, port, tags, zone, weight, metadata, checks
        case removeAfter = "remove_after"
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
    /// 16 hexadecimal digits, or `none` for a permanent instance.
    package var lease: String
    package var revision: UInt64
    /// The worst status of the checks. Both are absent if there are none.
    package var status: String?
    package var checks: [CheckDocument]?
    /// Present if the instance is listed only because its service is in panic.
    package var panic: Bool?
    package var removeAfter: String?
    /// Present if the instance was registered through an agent.
    package var machine: String?
    /// Present only with `?all`.
    package var listed: Bool?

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
        try members.encodeIfPresent(status, forKey: .status)
        try members.encodeIfPresent(checks, forKey: .checks)
        try members.encodeIfPresent(panic, forKey: .panic)
        try members.encodeIfPresent(removeAfter, forKey: .removeAfter)
        try members.encodeIfPresent(machine, forKey: .machine)
        try members.encodeIfPresent(listed, forKey: .listed)
    }

    private enum CodingKeys: String, CodingKey {
        case id, address, port, tags, zone, weight, metadata, draining, lease, revision, status, checks, panic, listed
        case machine
        case removeAfter = "remove_after"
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
        /// The number of instances that are listed.
        package var instances: UInt64
        /// The number of undrained instances with a `failing` or `unreachable` check; absent if there are none.
        package var unhealthy: UInt64?
        /// Present if the service is in panic.
        package var panic: Bool?

        package init(name: String, instances: UInt64, unhealthy: UInt64? = nil, panic: Bool? = nil) {
            self.name = name
            self.instances = instances
            self.unhealthy = unhealthy
            self.panic = panic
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
