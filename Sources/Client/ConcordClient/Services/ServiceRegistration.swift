import ConcordAPI
public import Foundation

/// A registered instance with its health.
public struct ServiceRegistration: Hashable, Sendable {
    /// The state of one health check.
    public struct Check: Hashable, Sendable {
        /// Unique within the instance.
        public let name: String
        /// What the members probe, without headers or query; `nil` for a reported or local check.
        public let target: String?
        /// The current status.
        public let status: HealthStatus
        /// Why the status last changed.
        public let reason: String
        /// When the status last changed.
        public let since: Date
    }

    /// The instance, as registered.
    public let instance: ServiceInstance
    /// The lease that owns the instance; `nil` if it is permanent.
    public let lease: String?
    /// The machine whose agent registered the instance, if one did.
    public let machine: String?
    /// The worst status of the checks; `passing` if there are none.
    public let status: HealthStatus
    /// The instance's checks.
    public let checks: [Check]
    /// Whether `resolve` returns the instance.
    public let isListed: Bool
    /// Whether the instance has been taken out of the list on purpose.
    public let isDraining: Bool
    /// Whether the instance is unreachable, and listed only because too few others are healthy.
    public let isInPanic: Bool

    /// Whether the instance stays until it is removed.
    public var isPermanent: Bool { lease == nil }

    init(_ document: InstanceDocument) {
        instance = ServiceInstance(document)
        lease = document.lease == RegistrationRequest.noLease ? nil : document.lease
        machine = document.machine
        status = document.status.map { HealthStatus(rawValue: $0) ?? .failing } ?? .passing
        checks = (document.checks ?? []).map { check in
            Check(
                name: check.name, target: check.target, status: HealthStatus(rawValue: check.status) ?? .failing,
                reason: check.reason, since: Date(timeIntervalSince1970: Double(check.sinceMilliseconds) / 1000))
        }
        isDraining = document.draining
        isInPanic = document.panic == true
        isListed = document.listed ?? (!isDraining && (status.isGood || isInPanic))
    }
}
