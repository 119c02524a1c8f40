// Service instances and their checks. No probe ever has a result here, so nothing is `unreachable` or in panic.

struct InstanceName: Hashable, Comparable {
    let service: String
    let id: String

    var key: String { "services/\(service)/\(id)" }

    static func < (one: InstanceName, other: InstanceName) -> Bool { one.key < other.key }
}

struct ModelInstance: Equatable {
    struct Check: Equatable {
        /// The check as it was registered, without its first status.
        let definition: JSON
        var status: String
        /// `nil` until the first result.
        var reason: String?
        var changedAt: Int
        var changedWallMilliseconds: Int
        /// Names the running `ttl`, by the revision that started it and the check's position then.
        var timer: LoggedCommand.Timer?

        var name: String { definition["name"]?.string ?? "" }
        var isReported: Bool { definition["report"] != nil }

        var document: JSON {
            let kind = ["tcp", "http", "grpc"].first { definition[$0] != nil }
            let awaited = status != "failing" ? "" : isReported ? "no report yet" : "not probed yet"
            let target = kind.flatMap { definition[$0]?.string }.map { String($0.prefix { $0 != "?" }) }
            return [
                "name": name, "kind": kind ?? "report", "target": target, "status": status, "reason": reason ?? awaited,
                "since_ms": changedWallMilliseconds,
            ]
        }
    }

    let lease: Int?
    /// The address, port, tags, zone, weight and metadata, as far as they were sent.
    let content: JSON
    let removeAfter: String?
    var isDraining = false
    var checks: [Check] = []
    var revision = 0

    var status: String {
        ["failing", "warning"].first { status in checks.contains { $0.status == status } } ?? "passing"
    }
    var isListed: Bool { !isDraining && status != "failing" }

    var removalDueAt: Int? {
        removeAfter?.milliseconds.flatMap { delay in
            checks.filter { $0.status == "failing" }.map { $0.changedAt + delay }.min()
        }
    }

    var authority: String {
        let address = content["address"]?.string ?? ""
        return "\(address.contains(":") ? "[\(address)]" : address):\(content["port"] ?? .null)"
    }

    var specialWeight: Int? { content["weight"] == .number(1) ? nil : content["weight"]?.number }

    func document(id: String) -> JSON {
        let members: JSON = [
            "id": id, "tags": JSON.array([]), "zone": JSON.null, "weight": 1, "metadata": JSON.object([:]),
            "draining": isDraining, "lease": lease?.leaseText ?? "none", "revision": revision,
        ]
        guard !checks.isEmpty else { return members + content }
        return members + content + ["status": status, "checks": checks.map(\.document), "remove_after": removeAfter]
    }
}

extension ClusterModel {
    mutating func serveServices(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        guard request.names.count > 1 else {
            return request.names.isEmpty ? listServices(request) : readService(request)
        }
        let name = InstanceName(service: request.names[0], id: request.names[1])
        if request.route == "PUT /v1/services/{name}/{instance}" { return try register(name, request.body) }
        guard var instance = instances[name] else { throw .problem("not_found") }
        let (lease, isReport) = (request["lease"]?.lease, request.names.count == 3)
        guard instance.lease == lease || isReport && lease == nil else { throw .problem("conflict") }
        if isReport {
            try report(request, of: name)
        } else if request.method == "DELETE" {
            deregister(name, reason: "deregistered")
            commit()
        } else {
            instance.isDraining = request.body["draining"]?.isTrue ?? false
            try checkSize(of: name.key, nil)
            if let lease { try checkAlive(lease) }
            store(instance, as: name)
        }
        // A report that stays out of the log may be answered with the leader's revision.
        return ModelReply(
            200, ["service": name.service, "id": name.id, "revision": command == nil ? JSON.any : revision.json])
    }

