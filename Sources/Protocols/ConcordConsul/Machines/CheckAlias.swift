import ConcordAPI
package import ConcordModel
import ConcordState

/// A check that has the worst status among the checks of a node, and of one service on it. Its agent asks a member.
package struct CheckAlias: Hashable, Sendable {
    package enum Question: Sendable {
        case checks
        /// Tells a subject without checks from one that does not exist.
        case existence
    }

    let node: [UInt8]
    /// Empty for the node alone.
    let serviceID: [UInt8]
    /// The node that has the alias check itself.
    let ownNode: [UInt8]

    /// The path on a member's client port.
    package func target(of question: Question) -> [UInt8] {
        let route = question == .checks ? "/v1/health/node/" : "/v1/catalog/node/"
        return (MachineHeader.consulPrefix + route).utf8 + NodePath.percentEncode(node)
    }

    /// - Parameter check: the name of the alias check. It does not count, or it could never recover. Nor do the aliases of its
    ///   whole node, which would wait for each other.
    /// - Returns: `nil` if the subject has no checks.
    package func result(of check: String, fromChecks body: [UInt8]) -> ProbeResult? {
        let isOwnNode = node.folded == ownNode.folded
        let counted = GoJSON(stored: body).elements.filter { entry in
            let owner = entry["ServiceID"].string ?? []
            return [[], serviceID].contains(owner)
                && !(isOwnNode && owner.isEmpty && entry["Type"].string?.text == "alias")
                && !(isOwnNode && CheckReader.name(of: entry["CheckID"].string ?? []).text == check)
        }
        let statuses = counted.map { CheckStatus(consul: $0["Status"].string ?? []) ?? .failing }
        if let worst = statuses.max(), worst != .passing, let position = statuses.firstIndex(of: worst) {
            let id = counted[position]["CheckID"].string ?? []
            return .answered(worst, reason: "the aliased check \(id.quoted) is \(worst.consulName)")
        }
        guard counted.contains(where: { $0["ServiceID"].string == serviceID }) else { return nil }
        return .answered(.passing, reason: "all aliased checks pass")
    }

    package func result(fromCatalog body: [UInt8]) -> ProbeResult {
        let found = GoJSON(stored: body)
        guard !found.isNull, serviceID.isEmpty || !found["Services"][serviceID.text].isNull else {
            return .answered(.failing, reason: "the aliased \(found.isNull ? "node" : "service") does not exist")
        }
        return .answered(.passing, reason: "no aliased check fails")
    }
}
