internal import ConcordAPI
internal import ConcordConsul

/// Copies the nodes without an agent, with their services and checks, from the side that has the keys.
///
/// A copy has a mark in its metadata until the move has finished, so that it is deleted with its original.
final class ExternalCopier {
    /// The check in which `consul-esm` reports its pings of a node.
    private static let pingID = "externalNodeHealth"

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
        var unprobed: [String: [RemoteRequest]] = [:]
        for (name, node) in source.nodes.sorted(by: { $0.key < $1.key }) where node.isExternal || node.isCopy {
            if let other = held.nodes[name], !isOwn(other), !other.isStandIn {
                complain(
                    "\(target.name) has a node \(node.name) of its own, so the external one of that name is not copied")
                refused.insert(name)
                continue
            }
            let instances = (theirs[name] ?? []).sorted { $0.key < $1.key }.map(\.value)
            let heldChecks = (held.nodes[name]?.checks ?? []) + (ours[name] ?? []).flatMap(\.value.checks)
            if node.isMonitored, target.isConcord {
                unprobed[name] = registrations(of: node, instances, over: [], isLast: isLast, withProbes: false)
            }
            let registrations = registrations(
                of: node, instances, over: heldChecks, isLast: isLast, withProbes: node.isMonitored)
            planned[name] = registrations.map(\.body)
            let isMissing = held.nodes[name] == nil && !refused.contains(name)
            if isMissing || sent[name] != planned[name] { requests += registrations.map { (name, $0) } }
            let extras = removals(on: node, instances, heldChecks: heldChecks, (ours[name] ?? []).map(\.value))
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
        // Where the members may not probe, the services are listed with the status that Consul has.
        _ = try target.send(refused.intersection(requests.map(\.node)).sorted().flatMap { unprobed[$0] ?? [] })
        sent = planned
    }

    private func registrations(
        of node: CatalogView.Node, _ instances: [CatalogView.Instance], over held: [GoJSON], isLast: Bool,
        withProbes: Bool
    ) -> [RemoteRequest] {
        func list(_ checks: [GoJSON]) -> GoJSON {
            .array(
                checks.map { check in
                    // Concord shows no definitions, so Consul keeps those that it has.
                    let original =
                        target.isConcord ? check : held.first { $0["CheckID"].asText == check["CheckID"].asText }
                    let fields = check.selecting("CheckID", "Name", "Status", "Notes", "Output", "ServiceID")
                    return target.isConcord && !withProbes
                        ? fields : fields.adding(original?.selecting("Definition") ?? [:])
                })
        }
        let start = node.json.registration(named: node.name, mark: isLast ? nil : "copy").adding(
            node.json.selecting("ID"))
        let known = Set(held.map { $0["CheckID"].asText })
        if !target.isConcord, node.isMonitored,
            instances.contains(where: { checks(of: $0, on: node).contains { !known.contains($0["CheckID"].asText) } })
        {
            complain(
                "Concord does not tell the definitions of checks, so register the external node \(node.name) again for consul-esm"
            )
        }
        return [.put("catalog/register", start.adding(["Checks": list(checks(of: node))]))]
            + instances.map { instance in
                .put(
                    "catalog/register",
                    start.adding(["Service": instance.definition, "Checks": list(checks(of: instance, on: node))]))
            }
    }

    private func checks(of node: CatalogView.Node) -> [GoJSON] {
        node.checks.filter { !target.isConcord || !node.isMonitored || $0["CheckID"].asText != Self.pingID }
    }

    /// Concord sends no pings. In their place, it tests whether the machine answers at each service's port at all.
    private func checks(of instance: CatalogView.Instance, on node: CatalogView.Node) -> [GoJSON] {
        let own = instance.checks.filter {
            !$0["ServiceID"].asText.isEmpty && !$0["CheckID"].asText.hasPrefix(Self.pingID + ":")
        }
        guard target.isConcord, node.isMonitored,
            let ping = node.checks.first(where: { $0["CheckID"].asText == Self.pingID })
        else { return own }
        let (id, port) = (instance.service["ID"], instance.service["Port"].asIndex)
        let check = ping.setting(["CheckID": GoJSON("\(Self.pingID):\(id.asText)"), "ServiceID": id])
        guard let port = UInt16(exactly: port), port > 0 else {
            complain(
                "the external service \(id.asText) on \(node.name) has no port, so it keeps the status of its last ping"
            )
            return own + [check]
        }
        let definition: GoJSON = [
            "TCP": GoJSON(AuthorityText.text(address: node.json["Address"].asText, port: port)),
            "AcceptsRefusal": .bool(true),
        ]
        return own + [check.setting(["Definition": definition])]
    }

    private func removals(
        on node: CatalogView.Node, _ wanted: [CatalogView.Instance], heldChecks: [GoJSON],
        _ held: [CatalogView.Instance]
    ) -> [RemoteRequest] {
        let services = Set(held.map { $0.service["ID"].asText }).subtracting(wanted.map { $0.service["ID"].asText })
        let kept = checks(of: node) + wanted.flatMap { checks(of: $0, on: node) }
        let extra = Set(heldChecks.map { $0["CheckID"].asText }).subtracting(
            kept.map { $0["CheckID"].asText } + [Self.pingID])
        return services.sorted().map {
            .put("catalog/deregister", ["Node": GoJSON(node.name), "ServiceID": GoJSON($0)])
        }
            + extra.sorted().map { .put("catalog/deregister", ["Node": GoJSON(node.name), "CheckID": GoJSON($0)]) }
    }
}
