// The tree as ZooKeeper's clients see it.

enum ZooKeeperFailure: Int, Error {
    case noSpace = -1
    case notAttempted = -2
    case marshallingError = -5
    case unimplemented = -6
    case badArguments = -8
    case noNode = -101
    case noAuth = -102
    case badVersion = -103
    case noChildrenForEphemerals = -108
    case nodeExists = -110
    case notEmpty = -111
    case invalidACL = -114
    case authFailed = -115
    case noWatcher = -121
    case reconfigDisabled = -123
    case overQuota = -125

    var name: String { self == .noSpace ? "quotaExceeded" : "\(self)" }
}

/// What the model knows about a connection.
struct ZooKeeperCaller {
    /// It proves `ACLEntry.user`.
    static let password = "ann:secret"

    var session: Int
    var address: String
    /// That password, or a bearer token.
    var credentials: String?
    var containerDelayMilliseconds: Int

    var token: String? { credentials == Self.password ? nil : credentials }
    /// Its identity in the scheme `digest`.
    var digest: String? {
        credentials.map {
            token == nil ? ACLEntry.user : ACLEntry.identity(ofToken: String($0.split(separator: "_")[1]))
        }
    }

    func isGranted(anyOf permissions: Int, by acl: [ACLEntry]) -> Bool {
        acl.contains {
            $0.permissions & permissions != 0 && ($0.scheme == "world" || $0.covers(address) || $0.id == digest)
        }
    }
}

extension ClusterModel {
    typealias Step = ZooKeeperRequest.Step

    func isLive(session: Int, attachment: Int? = nil) -> Bool {
        guard let lease = leases[session], lease.isRenewable, let current = lease.attachment else { return false }
        return current == attachment ?? current && caller(showing: lease.writer) != nil
    }

    func allows(_ client: ZooKeeperCaller, _ level: String, _ path: String) -> Bool {
        // Only a right on the whole tree covers a path without the leading slash.
        allows(caller(showing: client.token), "kv", level, path.first == "/" ? path : "/")
    }

    /// A token with the admin right takes the place of ZooKeeper's superuser.
    private func grants(_ permissions: Int, by node: ModelNode, to client: ZooKeeperCaller, on path: String) -> Bool {
        client.isGranted(anyOf: permissions, by: node.attributes.acl)
            || caller(showing: client.token)?.id != nil && allows(client, "admin", path)
    }

    /// Runs the steps of one request in one revision, or not at all.
    mutating func write(_ steps: [Step], isMulti: Bool, as caller: ZooKeeperCaller) -> ZooKeeperPacket {
        let kept = keepingIfNetEffectFits { model -> ZooKeeperPacket? in
            let before = model.revision
            let reply = model.writeInOrder(steps, isMulti: isMulti, as: caller)
            return model.revision > before ? reply : nil
        }
        return kept ?? writeInOrder(steps, isMulti: isMulti, as: caller)
    }

    private mutating func writeInOrder(_ steps: [Step], isMulti: Bool, as caller: ZooKeeperCaller) -> ZooKeeperPacket {
        var (changed, body) = (self, [UInt8]())
        for (position, step) in steps.enumerated() {
            do {
                let path = try changed.withinBudgets(else: ZooKeeperFailure.overQuota) {
                    model throws(ZooKeeperFailure) in try model.run(step, as: caller)
                }
                if isMulti {
                    body += JuteCoding.header(step.isCreation && step.code != .create ? 15 : step.code.rawValue)
                }
                if step.isCreation { body += JuteCoding.text(path) }
                if ![.create, .delete, .check].contains(step.code) { body += changed.stat(of: path) }
            } catch {
                return failure(error, at: position, of: steps, isMulti: isMulti)
            }
        }
        self = changed
        if !draft.events.isEmpty { commit() }
        return ZooKeeperPacket(xid: 0, zxid: revision, body: isMulti ? body + JuteCoding.endOfMulti : body)
    }

    func failure(_ failure: ZooKeeperFailure, at position: Int, of steps: [Step], isMulti: Bool) -> ZooKeeperPacket {
        guard isMulti else { return ZooKeeperPacket(xid: 0, zxid: revision, error: failure.rawValue) }
        let codes = steps.indices.map { $0 < position ? 0 : ($0 == position ? failure : .notAttempted).rawValue }
        return ZooKeeperPacket(
            xid: 0, zxid: revision,
            body: codes.flatMap { JuteCoding.header(-1, error: $0) + JuteCoding.int($0) } + JuteCoding.endOfMulti)
    }

