import ConcordGateway
import ConcordScripted
import ConcordSimulator

// Sends requests, and predicts their replies. An episode says which requests fail, and the model knows the rest.

extension ZooKeeperEpisode {
    typealias Link = ZooKeeperLink
    typealias Write = ZooKeeperWrite

    /// ZooKeeper's `EventType`.
    enum Event: Int {
        case created = 1
        case deleted, dataChanged, childrenChanged
    }

    // MARK: Connections

    /// Each client is in a network of its own, unless it is on the machine of another.
    func accept(excess: OverloadReason? = nil, beside other: Link? = nil) -> Link {
        let address = other?.address ?? "10.\(cluster.links.count).0.1"
        let origin =
            other?.channel.origin ?? Channel.Origin(address: chance(20) ? "::ffff:" + address : address, excess: excess)
        let link = Link(cluster.port.connect(toZooKeeper: true, from: origin), address: address)
        link.session.password = surroundings.lastRandomBytes
        cluster.links.append(link)
        cluster.member.hasInput = true
        return link
    }

    /// Sends a connect request, which has 45 bytes unless it is padded.
    func greet(on link: Link, timeout: Int = 30_000, resuming old: Link? = nil, zxid: Int = 0, bytes: Int = 45) {
        let password = old?.session.password ?? Jute.repeated([0], 16)
        link.unsent += Jute.greeting(
            timeout: timeout, session: old?.session.id ?? 0, password: password, zxid: zxid, padding: bytes - 45)
        counts.packets += 1
    }

    func expectNewSession(on link: Link, timeout: Int = 30_000) {
        revision += 1
        audit("openSession", "", "ok", at: revision, on: link)
        expectSession((revision, link.session.password, timeout), on: link)
    }

    func expectSession(_ session: (id: Int, password: [UInt8], timeout: Int), on link: Link) {
        link.session = session
        link.expected += Jute.buffer(
            Jute.join(Jute.int(0), Jute.int(session.timeout), Jute.long(session.id), Jute.buffer(session.password), [0])
        )
        count(.other, .ok)
    }

    func connect(_ accepted: Link? = nil, timeout: Int = 30_000) throws -> Link {
        let link = accepted ?? accept()
        greet(on: link, timeout: timeout)
        expectNewSession(on: link, timeout: timeout)
        try check()
        return link
    }

    func disconnect(_ link: Link, isAbrupt: Bool = true) {
        if isAbrupt {
            gateway.close(link.channel)
        } else {
            link.channel.hasInputEnded = true
            cluster.port.receive([], on: link.channel)
        }
        link.mustBeClosed = true
        cluster.member.hasInput = true
    }

    func expectDrop(of link: Link, because reason: String) {
        link.expectedLines.append("zookeeper_client_dropped: " + reason)
        link.mustBeClosed = true
    }

    // MARK: Packets

    func send(_ call: ZooKeeperCall, _ body: [UInt8] = [], on link: Link) {
        link.xids.sent += 1
        trace?("\(link.address) sends \(call) as \(link.xids.sent): \(Array(body.prefix(24)))")
        link.unsent += Jute.request(call, xid: link.xids.sent, body)
        counts.packets += 1
    }

    func expect(
        _ call: ZooKeeperCall, _ code: ZooKeeperCode = .ok, _ body: [UInt8] = [], zxid: Int? = nil, on link: Link
    ) {
        link.xids.answered += 1
        link.expected += Jute.join(
            Jute.int(body.count + 16), Jute.int(link.xids.answered), Jute.long(zxid ?? revision),
            Jute.int(code.rawValue), body)
        count(call, code)
    }

    func count(_ call: ZooKeeperCall, _ code: ZooKeeperCode, times: Int = 1) {
        counts.replies[call, default: [:]][code, default: 0] += times
    }

    func ping(on link: Link) {
        send(.ping, on: link)
        expect(.ping, on: link)
    }

    // MARK: Reads and watches

    func read(
        _ call: ZooKeeperCall, _ path: String, watches: Bool = false, on link: Link, _ code: ZooKeeperCode = .ok
    ) {
        send(call, Jute.text(path) + [watches ? 1 : 0], on: link)
        if code == .noAuth { audit("\(call)", path, "noAuth", on: link) }
        if watches, code == .ok || code == .noNode && call == .exists {
            link.watches[path, default: []].insert(call == .exists || call == .getData ? .data : .children)
        }
        expect(call, code, code == .ok ? answer(call, path) : [], on: link)
    }

    func answer(_ call: ZooKeeperCall, _ path: String) -> [UInt8] {
        guard let node = nodes[path] else { return [] }
        return switch call {
        case .getData: Jute.buffer(node.value) + node.stat
        case .getACL: Write.bytes(of: node.acl) + node.stat
        case .getChildren: Jute.list(node.children.map(Jute.text))
        case .getChildren2: answer(.getChildren, path) + node.stat
        case .getAllChildrenNumber: Jute.int(nodes.keys.count { $0.hasPrefix(path + "/") })
        default: node.stat
        }
    }

    func addWatch(_ path: String, isRecursive: Bool = false, on link: Link) {
        send(.addWatch, Jute.text(path) + Jute.int(isRecursive ? 1 : 0), on: link)
        link.watches[path, default: []].insert(isRecursive ? .recursive : .persistent)
        expect(.addWatch, .ok, Jute.int(0), on: link)
    }

