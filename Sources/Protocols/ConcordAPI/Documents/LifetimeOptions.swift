package import ConcordModel

/// The `ttl` and `container` of a write, from its query or its JSON.
package struct LifetimeOptions: Sendable {
    private var milliseconds: UInt64?
    package var isContainer = false

    package init() {}

    package mutating func setTTL(_ text: ArraySlice<UInt8>) throws(Problem) {
        guard let milliseconds = DurationText.milliseconds(text) else {
            throw Problem(.invalidRequest, "ttl must be a number and a unit, such as 250ms, 30s or 24h")
        }
        self.milliseconds = milliseconds
    }

    /// Returns the owner of the node after a write whose `lease` gave `owner`.
    package func applied(to owner: NodeOwner) throws(Problem) -> NodeOwner {
        guard isContainer || milliseconds != nil else { return owner }
        guard owner == .unspecified else {
            throw Problem(
                .invalidRequest, "lease and \(isContainer ? "container" : "ttl") exclude each other; send one")
        }
        guard let lifetime = NodeLifetime(isContainer ? .container : .ttl, milliseconds: milliseconds ?? 0) else {
            throw Problem(
                .invalidRequest, "ttl must be from \(isContainer ? 0 : 1)ms to \(ModelLimits.nodeTTLMillisecondsMax)ms")
        }
        return .lifetime(lifetime)
    }
}

extension Node {
    /// Whether the node is a container or has a TTL, so that the API shows its `ttlMilliseconds`.
    package var hasLifetime: Bool { kind == .container || kind == .ttl }
}
