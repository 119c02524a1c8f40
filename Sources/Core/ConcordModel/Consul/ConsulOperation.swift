/// A change that a client of Consul's API asks for. See docs/internals/decisions/0051.
package enum ConsulOperation: Equatable, Sendable {
    /// A single write is a transaction of one step.
    case transaction([ConsulStep])
    case createSession(ConsulSession)
    case destroySession(ConsulSessionID)
    case register(ConsulRegistration)
    /// Removes a node with its services, or one part of it. It is no error if that does not exist.
    case deregister(node: [UInt8], ConsulPart?)
    /// Starts the maintenance of a node or of one service on it, or ends it if there is no reason.
    case maintain(node: [UInt8], serviceID: [UInt8]?, reason: [UInt8]?)

    var featureLevel: UInt16 {
        if case .register(let registration) = self, registration.isNodeCheck { return NodeChecks.featureLevel }
        if case .register(let registration) = self,
            registration.checks.contains(where: \.isExtended) || registration.fallback?.isExtended == true
        {
            return HealthLimits.extendedFeatureLevel
        }
        return hasMachine ? MachineLimits.featureLevel : ConsulLimits.featureLevel
    }

    var hasMachine: Bool {
        switch self {
        case .createSession(let session): session.machine != nil
        case .register(let registration): registration.machine != nil
        case .transaction, .destroySession, .deregister, .maintain: false
        }
    }

    var isBulk: Bool {
        switch self {
        case .transaction(let steps): steps.count > 1 || steps.first?.verb == .deleteTree
        case .register(let registration): registration.nodeDocument != nil || registration.isNodeCheck
        case .destroySession, .deregister(_, nil), .maintain(_, nil, _): true
        case .createSession, .deregister, .maintain: false
        }
    }

    var needsDiskSpace: Bool {
        switch self {
        case .transaction(let steps): steps.contains { [.set, .cas, .lock].contains($0.verb) }
        case .createSession, .register: true
        case .destroySession, .deregister, .maintain: false
        }
    }

    /// A prefix or a node counts as several keys, since it may cover those that the same entry creates.
    var extraWork: Int {
        guard case .transaction(let steps) = self else { return isBulk ? 20 : 0 }
        return max(steps.reduce(-1) { $0 + ($1.verb == .getTree ? 20 : 1) }, 0)
    }
}

package struct ConsulSessionID: Hashable, Sendable {
    package var lease: LeaseID
    /// Random bits, so that the id means nothing in another cluster.
    package var secret: UInt64

    package init(lease: LeaseID, secret: UInt64) {
        self.lease = lease
        self.secret = secret
    }
}

package struct ConsulSession: Equatable, Sendable {
    package var secret: UInt64
    /// Twice the session's TTL, or `ConsulLimits.endlessMilliseconds`.
    package var leaseMilliseconds: UInt64
    package var lockDelayMilliseconds: UInt64
    /// Whether the keys that it holds are deleted at its end, instead of released.
    package var deletesKeys: Bool
    /// What is only shown, as JSON.
    package var document: [UInt8]
    /// The machine with whose lease it ends. Only the operation has this, because the state keeps it apart.
    package var machine: [UInt8]?

    package init(
        secret: UInt64, leaseMilliseconds: UInt64, lockDelayMilliseconds: UInt64, deletesKeys: Bool, document: [UInt8]
    ) {
        self.secret = secret
        self.leaseMilliseconds = leaseMilliseconds
        self.lockDelayMilliseconds = lockDelayMilliseconds
        self.deletesKeys = deletesKeys
        self.document = document
    }
}

/// Something that a node has at most once.
package enum ConsulPart: Equatable, Sendable {
    case service(id: [UInt8])
    /// The name of its `CheckDefinition`.
    case check([UInt8])
}

/// Registers any of a node, one service on it, and checks of that service.
package struct ConsulRegistration: Equatable, Sendable {
    package var node: [UInt8]
    /// `nil` leaves the node as it is.
    package var nodeDocument: [UInt8]?
    package var serviceID: [UInt8]?
    /// The instance's name and document; `nil` if only checks are added to it.
    package var instance: Instance?
    package var checks: [CheckDefinition] = []
    /// Whether earlier checks of the service are removed.
    package var replacesChecks = false
    /// Is used while the service has no other check. Its probe has `acceptsRefusal`.
    package var fallback: CheckDefinition?
    package var removeAfterMilliseconds: UInt64?
    /// Set if the registration comes through the agent of `node`.
    package var machine: MachineClaim?

    package struct Instance: Equatable, Sendable {
        package var name: ServiceInstanceKey
        package var document: [UInt8]

        package init(_ name: ServiceInstanceKey, document: [UInt8]) {
            self.name = name
            self.document = document
        }
    }

    package init(node: [UInt8]) { self.node = node }
}

/// How an instance was registered through Consul's API.
package struct ConsulOrigin: Equatable, Sendable {
    package var node: [UInt8]
    package var serviceID: [UInt8]
    /// The reason for the service's own maintenance.
    package var maintenance: [UInt8]?

    package init(node: [UInt8], serviceID: [UInt8], maintenance: [UInt8]? = nil) {
        self.node = node
        self.serviceID = serviceID
        self.maintenance = maintenance
    }
}