    private mutating func register(_ name: InstanceName, _ body: JSON) throws(ModelReply) -> ModelReply {
        let (old, lease) = (instances[name], body["lease"]?.string?.lease)
        if let old, (old.lease == nil) != (lease == nil) { throw .problem("conflict") }
        var instance = ModelInstance(
            lease: lease, content: body.without("lease", "checks", "remove_after"),
            removeAfter: body["remove_after"]?.string,
            isDraining: old?.lease == lease && old?.isDraining == true, revision: old?.revision ?? 0)
        instance.checks = (body["checks"]?.elements ?? []).enumerated().map { position, sent in
            let kept = old?.checks.first {
                $0.definition == sent.without("status") && (!$0.isReported || old?.lease == lease)
            }
            let check = ModelInstance.Check(
                definition: sent.without("status"), status: sent["status"]?.string ?? "failing", changedAt: clock,
                changedWallMilliseconds: wallMilliseconds)
            return kept ?? restartingTimer(of: check, at: position)
        }
        let isChange = instance != old || lease != nil && instance.checks.isEmpty
        if isChange { try checkSize(of: name.key, nil) }
        if let lease { try checkAlive(lease) }
        guard lease ?? 0 >= old?.lease ?? 0 else { throw .problem("conflict") }
        if old == nil { try checkRoom(forNodes: 1) }
        if isChange { store(instance, as: name) }
        let document = instances[name]?.document(id: name.id) ?? [:]
        let omitted = document.without("status", "checks", "remove_after") + ["revision": revision]
        return ModelReply(old == nil ? 201 : 200, document, omitted: omitted == document ? nil : omitted)
    }

    private func restartingTimer(of check: ModelInstance.Check, at position: Int) -> ModelInstance.Check {
        var check = check
        let isTimed = check.definition["ttl"] != nil && check.status != "failing"
        check.timer = isTimed ? LoggedCommand.Timer(revision: nextRevision, position: position) : nil
        return check
    }

    private mutating func report(_ request: APIRequest, of name: InstanceName) throws(ModelReply) {
        let checks = instances[name]?.checks ?? []
        guard let position = checks.firstIndex(where: { $0.name == request.names[2] }) else {
            throw .problem("not_found")
        }
        let (check, status) = (checks[position], request.body["status"]?.string ?? "")
        guard check.isReported else { throw .problem("conflict") }
        let isRepeated = status == check.status && (check.reason != nil || status != "failing")
        guard !isRepeated || command != nil && check.timer != nil else { return }
        set(status, reason: (request.body["reason"]?.string ?? "").utf8.prefix(256).text, ofCheck: position, of: name)
    }

    private mutating func set(_ status: String, reason: String, ofCheck position: Int, of name: InstanceName) {
        guard var instance = instances[name] else { return }
        var check = instance.checks[position]
        if check.status != status || check.reason == nil { check.reason = reason }
        if check.status != status {
            check.status = status
            check.changedAt = clock
            check.changedWallMilliseconds = wallMilliseconds
        }
        instance.checks[position] = restartingTimer(of: check, at: position)
        store(instance, as: name)
    }

    mutating func expire(_ timer: LoggedCommand.Timer) {
        for (name, instance) in instances {
            guard let position = instance.checks.firstIndex(where: { $0.timer == timer }) else { continue }
            set("failing", reason: "no report arrived within the ttl", ofCheck: position, of: name)
        }
    }

    mutating func removeIfDue(_ name: InstanceName) {
        guard instances[name]?.removalDueAt ?? .max <= clock else { return }
        deregister(name, reason: "a check was failing for remove_after")
        commit()
    }

    private mutating func store(_ instance: ModelInstance, as name: InstanceName) {
        var instance = instance
        instance.revision = nextRevision
        let old = instances.updateValue(instance, forKey: name)
        touch(old?.lease)
        touch(instance.lease)
        defer { commit() }
        guard let old, old.lease == instance.lease, old.content == instance.content,
            old.removeAfter == instance.removeAfter,
            old.checks.map(\.definition) == instance.checks.map(\.definition)
        else { return note([["change": "registered"]], of: name) }
        guard old.isDraining == instance.isDraining else {
            return note([["change": instance.isDraining ? "draining" : "undrained"]], of: name)
        }
        let changed = zip(old.checks, instance.checks).filter {
            $0.status != $1.status || $0.reason ?? "" != $1.reason ?? ""
        }
        note(
            changed.map { ["change": "status", "check": $1.name, "status": $1.status, "reason": $1.reason] }, of: name)
    }

    mutating func deregister(_ name: InstanceName, reason: String) {
        touch(instances.removeValue(forKey: name)?.lease)
        note([["change": "removed", "reason": reason]], of: name)
    }