    /// Returns the reply to a write that lacks a right, and therefore stays out of the log.
    func denial(of steps: [Step], isMulti: Bool, as caller: ZooKeeperCaller) -> ZooKeeperPacket? {
        guard let position = steps.firstIndex(where: { (try? acl(of: $0, caller)) != nil && !hasRight(to: $0, caller) })
        else {
            return nil
        }
        let step = steps[position]
        // Clients create each ancestor of their path, and ignore only this error.
        let isAncestor =
            step.isCreation && !step.isSequential && isOnPath(step.path, of: caller) && nodes[step.path] != nil
        return failure(isAncestor ? .nodeExists : .noAuth, at: position, of: steps, isMulti: isMulti)
    }

    private func hasRight(to step: Step, _ caller: ZooKeeperCaller) -> Bool {
        allows(caller, step.code == .check ? "read" : "write", step.target)
    }

    private func isOnPath(_ path: String, of client: ZooKeeperCaller) -> Bool {
        (caller(showing: client.token)?.roles ?? []).flatMap { access.roles[$0] ?? [] }.contains { right in
            let prefix = right["prefix"]?.string ?? ""
            return right["scope"] == .string("kv") && (path == "/" || String(prefix.dropLast()).isBelow(path))
        }
    }

    /// Makes the checks that need no state, and returns the ACL that the step sets.
    private func acl(of step: Step, _ caller: ZooKeeperCaller) throws(ZooKeeperFailure) -> [ACLEntry] {
        if let defect = step.defect { throw defect }
        guard !step.acl.isEmpty, caller.digest != nil || !step.acl.contains(where: { $0.scheme == "auth" }) else {
            throw .invalidACL
        }
        return step.acl.reduce(into: []) { if !$0.contains($1) { $0.append($1) } }.map { (entry: ACLEntry) in
            guard entry.scheme == "auth", let digest = caller.digest else { return entry }
            return ACLEntry(permissions: entry.permissions, scheme: "digest", id: digest)
        }
    }

    /// - Parameter target: the node that is written, if it is a child.
    @discardableResult
    private func node(_ path: String, needing permissions: Int, _ caller: ZooKeeperCaller, for target: String? = nil)
        throws(ZooKeeperFailure) -> ModelNode
    {
        guard let node = nodes[path] else { throw .noNode }
        guard permissions == 0 || grants(permissions, by: node, to: caller, on: target ?? path) else { throw .noAuth }
        return node
    }

    /// - Returns: the path of the node that the step concerns.
    private mutating func run(_ step: Step, as caller: ZooKeeperCaller) throws(ZooKeeperFailure) -> String {
        func check(version: Int) throws(ZooKeeperFailure) {
            guard step.version == -1 || step.version == version else { throw .badVersion }
        }
        let (path, acl) = (step.path, try acl(of: step, caller))
        guard hasRight(to: step, caller) else { throw .noAuth }
        switch step.code {
        case .check: try check(version: node(path, needing: 1, caller).attributes.valueVersion)
        case .delete:
            try node(path.parent ?? "/", needing: 8, caller, for: path)
            let old = try node(path, needing: 0, caller)
            try check(version: old.attributes.valueVersion)
            guard old.childrenCount == 0 else { throw .notEmpty }
            guard locks(guarding: path, andBelow: false).isEmpty, !isHeld(path) else { throw .noAuth }
            remove(path)
        case .setData:
            let old = try node(path, needing: 2, caller)
            try check(version: old.attributes.valueVersion)
            try checkStorable(path, step.value)
            store(path, step.value, lease: old.lease, lifetime: old.lifetime, attributes: writtenAttributes(of: old))
        case .setACL:
            let old = try node(path, needing: 16, caller)
            var attributes = old.attributes
            try check(version: attributes.aclVersion)
            try checkStorable(path, old.value)
            attributes.acl = acl
            attributes.aclVersion += 1
            store(
                path, old.value, lease: old.lease, lifetime: old.lifetime, attributes: attributes, changesOnlyACL: true)
        default: return try create(step, acl: acl, caller)
        }
        return path
    }

    private mutating func create(_ step: Step, acl: [ACLEntry], _ caller: ZooKeeperCaller) throws(ZooKeeperFailure)
        -> String
    {
        let parent = try node(step.path.parent ?? "/", needing: 4, caller, for: step.target)
        let path =
            step.path
            + (step.isSequential ? "\(parent.attributes.sequenceBase + parent.createdCount)".padded(to: 10) : "")
        guard nodes[path] == nil else { throw .nodeExists }
        guard parent.lease == nil else { throw .noChildrenForEphemerals }
        try checkStorable(path, step.value)
        var attributes = newAttributes
        attributes.acl = acl
        let isContainer = step.code == .createContainer
        let lifetime = ModelNode.Lifetime(
            isContainer: isContainer,
            milliseconds: isContainer ? caller.containerDelayMilliseconds : step.ttlMilliseconds)
        store(
            path, step.value, lease: step.isEphemeral ? caller.session : nil,
            lifetime: isContainer || step.code == .createTTL ? lifetime : nil, attributes: attributes)
        return path
    }

