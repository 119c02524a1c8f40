import ConcordBytes

/// A registered instance, with the state's verdict on whether it is listed.
package struct ServiceInstanceView: Equatable, Sendable {
    package var id: [UInt8]
    package var document: [UInt8]
    package var isDraining: Bool
    /// `nil` for a permanent instance.
    package var lease: LeaseID?
    package var revision: Revision
    /// The worst status of its checks; `passing` if it has none.
    package var status = CheckStatus.passing
    /// Whether clients are sent to the instance.
    package var isListed: Bool
    /// Empty unless the instance is permanent or has checks. Most readers never decode it.
    package var encodedHealth: [UInt8] = []

    package init(id: [UInt8], document: [UInt8], isDraining: Bool, lease: LeaseID?, revision: Revision) {
        self.id = id
        self.document = document
        self.isDraining = isDraining
        self.lease = lease
        self.revision = revision
        isListed = !isDraining
    }

    /// Whether the instance is listed only because its service is in panic.
    package var isInPanic: Bool { isListed && !status.isGood }

    /// About the bytes that the view holds, and that its JSON has.
    package var bytesCount: Int { document.count + encodedHealth.count }

    package var health: InstanceHealth? {
        guard !encodedHealth.isEmpty else { return nil }
        var reader = ByteReader(encodedHealth)
        return try? InstanceHealth(decoding: &reader)
    }
}

/// An instance with its service.
package struct RegisteredInstance: Equatable, Sendable {
    package var service: [UInt8]
    package var instance: ServiceInstanceView

    package init(service: [UInt8], instance: ServiceInstanceView) {
        self.service = service
        self.instance = instance
    }
}

package struct ServiceView: Equatable, Sendable {
    package var name: [UInt8]
    /// The number of listed instances.
    package var instancesCount: Int
    /// The number of undrained instances with a `failing` or `unreachable` check, even if panic lists them.
    package var unhealthyCount: Int
    package var isInPanic: Bool

    package init(name: [UInt8], instancesCount: Int, unhealthyCount: Int = 0, isInPanic: Bool = false) {
        self.name = name
        self.instancesCount = instancesCount
        self.unhealthyCount = unhealthyCount
        self.isInPanic = isInPanic
    }
}

/// A change to an instance, as read from the history.
package struct InstanceChange: Equatable, Sendable {
    package enum Kind: Equatable, Sendable {
        case registered
        /// The cause `ttl` stands for `remove_after`.
        case removed(EventCause)
        case draining(Bool)
        case status(check: String, CheckStatus, reason: String)
    }

    package var revision: Revision
    package var id: [UInt8]
    package var kind: Kind
    package var wallMilliseconds: UInt64

    package init(revision: Revision, id: [UInt8], kind: Kind, wallMilliseconds: UInt64) {
        self.revision = revision
        self.id = id
        self.kind = kind
        self.wallMilliseconds = wallMilliseconds
    }
}
