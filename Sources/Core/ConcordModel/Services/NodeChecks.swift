/// A check of a whole node is the only check of a hidden instance on that node, and so is probed, reported, timed and
/// restored like any other. See docs/internals/decisions/0077.
package enum NodeChecks {
    package static let featureLevel: UInt16 = 7
    /// Consul's API repeats them with each instance on the node.
    package static let countMax = 64

    /// The service of the hidden instances. An instance is also shown with a check of this name while its node fails.
    package static let name = "@node"
    package static let service = Array(name.utf8)
    package static let failingReason = "a check of the whole machine fails"
    /// The first byte of their service ids, which no client's id can have.
    package static let idMark: UInt8 = 1
}

extension ServiceInstanceKey {
    package var isNodeCheck: Bool { service == NodeChecks.service }
}

extension ConsulRegistration {
    package var isNodeCheck: Bool { serviceID?.first == NodeChecks.idMark }
}

extension InstanceHealth {
    package var isNodeCheck: Bool { origin?.serviceID.first == NodeChecks.idMark }

    /// Whether this check of a node unlists the node's instances. One that the members cannot reach does so only after
    /// its panic grace.
    package var failsNode: Bool {
        checks.contains { $0.status == .failing || $0.status == .unreachable && unreachableSince == nil }
    }
}
