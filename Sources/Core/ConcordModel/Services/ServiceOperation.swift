/// An operation on a service instance.
package enum ServiceOperation: Equatable, Sendable {
    /// Registers an instance or replaces its registration. An instance never moves to an older lease.
    case register(ServiceInstanceKey, LeaseID, document: [UInt8])
    /// A draining instance stays registered but is hidden from normal listings.
    case setDraining(ServiceInstanceKey, LeaseID, Bool)
    case deregister(ServiceInstanceKey, LeaseID)

    package var instance: ServiceInstanceKey {
        switch self {
        case .register(let instance, _, _), .setDraining(let instance, _, _), .deregister(let instance, _): instance
        }
    }
}

/// Identifies a service instance. Instances are stored as nodes, so they have a history and are deleted with their
/// lease. Their keys do not start with a slash, which keeps them out of reach of the tree API.
package struct ServiceInstanceKey: Hashable, Sendable {
    package var service: [UInt8]
    package var id: [UInt8]

    /// `service` and `id` must be non-empty and must not contain a slash.
    package init(service: [UInt8], id: [UInt8]) {
        self.service = service
        self.id = id
    }

    package var key: Key { Key(ServiceInstanceKey.prefix(of: service) + id) }

    package var isWellFormed: Bool {
        !service.isEmpty && !id.isEmpty && !service.contains(Key.separator) && !id.contains(Key.separator)
    }

    /// The key prefix shared by all instances.
    package static let root = [UInt8]("services/".utf8)

    /// Returns the key prefix shared by the instances of one service.
    package static func prefix(of service: [UInt8]) -> [UInt8] { root + service + [Key.separator] }
}