    private mutating func note(_ changes: [JSON], of name: InstanceName) {
        let common: JSON = ["revision": nextRevision, "instance": name.id, "time_ms": wallMilliseconds]
        draft.instanceEvents.append((name.service, changes.map { $0 + common }))
    }

    // MARK: Reads

    func document(ofService request: APIRequest) -> JSON {
        let showsAll = request.flag("all")
        let selected = instances.filter { name, instance in
            let isSelected =
                request.flag("draining")
                ? instance.isDraining && (instance.status != "failing" || showsAll) : instance.isListed || showsAll
            return name.service == request.names[0] && isSelected
                && request["zone"].map { instance.content["zone"] == .string($0) } ?? true
                && request["tag"].map { instance.content["tags"]?.elements.contains(.string($0)) == true } ?? true
        }
        let documents = selected.sorted { $0.key < $1.key }.map {
            $1.document(id: $0.id) + ["listed": showsAll ? $1.isListed : nil]
        }
        return ["service": request.names[0], "revision": revision, "instances": documents]
    }

    private func readService(_ request: APIRequest) -> ModelReply {
        if request.flag("watch") { return .stream }
        if request.flag("changes") {
            let events = archive.revisions(after: floor - 1, through: revision).flatMap(\.revision.instanceEvents)
            let changes = events.filter { $0.service == request.names[0] }.reversed().flatMap(\.changes)
            let shown = Array(changes.prefix(request.number("limit") ?? 100))
            return ModelReply(200, ["service": request.names[0], "revision": revision, "changes": shown])
        }
        // The tag is opaque. The generator repeats it with the ids and revisions that it came with.
        let document = document(ofService: request)
        var reply = ModelReply(200, document)
        if request.header("If-None-Match") == "*" || request.cursor?.after == document.instanceRevisions {
            reply = ModelReply(304, .bytes([]))
        }
        reply.headers["etag"] = .any
        return reply
    }

    private func listServices(_ request: APIRequest) -> ModelReply {
        let all = instances.sorted { $0.key < $1.key }
        let listed = all.filter(\.value.isListed)
        switch request["format"] {
        case "prometheus": return ModelReply(200, listed.map(ClusterModel.prometheusTarget).json)
        case "traefik":
            let services = Dictionary(grouping: listed, by: \.key.service).mapValues { group -> JSON in
                let servers: [JSON] = group.map { ["url": "http://" + $1.authority, "weight": $1.specialWeight] }
                return ["loadBalancer": ["servers": servers] as JSON]
            }
            return ModelReply(200, listed.isEmpty ? [:] : ["http": ["services": JSON.object(services)] as JSON])
        default:
            let groups = Dictionary(grouping: all, by: \.key.service).sorted { $0.key + "/" < $1.key + "/" }
            let entries: [JSON] = groups.map { name, group in
                let unhealthy = group.count { !$1.isDraining && !$1.isListed }
                return [
                    "name": name, "instances": group.count(where: \.value.isListed),
                    "unhealthy": unhealthy > 0 ? unhealthy : nil,
                ]
            }
            return ModelReply(200, ["revision": revision, "services": entries])
        }
    }

    private static func prometheusTarget(_ name: InstanceName, _ instance: ModelInstance) -> JSON {
        let tags = instance.content["tags"]?.elements.compactMap(\.string) ?? []
        var labels: [String: JSON?] = [
            "instance": name.id.json, "service": name.service.json, "zone": instance.content["zone"],
            "tags": tags.isEmpty ? nil : ",\(tags.joined(separator: ",")),".json,
            "weight": instance.specialWeight.map { "\($0)".json },
        ]
        for (key, value) in (instance.content["metadata"]?.members ?? [:]).sorted(by: { $0.key < $1.key }) {
            labels["metadata_" + String(key.map { $0.isLetter || $0.isNumber ? $0 : "_" })] = value
        }
        let prefixed = labels.reduce(into: [String: JSON]()) { $0["__meta_concord_" + $1.key] = $1.value }
        return ["labels": JSON.object(prefixed), "targets": [instance.authority]]
    }
}

extension JSON {
    /// What the entity tag of a service's list stands for.
    var instanceRevisions: String {
        (self["instances"]?.elements ?? []).map { "\($0["id"] ?? .null)\($0["revision"] ?? .null)" }.joined()
    }
}
