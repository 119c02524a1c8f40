internal import ConcordAPI
internal import ConcordConsul
internal import ConcordModel

/// Shows each side's services in the other's catalog while machines change sides. See docs/internals/decisions/0081.
package final class CatalogBridge {
    /// An instance of a machine with both agents, which only the departing one has.
    private struct Straggler {
        let instance: CatalogView.Instance
        var until: UInt64
        /// Whether the arriving agent has been seen.
        var hasOverlapped: Bool
    }

    private typealias Machine = MachineListDocument.Entry

    /// The machines that the departing side still has.
    package private(set) var remaining: [String] = []
    /// The latest index of an external node in Consul.
    package private(set) var externalIndex: UInt64 = 0
    /// Whether Consul has the keys, and with them the external services.
    package var hasConsulKeys: Bool
    /// The target's external nodes that have not changed since this index count as copies.
    package var adoptedIndex: UInt64 = 0
    private let consul: any RemoteConsul
    private let concord: any RemoteConsul
    private let isImport: Bool
    private let readers: (consul: CatalogReader, concord: CatalogReader)
    private let say: (String) -> Void
    private var said: Set<String> = []
    private lazy var inConsul = MirrorKeeper(at: consul) { [unowned self] in warn($0) }
    private lazy var inConcord = MirrorKeeper(at: concord) { [unowned self] in warn($0) }
    private lazy var toConsul = ExternalCopier(to: consul) { [unowned self] in warn($0) }
    private lazy var toConcord = ExternalCopier(to: concord) { [unowned self] in warn($0) }
    /// Whether the external services have been copied for the switch, after which the target may change them.
    private var hasSettled = false
    private var readAt: UInt64 = 0
    private var stragglers: [CatalogView.InstanceID: Straggler] = [:]
    /// Since when each machine has had both agents, and what has last been said of it.
    private var overlaps: [String: (since: UInt64, line: String?)] = [:]

    package init(
        between consul: any RemoteConsul, and concord: any RemoteConsul, isImport: Bool, say: @escaping (String) -> Void
    ) {
        self.consul = consul
        self.concord = concord
        self.isImport = isImport
        self.say = say
        hasConsulKeys = isImport
        readers = (CatalogReader(consul), CatalogReader(concord))
    }

    /// The instances that are listed only until their programs have registered them again.
    package var awaitedInstances: [String] { stragglers.keys.sorted().map { "\($0.id) on \($0.node)" } }

    /// The external nodes that have not come along whole.
    package var skippedNodes: [String] { (isImport ? toConcord : toConsul).refused.sorted() }

    /// Leaves these external nodes in Consul as they are.
    package func spare(_ names: [String]) { toConsul.spared = Set(names) }

    /// - Parameter isLast: whether the keys are about to change sides.
    package func step(now: UInt64, isLast: Bool = false) throws(CopyFailure) {
        let (theirs, ours, machines): (CatalogView, CatalogView, [String: Machine])
        do {
            (theirs, ours, machines) = (try readers.consul.read(), try readers.concord.read(), try listMachines())
        } catch {
            // An outage of one side says nothing about its instances.
            if now < readAt + CopyLimits.staleMirrorsMilliseconds {
                for keeper in [inConsul, inConcord] { try? keeper.renew(now: now) }
            }
            throw error
        }
        readAt = now
        let (departing, arriving) = isImport ? (theirs, ours) : (ours, theirs)
        let both = Set(machines.filter { $1.status == "alive" && $1.departure == nil && theirs.isAlive($0) }.keys)
        let stopped = isImport ? [] : Set(machines.filter { $1.departure == "stopped" && $1.status == "alive" }.keys)
        trackStragglers(from: departing, to: arriving, onBothSides: both, stopped: stopped, now: now)
        for name in theirs.proxies.sorted() {
            warn("the service \(name) belongs to the service mesh, which Concord does not have")
        }

        let node = { (name: String) in machines[name.lowercased()] == nil ? name : name + BridgeNames.nodeSuffix }
        let forConcord = mirrors(of: theirs, beside: ours, withExternal: !hasConsulKeys, node: node)
        let lacking = try inConcord.keep(forConcord, in: ours, now: now)
            .union(
                inConsul.keep(
                    mirrors(of: ours, beside: theirs, withExternal: isImport, node: node), in: theirs, now: now))
        try keepStandIns(inConcord: ours, for: theirs, machines, hosting: Set(forConcord.map { $0.node.lowercased() }))
        try pruneFormerAgents(of: machines, in: theirs)
        try keepStandIns(inConsul: theirs, for: machines, ours)
        try carryMaintenance(from: theirs, to: ours, onBothSides: isImport ? both : [])
        hasSettled = hasSettled || isLast
        if hasConsulKeys, isImport, !hasSettled || isLast {
            try toConcord.copy(theirs, to: ours, adoptedIndex: adoptedIndex, isLast: isLast)
        } else if hasConsulKeys, !isImport {
            try toConcord.copy(theirs, to: ours, adoptedIndex: .max, isLast: true)
        } else if !isImport, !hasSettled || isLast {
            try toConsul.copy(ours, to: theirs, adoptedIndex: adoptedIndex, isLast: isLast)
        }
        externalIndex = theirs.nodes.values.filter(\.isExternal).map(\.index).max() ?? 0
        announce(both, from: departing, to: arriving, machines, lacking: lacking, now: now)
        let hosts = departing.instances.filter { departing.isAlive($0.key.node) && $0.value.isListed }.map(\.key.node)
        let agents =
            isImport
            ? theirs.nodes.filter { theirs.isAlive($0) && !$1.isServer }.map(\.key)
            : machines.filter {
                $1.departure != "left" && ($1.status == "alive" && $1.departure == nil || !theirs.isAlive($0))
            }.map(\.key)
        remaining = Set(hosts + agents + stragglers.keys.map(\.node)).sorted()
    }

    /// A program that names its datacenter would be refused on the other side.
    package static func checkDatacenters(of consul: any RemoteConsul, and concord: any RemoteConsul) throws(CopyFailure)
    {
        let theirs = try consul.json(for: .get("agent/self"))["Config"]["Datacenter"].asText
        let ours = try concord.json(for: .get("catalog/datacenters")).elements.map(\.asText)
        guard !ours.contains(theirs) else { return }
        throw .refused(
            "Consul's datacenter is \(theirs), and Concord's \(ours.joined()); set CONCORD_CONSUL_DATACENTER on every member"
        )
    }

    /// Removes all that has stood for the other side.
    package func end(now: UInt64) throws(CopyFailure) {
        for (remote, reader, keeper) in [(consul, readers.consul, inConsul), (concord, readers.concord, inConcord)] {
            let view = try reader.read()
            try keeper.keep([], in: view, now: now)
            let names = view.nodes.values.filter(\.isStandIn).map(\.name).sorted()
            _ = try remote.jsons(for: names.map { .put("catalog/deregister", ["Node": GoJSON($0)]) })
        }
    }

    private func listMachines() throws(CopyFailure) -> [String: Machine] {
        let response = try concord.response(to: .native("GET", "machines"))
        guard response.isSuccess, let list = JSONDocument.decodeReply(MachineListDocument.self, from: response.body)
        else {
            throw concord.failure(response)
        }
        return Dictionary(list.machines.map { ($0.name.lowercased(), $0) }) { $1 }
    }

    private func warn(_ text: String) { if said.insert(text).inserted { say("warning: " + text) } }

    // MARK: Instances

    /// - Parameter withExternal: whether the external services are mirrored, instead of being copied or left behind.
    private func mirrors(of side: CatalogView, beside other: CatalogView, withExternal: Bool, node: (String) -> String)
        -> [MirrorKeeper.Mirror]
    {
        var chosen = side.instances.filter { id, _ in
            side.isAlive(id.node)
                || withExternal && side.nodes[id.node]?.isExternal == true && other.nodes[id.node]?.isExternal != true
                    && (isImport || side.nodes[id.node]?.index ?? 0 > adoptedIndex)
        }
        chosen.merge(stragglers.mapValues(\.instance)) { $1 }
        return chosen.compactMap { id, instance in
            let twin = stragglers[id] == nil && other.isAlive(id.node) ? other.instances[id] : nil
            guard twin == nil || instance.isListed && twin?.isInMaintenance == false else { return nil }
            return MirrorKeeper.Mirror(
                original: instance, status: instance.status, node: node(instance.node["Node"].asText))
        }
    }

    /// A program that has registered itself does so again only after the departing agent has stopped. Until then, both
    /// sides go on listing it.
    ///
    /// On the way back, the ports change hands first. A program's reports then reach Concord no more, so a failure there means nothing.
    /// - Parameter stopped: the machines that may be between their agents.
    private func trackStragglers(
        from departing: CatalogView, to arriving: CatalogView, onBothSides both: Set<String>, stopped: Set<String>,
        now: UInt64
    ) {
        for (id, instance) in departing.instances
        where instance.isListed && (both.contains(id.node) || stopped.contains(id.node)) {
            guard arriving.instances[id] == nil || !isImport && stragglers[id] == nil else { continue }
            stragglers[id] = Straggler(
                instance: instance, until: now + CopyLimits.mirrorTTLMilliseconds / 2, hasOverlapped: false)
        }
        for (id, straggler) in stragglers where both.contains(id.node) && !straggler.hasOverlapped {
            stragglers[id] = Straggler(
                instance: straggler.instance, until: now + CopyLimits.stragglerMilliseconds, hasOverlapped: true)
        }
        for (id, straggler) in stragglers {
            let (twin, original) = (arriving.instances[id], departing.instances[id])
            let hasFailed =
                isImport ? departing.isAlive(id.node) && original?.isListed != true : original?.isInMaintenance == true
            if twin?.isListed == true || hasFailed || now >= straggler.until
                || straggler.hasOverlapped && !arriving.isAlive(id.node)
            {
                stragglers[id] = nil
            } else if twin != nil {
                // Its first check is under way.
                stragglers[id]?.until = min(straggler.until, now + CopyLimits.mirrorTTLMilliseconds / 2)
            }
        }
    }

    /// Tells the operator when a machine's old agent can stop without a gap.
    private func announce(
        _ both: Set<String>, from departing: CatalogView, to arriving: CatalogView, _ machines: [String: Machine],
        lacking: Set<String>, now: UInt64
    ) {
        overlaps = overlaps.filter { both.contains($0.key) }
        let (old, new) = isImport ? ("Consul", "Concord") : ("Concord", "Consul")
        let overlap = isImport ? CopyLimits.overlapMilliseconds : CopyLimits.consulOverlapMilliseconds
        for name in both.sorted() {
            let since = overlaps[name]?.since ?? now
            overlaps[name] = (since, overlaps[name]?.line)
            guard now >= since + overlap, !lacking.contains(name) else { continue }
            let own = departing.instances.filter { $0.key.node == name }.sorted { $0.key < $1.key }
            let late = own.filter { arriving.instances[$0] == nil && !$1.isInMaintenance }.map(\.key.id)
            var waits = own.filter { $1.isListed && arriving.instances[$0]?.isListed == false }.map {
                "\($0.key.id) does not pass in \(new)"
            }
            waits += own.filter { $1.isInMaintenance && arriving.instances[$0]?.isInMaintenance == false }.map {
                "\($0.key.id) is in maintenance"
                    + (isImport ? "" : "; run 'consul maint -enable -service \($0.key.id)' there")
            }
            if isImport { waits += machines[name]?.agent?.faults ?? [] }
            if !hasConsulKeys { waits.append("the keys must go back first") }
            let advice =
                late.isEmpty
                ? ""
                : " Then \(late.joined(separator: ", ")) must register again, within \(CopyLimits.stragglerMilliseconds / 1000) s."
            let line =
                waits.isEmpty
                ? "\(name) has both agents. You can stop \(old)'s.\(advice)"
                : "\(name) has both agents. Do not stop \(old)'s yet: \(waits.joined(separator: "; "))."
            if overlaps[name]?.line != line { say(line) }
            overlaps[name]?.line = line
        }
    }

    // MARK: Nodes

    /// Lets the names of Consul's machines resolve, and keeps their maintenance for their agents.
    private func keepStandIns(
        inConcord view: CatalogView, for theirs: CatalogView, _ machines: [String: Machine], hosting: Set<String>
    )
        throws(CopyFailure)
    {
        let wanted = theirs.nodes.filter {
            $1.hasAgent && machines[$0] == nil && view.nodes[$0].map(\.isStandIn) ?? true
        }
        let due = wanted.filter { view.nodes[$0]?.json["Address"].asText != $1.json["Address"].asText }.sorted {
            $0.key < $1.key
        }
        _ = try concord.send(
            due.map { .put("catalog/register", $1.json.registration(named: $1.name, mark: "machine")) })
        let changed = wanted.filter { (view.nodes[$0]?.maintenance == nil) != ($1.maintenance == nil) }.sorted {
            $0.key < $1.key
        }
        _ = try concord.send(changed.map { Self.maintain("agent/maintenance", on: $0, reason: $1.maintenance) })
        let occupied = hosting.union(view.mirrors.keys.map(\.node))
        // A machine may be between its two agents.
        let unused = view.nodes.filter {
            $1.isStandIn && wanted[$0] == nil && !occupied.contains($0) && $1.maintenance == nil
        }
        _ = try concord.send(unused.keys.sorted().map { .put("catalog/deregister", ["Node": GoJSON($0)]) })
    }

    /// While Consul remembers an agent that has left, it removes the node of that name once a minute, with its sessions.
    private func pruneFormerAgents(of machines: [String: Machine], in view: CatalogView) throws(CopyFailure) {
        let replaced = view.formerAgents.filter {
            machines[$0.lowercased()].map { $0.status == "alive" && $0.departure == nil } == true
        }
        _ = try consul.send(replaced.map { .put("agent/force-leave/\($0.inURL)?prune") })
    }

    /// Lets the names of Concord's machines resolve, and gives their sessions a check that fails when they die.
    private func keepStandIns(inConsul view: CatalogView, for machines: [String: Machine], _ ours: CatalogView)
        throws(CopyFailure)
    {
        var requests: [RemoteRequest] = []
        for (name, machine) in machines.sorted(by: { $0.key < $1.key })
        where !view.isAlive(name) && machine.departure != "left" {
            let (held, status) = (view.nodes[name], machine.status == "alive" ? "passing" : "critical")
            let shown = held?.checks.first { $0["CheckID"].asText == BridgeNames.machineCheck }?["Status"].asText
            let isStandIn = held?.isStandIn ?? true
            guard let node = ours.nodes[name],
                shown != status || isStandIn && held?.json["Address"].asText != machine.address
            else { continue }
            let check: GoJSON = [
                "CheckID": GoJSON(BridgeNames.machineCheck), "Name": "Alive in Concord", "Status": GoJSON(status),
            ]
            let start = node.json.registration(named: machine.name, mark: "machine")
            requests.append(
                .put("catalog/register", start.adding(["Check": check, "SkipNodeUpdate": .bool(!isStandIn)])))
        }
        for (name, node) in view.nodes.sorted(by: { $0.key < $1.key })
        where node.isStandIn && machines[name].map({ $0.departure == "left" }) ?? true {
            requests.append(.put("catalog/deregister", ["Node": GoJSON(node.name)]))
        }
        // Consul's agent may lack the right to remove the check, and its sessions would then outlive the machine.
        for node in view.nodes.keys.sorted().filter(view.isAlive).compactMap({ view.nodes[$0] })
        where node.checks.contains(where: { $0["CheckID"].asText == BridgeNames.machineCheck }) {
            requests.append(
                .put("catalog/deregister", ["Node": GoJSON(node.name), "CheckID": GoJSON(BridgeNames.machineCheck)]))
        }
        _ = try consul.send(requests)
    }

    /// Maintenance that begins in Consul while a machine has both agents begins in Concord too.
    private func carryMaintenance(from theirs: CatalogView, to ours: CatalogView, onBothSides both: Set<String>)
        throws(CopyFailure)
    {
        var requests = both.sorted().filter { ours.nodes[$0]?.maintenance == nil }.compactMap { name in
            theirs.nodes[name]?.maintenance.map { Self.maintain("agent/maintenance", on: name, reason: $0) }
        }
        for (id, instance) in theirs.instances
        where both.contains(id.node) && ours.instances[id].map({ $0.maintenance == nil }) == true {
            guard let reason = instance.maintenance else { continue }
            requests.append(Self.maintain("agent/service/maintenance/\(id.id.inURL)", on: id.node, reason: reason))
        }
        _ = try concord.send(requests)
    }

    private static func maintain(_ route: String, on node: String, reason: String?) -> RemoteRequest {
        .put("\(route)?node=\(node.inURL)&enable=\(reason != nil)&reason=\((reason ?? "").inURL)")
    }
}
