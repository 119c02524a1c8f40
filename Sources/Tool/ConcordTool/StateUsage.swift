import ConcordClient

/// The size of a member's state against its limits, as `concord status` shows it.
struct StateUsage: Encodable {
    let bytes: UInt64
    let bytesMax: UInt64
    let nodes: UInt64
    let nodesMax: UInt64

    private enum CodingKeys: String, CodingKey {
        case bytes, nodes
        case bytesMax = "bytes_max"
        case nodesMax = "nodes_max"
    }

    /// Returns `nil` if the member's build does not report its usage.
    init?(_ status: MemberStatus) {
        guard let bytes = status.stateBytes, let bytesMax = status.stateBytesMax, let nodesMax = status.stateNodesMax
        else { return nil }
        self.bytes = bytes
        self.bytesMax = bytesMax
        self.nodes = status.nodesCount
        self.nodesMax = nodesMax
    }

    var line: String { "state: \(share(bytes, of: bytesMax, "bytes")), \(share(nodes, of: nodesMax, "nodes"))\n" }

    private func share(_ used: UInt64, of limit: UInt64, _ unit: String) -> String {
        let percent = UInt128(used) * 100 / UInt128(max(limit, 1))
        return "\(used) of \(limit) \(unit) (\(percent)%)"
    }
}
