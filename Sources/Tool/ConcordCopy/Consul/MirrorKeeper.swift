internal import ConcordConsul
internal import ConcordModel

/// Keeps the instances that stand for the other side's. Each has one check with a TTL, so none outlives the bridge for long.
///
/// Consul lets only an agent's checks expire, so there they are on the node of the server that the bridge talks to.
final class MirrorKeeper {
    struct Mirror {
        let original: CatalogView.Instance
        let status: String
        /// In Concord, the node that it is on.
        let node: String
    }

    private struct Placed {
        var registration: [UInt8]
        var status: String
        var maintenance: String?
        var reportedAt: UInt64
    }

    private typealias Place = CatalogView.InstanceID

    private let remote: any RemoteConsul
    private let complain: (String) -> Void
    private var placed: [Place: Placed] = [:]
    private var refusedAt: [Place: UInt64] = [:]

    init(at remote: any RemoteConsul, complain: @escaping (String) -> Void) {
        self.remote = remote
        self.complain = complain
    }

    /// - Returns: the nodes of the other side that have a listed instance which this side's catalog does not show yet.
    @discardableResult func keep(_ mirrors: [Mirror], in view: CatalogView, now: UInt64) throws(CopyFailure) -> Set<
        String
    > {
        let wanted = Dictionary(mirrors.map { (place(of: $0), $0) }) { $1 }.sorted { $0.key < $1.key }
        let shown = Dictionary(view.mirrors.map { (place(ofShown: $0.key), $0.value) }) { $0.isListed ? $0 : $1 }
        try register(wanted, shown: shown, now: now)
        try report(wanted.filter { placed[$0.key] != nil }, now: now)
        let lacking = wanted.filter { $1.status != "critical" && shown[$0]?.isListed != true }
        // A mirror that only moves to another node must be there before it is removed here.
        let waiting = Set(lacking.filter { refusedAt[$0.key] == nil }.map(\.key.id))
        let unwanted = Set(shown.keys).union(placed.keys).subtracting(wanted.map(\.key))
        try remove(unwanted.filter { !waiting.contains($0.id) || placed[$0] == nil }.sorted())
        return Set(lacking.map { $1.original.node["Node"].asText.lowercased() })
    }

    /// Repeats the last status of each mirror that is due.
    func renew(now: UInt64) throws(CopyFailure) {
        let due = placed.filter { !$1.status.isEmpty && now >= $1.reportedAt + CopyLimits.mirrorTTLMilliseconds / 4 }
            .sorted { $0.key < $1.key }
        _ = try remote.send(due.map { update($0, to: $1.status) })
        for (place, _) in due { placed[place]?.reportedAt = now }
    }

    private func update(_ place: Place, to status: String) -> RemoteRequest {
        .put("agent/check/update/\(place.id.inURL)\(query(place))", ["Status": GoJSON(status)])
    }

    private func register(_ wanted: [(key: Place, value: Mirror)], shown: [Place: CatalogView.Instance], now: UInt64)
        throws(CopyFailure)
    {
        let due = wanted.compactMap { place, mirror -> (Place, Mirror, RemoteRequest)? in
            guard refusedAt[place].map({ now >= $0 + CopyLimits.mirrorTTLMilliseconds }) ?? true else { return nil }
            let isCurrent = placed[place]?.registration == registration(of: mirror, at: place, status: "").body
            return isCurrent ? nil : (place, mirror, registration(of: mirror, at: place, status: mirror.status))
        }
        for ((place, mirror, _), response) in zip(due, try remote.send(due.map(\.2))) {
            refusedAt[place] = response.isSuccess ? nil : now
            guard response.isSuccess else {
                complain(
                    "\(remote.name) cannot show the service \(mirror.original.service["ID"].asText) of \(mirror.original.node["Node"].asText): \(response.complaint)"
                )
                continue
            }
            placed[place] = Placed(
                registration: registration(of: mirror, at: place, status: "").body ?? [], status: "",
                maintenance: shown[place]?.maintenance, reportedAt: now)
        }
    }