    func sendWatches(_ paths: [Link.Watch: [String]], after zxid: Int, on link: Link) {
        let lists = Link.Watch.allCases.map { Jute.list((paths[$0] ?? []).map(Jute.text)) }
        send(.setWatches2, lists.reduce(Jute.long(zxid), +), on: link)
    }

    func expect(_ event: Event, of path: String, on link: Link) {
        link.expected += Jute.buffer(
            Jute.join(
                Jute.int(-1), Jute.long(revision), Jute.int(0), Jute.int(event.rawValue), Jute.int(3), Jute.text(path)))
        counts.notifications += 1
    }

    private func fire(_ event: Event, on path: String) {
        let used: Set<Link.Watch> =
            event == .deleted ? [.data, .children] : event == .childrenChanged ? [.children] : [.data]
        for link in cluster.links where !link.mustBeClosed && !link.watches.isEmpty {
            var isFired = false
            if let own = link.watches[path] {
                isFired = own.contains(.persistent) || !own.isDisjoint(with: used)
                link.watches[path] = own.subtracting(used)
            }
            var ancestor: String? = event == .childrenChanged ? nil : path
            while let next = ancestor, !isFired {
                isFired = link.watches[next]?.contains(.recursive) == true
                ancestor = next == "/" ? nil : split(next).parent
            }
            if isFired, !link.unreadable.contains(path) { expect(event, of: path, on: link) }
        }
    }

    // MARK: Writes

    func write(_ write: Write, on link: Link, _ code: ZooKeeperCode = .ok) {
        self.write([write], on: link, code)
    }

    /// Several writes make a multi, which fails at `position` if it does.
    func write(_ writes: [Write], on link: Link, _ code: ZooKeeperCode = .ok, at position: Int = 0) {
        send(writes, on: link)
        guard code != .ok else { return expectSuccess(of: writes, on: link) }
        for write in writes where gateway.isAuditing { audit("\(write.call)", write.path, "\(code)", on: link) }
        expectFailure(of: writes, code, at: position, on: link)
    }

    func send(_ writes: [Write], on link: Link) {
        guard writes.count > 1 else { return send(writes[0].call, writes[0].bytes, on: link) }
        let body = writes.reduce(into: [UInt8]()) { $0 += Jute.header($1.call.rawValue) + $1.bytes }
        send(.multi, body + Jute.endOfMulti, on: link)
    }

    func expectFailure(of writes: [Write], _ code: ZooKeeperCode, at position: Int = 0, on link: Link) {
        guard writes.count > 1 else { return expect(writes[0].call, code, on: link) }
        let body = Jute.join(
            Jute.repeated(Jute.multiError(0), position), Jute.multiError(code.rawValue),
            Jute.repeated(Jute.multiError(-2), writes.count - position - 1), Jute.endOfMulti)
        expect(.multi, .ok, body, on: link)
    }

    func expectSuccess(of writes: [Write], on link: Link) {
        if writes.contains(where: { $0.call != .check }) { revision += 1 }
        var body: [UInt8] = []
        for write in writes {
            let (path, call) = (apply(write, of: link), write.call)
            if writes.count > 1 { body += Jute.header(call.rawValue) }
            if ![.delete, .check, .setData, .setACL].contains(call) { body += Jute.text(path) }
            if ![.create, .delete, .check].contains(call) { body += nodes[path]?.stat ?? [] }
            guard gateway.isAuditing else { continue }
            let detail = path == write.path ? "" : path
            audit("\(call)", write.path, "ok", at: call == .check ? 0 : revision, detail: detail, on: link)
        }
        expect(
            writes.count > 1 ? .multi : writes[0].call, .ok, writes.count > 1 ? body + Jute.endOfMulti : body, on: link)
    }

    /// - Returns: the path of the node.
    private func apply(_ write: Write, of link: Link) -> String {
        let now = (revision, Int(cluster.replicaTime))
        switch write.call {
        case .check: break
        case .delete: remove(write.path)
        case .setACL:
            nodes[write.path]?.acl = write.storedACL
            nodes[write.path]?.versions.acl += 1
        case .setData:
            nodes[write.path]?.value = write.value
            nodes[write.path]?.modified = now
            nodes[write.path]?.versions.value += 1
            fire(.dataChanged, on: write.path)
        default:
            let (parent, node) = (split(write.path).parent, ZooKeeperNode())
            let isSequential = write.mode == 2 || write.mode == 3
            let path = write.path + (isSequential ? "000000000\(nodes[parent]?.creationsCount ?? 0)".suffix(10) : "")
            (node.created, node.modified, node.childRevision) = (now, now, revision)
            node.value = write.value
            node.acl = write.storedACL
            node.owner = write.mode == 1 || write.mode == 3 ? link.session.id : 0
            nodes[path] = node
            nodes[parent]?.children.append(split(path).name)
            nodes[parent]?.creationsCount += 1
            nodes[parent]?.childRevision = revision
            fire(.created, on: path)
            fire(.childrenChanged, on: parent)
            return path
        }
        return write.path
    }

    func remove(_ path: String) {
        let (parent, name) = split(path)
        nodes[path] = nil
        nodes[parent]?.children.removeAll { $0 == name }
        nodes[parent]?.childRevision = revision
        fire(.deleted, on: path)
        fire(.childrenChanged, on: parent)
    }

    private func split(_ path: String) -> (parent: String, name: String) {
        let slash = path.lastIndex(of: "/") ?? path.startIndex
        return (slash == path.startIndex ? "/" : String(path[..<slash]), String(path[slash...].dropFirst()))
    }
}
