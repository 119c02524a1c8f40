internal import ConcordConsul

/// Copies the nodes without an agent, with their services and checks, from the side that has the keys.
///
/// A copy has a mark in its metadata until the move has finished, so that it is deleted with its original.
final class ExternalCopier {
    private let target: any RemoteConsul
    private let complain: (String) -> Void
    /// The registrations that each node has been sent.
    private var sent: [String: [[UInt8]?]] = [:]
    /// The target's nodes that have more than their copies at the source.
    var spared: Set<String> = []
    private(set) var refused: Set<String> = []

    init(to target: any RemoteConsul, complain: @escaping (String) -> Void) {
        self.target = target
        self.complain = complain
    }

    /// - Parameter adoptedIndex: the target's external nodes that have not changed since are copies too.
    func copy(_ source: CatalogView, to held: CatalogView, adoptedIndex: UInt64, isLast: Bool) throws(CopyFailure) {
        func isOwn(_ node: CatalogView.Node) -> Bool {
            guard !spared.contains(node.name.lowercased()) else { return false }
            return node.isCopy || node.isExternal && (node.index <= adoptedIndex || sent[node.name.lowercased()] != nil)
        }
        let (theirs, ours) = (
            Dictionary(grouping: source.instances) { $0.key.node }, Dictionary(grouping: held.instances) { $0.key.node }
        )
        var requests: [(node: String, request: RemoteRequest)] = []
        var planned: [String: [[UInt8]?]] = [:]
        for (name, node) in source.nodes.sorted(by: { $0.key < $1.key }) where node.isExternal || node.isCopy {
            if let other = held.nodes[name], !isOwn(other), !other.isStandIn {
                complain(
                    "\(target.name) has a node \(node.name) of its own, so the external one of that name is not copied")
                refused.insert(name)
                continue
            }
            let instances = (theirs[name] ?? []).sorted { $0.key < $1.key }.map(\.value)
            let registrations = registrations(of: node, instances, isLast: isLast)
            planned[name] = registrations.map(\.body)
            let isMissing = held.nodes[name] == nil && !refused.contains(name)
            if isMissing || sent[name] != planned[name] { requests += registrations.map { (name, $0) } }
            let extras = removals(
                on: node, instances, heldChecks: held.nodes[name]?.checks ?? [], (ours[name] ?? []).map(\.value))
            requests += extras.map { (name, $0) }
        }
        for (name, node) in held.nodes.sorted(by: { $0.key < $1.key }) where planned[name] == nil && isOwn(node) {
            requests.append((name, .put("catalog/deregister", ["Node": GoJSON(node.name)])))
        }
        let responses = try target.send(requests.map(\.request))
        refused.subtract(requests.map(\.node))
        for ((name, _), response) in zip(requests, responses) where !response.isSuccess {
            complain("\(target.name) refuses the external node \(name), or a part of it: \(response.complaint)")
            refused.insert(name)
        }
        sent = planned
    }

    private func registrations(of node: CatalogView.Node, _ instances: [CatalogView.Instance], isLast: Bool)
        -> [RemoteRequest]
    {
        func list(_ checks: [GoJSON]) -> GoJSON {
            .array(checks.map { $0.selecting("CheckID", "Name", "Status", "Notes", "Output", "ServiceID") })
        }
        let all = node.checks + instances.flatMap(\.checks)
        if all.contains(where: { check in ["HTTP", "TCP"].contains { !check["Definition"][$0].asText.isEmpty } }) {
            complain(
                "the checks of the external node \(node.name) keep their last status, since their definitions do not come along"
            )
        }
        let start = node.json.registration(named: node.name, mark: isLast ? nil : "copy")
        return [.put("catalog/register", start.adding(["Checks": list(node.checks)]))]
            + instances.map { instance in
                let own = instance.checks.filter { !$0["ServiceID"].asText.isEmpty }
                return .put("catalog/register", start.adding(["Service": instance.definition, "Checks": list(own)]))
            }
    }

    private func removals(
        on node: CatalogView.Node, _ wanted: [CatalogView.Instance], heldChecks: [GoJSON],
        _ held: [CatalogView.Instance]
    ) -> [RemoteRequest] {
        let services = Set(held.map { $0.service["ID"].asText }).subtracting(wanted.map { $0.service["ID"].asText })
        let checks = Set((heldChecks + held.flatMap(\.checks)).map { $0["CheckID"].asText })
            .subtracting((node.checks + wanted.flatMap(\.checks)).map { $0["CheckID"].asText })
        return services.sorted().map {
            .put("catalog/deregister", ["Node": GoJSON(node.name), "ServiceID": GoJSON($0)])
        }
            + checks.sorted().map { .put("catalog/deregister", ["Node": GoJSON(node.name), "CheckID": GoJSON($0)]) }
    }
}