    private func report(_ wanted: [(key: Place, value: Mirror)], now: UInt64) throws(CopyFailure) {
        // An agent that arrives takes its service's maintenance over from the mirror.
        let maintained = wanted.filter {
            remote.isConcord && (placed[$0]?.maintenance == nil) != ($1.original.maintenance == nil)
        }
        _ = try remote.send(
            maintained.map { place, mirror in
                let reason = mirror.original.maintenance
                return .put(
                    "agent/service/maintenance/\(place.id.inURL)\(query(place))&enable=\(reason != nil)&reason=\((reason ?? "").inURL)"
                )
            })
        for (place, mirror) in maintained { placed[place]?.maintenance = mirror.original.maintenance }
        let due = wanted.filter { place, mirror in
            placed[place].map {
                $0.status != mirror.status || now >= $0.reportedAt + CopyLimits.mirrorTTLMilliseconds / 4
            } == true
        }
        let requests = due.map { update($0, to: $1.status) }
        for ((place, mirror), response) in zip(due, try remote.send(requests)) {
            placed[place]?.status = mirror.status
            placed[place]?.reportedAt = now
            // It has been removed, or the bridge has turned to another server.
            if !response.isSuccess { placed[place] = nil }
        }
    }

    /// Those on another of Consul's servers are left to expire.
    private func remove(_ places: [Place]) throws(CopyFailure) {
        guard !places.isEmpty else { return }
        var requests = places.map {
            RemoteRequest.put("catalog/deregister", ["Node": GoJSON($0.node), "ServiceID": GoJSON($0.id)])
        }
        if !remote.isConcord {
            let own = Set(try remote.json(for: .get("agent/services")).members.map(\.name))
            requests = places.filter { own.contains($0.id) }.map { .put("agent/service/deregister/\($0.id.inURL)") }
        }
        _ = try remote.send(requests)
        for place in places { placed[place] = nil }
    }

    private func place(of mirror: Mirror) -> Place {
        let (node, id) = (mirror.original.node["Node"].asText, mirror.original.service["ID"].asText)
        return remote.isConcord
            ? Place(node: mirror.node.lowercased(), id: BridgeNames.mirrorPrefix + id)
            : Place(node: "", id: "\(CatalogView.mirrorPrefixInConsul)\(node.lowercased()):\(id)")
    }

    private func place(ofShown id: Place) -> Place { remote.isConcord ? id : Place(node: "", id: id.id) }
    private func query(_ place: Place) -> String { remote.isConcord ? "?node=\(place.node.inURL)" : "" }

    private func registration(of mirror: Mirror, at place: Place, status: String) -> RemoteRequest {
        let (original, node) = (mirror.original, mirror.original.node)
        let expiry: GoJSON = [
            "TTL": GoJSON("\(CopyLimits.mirrorTTLMilliseconds)ms"), "DeregisterCriticalServiceAfter": "10m",
        ]
        let check: GoJSON = [
            "CheckID": GoJSON(place.id), "Name": GoJSON("Health in \(remote.isConcord ? "Consul" : "Concord")"),
            "Status": GoJSON(status),
        ]
        let service = original.definition.setting(["ID": GoJSON(place.id)])
        guard !remote.isConcord else {
            let fields: GoJSON = [
                "Service": service, "Check": check.adding(["ServiceID": GoJSON(place.id), "Definition": expiry]),
            ]
            return .put("catalog/register", node.registration(named: mirror.node, mark: "machine").adding(fields))
        }
        let address = original.service["Address"].asText.isEmpty ? node["Address"] : original.service["Address"]
        let own: GoJSON = ["Name": original.service["Service"], "Address": address, "Check": check.adding(expiry)]
        return .put(
            "agent/service/register", GoJSON.object(service.members.filter { $0.name != "Service" }).setting(own))
    }
}

extension GoJSON {
    /// Turns a node of a catalog into the start of its registration.
    func registration(named name: String, mark: String?) -> GoJSON {
        var meta = self["Meta"].members.filter { !$0.name.hasPrefix("consul-") && $0.name != CatalogView.markName }
        if let mark { meta.append((CatalogView.markName, GoJSON(mark))) }
        return selecting("Address", "TaggedAddresses").adding(["Node": GoJSON(name), "NodeMeta": .object(meta)])
    }
}