    private func checkStorable(_ path: String, _ value: [UInt8]?) throws(ZooKeeperFailure) {
        // The protocol has no place for a fencing token.
        guard locks(guarding: path, andBelow: false).isEmpty, !isHeld(path) else { throw .noAuth }
        guard (try? checkSize(of: path, value)) != nil else { throw .badArguments }
        guard nodes[path] != nil || quotasAllow(creating: [path]) else { throw .overQuota }
        guard nodes[path] != nil || (try? checkRoom(forNodes: 1)) != nil else { throw .noSpace }
    }

    // MARK: Reads

    /// The root has one more child, `/zookeeper`, which counts as no creation.
    private func stat(of path: String) -> [UInt8] {
        guard let node = nodes[path] else { return [] }
        let (attributes, builtIn) = (node.attributes, path == "/" ? 1 : 0)
        let childVersion = 2 * (attributes.sequenceBase + node.createdCount) - node.childrenCount - builtIn
        let longs = [node.createRevision, attributes.valueRevision, attributes.createdAt, attributes.modifiedAt].map(
            JuteCoding.long)
        let versions = [attributes.valueVersion, childVersion, attributes.aclVersion].map(JuteCoding.int)
        let counts = [node.value?.count ?? 0, node.childrenCount + builtIn].map(JuteCoding.int)
        return [
            longs.flat, versions.flat, JuteCoding.long(node.lease ?? 0), counts.flat,
            JuteCoding.long(node.childRevision),
        ].flat
    }

    func read(_ code: ZooKeeperRequest.Code, _ path: String, watches: Bool, as caller: ZooKeeperCaller)
        throws(ZooKeeperFailure) -> [UInt8]
    {
        guard allows(caller, "read", path) else {
            // Clients look for each ancestor of their path before they create it.
            guard code == .exists, !watches, isOnPath(path, of: caller) else { throw .noAuth }
            try node(path, needing: 0, caller)
            return [UInt8](repeating: 0, count: 68)
        }
        if ["/zookeeper", "/zookeeper/quota"].contains(path) {
            return builtIn(code, hasChildren: path == "/zookeeper")
        }
        let node = try node(path, needing: code == .exists && !access.isEnabled ? 0 : code == .getACL ? 17 : 1, caller)
        switch code {
        case .getData: return JuteCoding.buffer(path == "/" ? [] : node.value) + stat(of: path)
        case .getChildren, .getChildren2:
            let names = nodes.listing(of: path, isRecursive: false).map {
                String($0.key.dropFirst(path.child("").count))
            }
            return JuteCoding.list(((path == "/" ? ["zookeeper"] : []) + names).map(JuteCoding.text))
                + (code == .getChildren ? [] : stat(of: path))
        case .getACL:
            let acl = node.attributes.acl
            let isMasked = !grants(16, by: node, to: caller, on: path)
            let shown = acl.map {
                isMasked && $0.scheme == "digest"
                    ? ACLEntry(permissions: $0.permissions, scheme: "digest", id: $0.id.prefix { $0 != ":" } + ":x")
                    : $0
            }
            return JuteCoding.list(shown.map(\.bytes)) + stat(of: path)
        case .getAllChildrenNumber:
            return JuteCoding.int(nodes.listing(of: path, isRecursive: true).count + (path == "/" ? 3 : 0))
        default: return stat(of: path)
        }
    }

    /// Reads one of the nodes that ZooKeeper itself creates.
    private func builtIn(_ code: ZooKeeperRequest.Code, hasChildren: Bool) -> [UInt8] {
        let names = hasChildren ? ["config", "quota"] : []
        func zeros(_ count: Int) -> [UInt8] { [UInt8](repeating: 0, count: count) }
        let stat = [zeros(36), JuteCoding.int(-names.count), zeros(16), JuteCoding.int(names.count), zeros(8)].flat
        return switch code {
        case .getData: JuteCoding.buffer([]) + stat
        case .getChildren, .getChildren2:
            JuteCoding.list(names.map(JuteCoding.text)) + (code == .getChildren ? [] : stat)
        case .getAllChildrenNumber: JuteCoding.int(names.count)
        default: stat
        }
    }
}
