// The requests of ZooKeeper's clients, on the same nodes as the others.

extension RequestGenerator {
    /// Starts a connection, which mostly resumes the session of an earlier one.
    package func connect(after previous: ZooKeeperConversation?, at moment: Moment) -> ZooKeeperConversation {
        let conversation = ZooKeeperConversation()
        var (session, password) = (0, [UInt8](repeating: 0, count: 16))
        if let old = previous?.session, old.id != 0, chance(85) {
            (session, password) = (old.id, chance(95) ? old.password : password)
        }
        let (timeout, zxid) = (pick([1, 700, 1000, 9000]), chance(3) ? 1 << 40 : pick([0, known.revision]))
        conversation.send(
            .connect(session: session, password: password, timeoutMilliseconds: timeout, lastZxid: zxid), at: moment)
        return conversation
    }

    package func command(at moment: Moment) -> CommandConversation {
        CommandConversation(
            pick(["ruok", "srvr", "stat", "mntr", "isro", "envi", "conf", "cons", "wchs", "kill"]), at: moment)
    }

    /// - Parameter restoresOneWatch: a member that is short of time would set several at different revisions.
    package func sendRequest(on conversation: ZooKeeperConversation, restoresOneWatch: Bool, at moment: Moment) {
        if conversation.calls.count == 1 {
            // Other clients renew, evict and revoke sessions, and attach nodes to them.
            if chance(15) { known.leases.append((conversation.session?.id ?? 1).leaseText) }
            // A limit on the rate would delay the replies.
            let token = recent(known.bearerTokens.filter { !$0.hasPrefix("concord_\(Self.limitedToken)_") })
            if let credentials = maybe(60, token) ?? maybe(usesACLs ? 50 : 0, ZooKeeperCaller.password) {
                return conversation.send(.auth(scheme: "digest", credentials: credentials), at: moment)
            }
        }
        let (path, kinds) = (chance(10) ? "/" : path(), ZooKeeperRequest.WatchKind.allCases)
        let request: ZooKeeperRequest
        switch below(104) {
        case 0..<32: request = .write([step(isInMulti: false)], isMulti: false)
        case 32..<42: request = .write(some(1...4) { step(isInMulti: true) }, isMulti: true)
        case 42..<70:
            request = .read(pick([.exists, .getData, .getChildren, .getChildren2]), path: path, watches: chance(65))
        case 70..<75: request = .read(pick([.getACL, .getAllChildrenNumber]), path: path, watches: false)
        case 75..<78: request = .multiRead(some(1...3) { (pick([.getData, .getChildren]), self.path()) })
        case 78..<80: request = .sync(path: path)
        case 80..<83: request = .getEphemerals(prefix: pick(["", "/a", "/b/"]))
        case 83..<88: request = .addWatch(path: path, isRecursive: chance(50))
        case 88..<92: request = .findWatches(path: path, type: pick([1, 2, 3, 3, 4, 5]), removes: chance(60))
        case 92..<96:
            let list = some(1...(restoresOneWatch ? 1 : 4)) { (kind: pick(kinds), path: self.path()) }
            request = .setWatches(
                after: chance(50) ? conversation.lastZxid : revision(),
                kinds.flatMap { kind in list.filter { $0.kind == kind } })
        case 96: request = .whoAmI
        case 97: request = .closeSession
        case 98, 99: request = malformedPacket()
        case 100: request = .auth(scheme: pick(["ip", "ip", "x509", "world", "nonsense"]), credentials: "a")
        case 101:
            request = .read(
                pick([.exists, .getData, .getChildren, .getChildren2, .getAllChildrenNumber]),
                path: pick(["/zookeeper", "/zookeeper/quota", "/zookeeper/x", "a", "/a/", "//"]), watches: false)
        default: request = .ping
        }
        conversation.send(request, at: moment)
    }

    private func step(isInMulti: Bool) -> ZooKeeperRequest.Step {
        let creations: [ZooKeeperRequest.Code] = [.create, .create, .create2, .create2, .createContainer, .createTTL]
        let code = pick(
            creations + [.delete, .delete, .delete, .setData, .setData, .setData, isInMulti ? .check : .setACL])
        var step = ZooKeeperRequest.Step(code: code, path: path())
        if step.isCreation || code == .setData { step.value = maybe(95, value()) }
        if step.isCreation || code == .setACL { step.acl = acl() }
        if step.isCreation {
            step.mode =
                code == .createContainer ? 4 : code == .createTTL ? pick([5, 5, 6]) : pick([0, 0, 0, 1, 1, 2, 3])
            step.ttlMilliseconds = pick([1, 300])
        } else {
            step.version = pick([-1, -1, -1, 0, 1])
        }
        return chance(6) ? spoiled(step, isInMulti: isInMulti) : step
    }

    private func spoiled(_ valid: ZooKeeperRequest.Step, isInMulti: Bool) -> ZooKeeperRequest.Step {
        var step = valid
        step.defect = .badArguments
        let wrongPaths = [
            "/a/", "/a//b", "/a/.", "/..", "/\u{1F}", "/\u{7F}", "/\u{9F}", "/\u{F8FF}", "/\u{FFF0}", "a/b",
        ]
        switch below(4) {
        case 0 where step.isCreation && !isInMulti: step.mode = step.code == .createTTL ? 0 : pick([5, 7, -1])
        case 1 where step.code == .createTTL: step.ttlMilliseconds = pick([0, -1, 1 << 40])
        case 2 where step.isCreation || step.code == .setACL:
            let (scheme, id) = pick([
                ("world", "all"), ("ip", "10.0.0"), ("ip", "10.0.0.0/33"), ("digest", "a"), ("x", "y"),
            ])
            step.acl.append(ACLEntry(permissions: 1, scheme: scheme, id: id))
            step.defect = .invalidACL
        case 0..<3 where !step.isCreation && step.code != .delete: step.path = pick(wrongPaths)
        default: step.path = pick(["a", "/a\u{0}"])
        }
        return step
    }

    private func malformedPacket() -> ZooKeeperRequest {
        let path = JuteCoding.text("/a")
        let (type, body) = pick([
            (4, path), (1, path + JuteCoding.int(9)), (2, JuteCoding.int(-1) + JuteCoding.int(0)),
            (106, path + JuteCoding.int(2)),
            (17, path + JuteCoding.int(pick([0, 6]))), (14, JuteCoding.header(4) + path + [0] + JuteCoding.endOfMulti),
            (14, JuteCoding.header(7) + path + JuteCoding.int(0) + JuteCoding.int(0) + JuteCoding.endOfMulti),
            (14, JuteCoding.header(77)),
            (22, JuteCoding.header(3) + path + [0] + JuteCoding.endOfMulti),
            (101, JuteCoding.long(0) + JuteCoding.int(5)), (16, []), (77, []),
        ])
        return .malformed(
            type: type, body: body, [16: .reconfigDisabled, 77: .unimplemented][type] ?? .marshallingError)
    }

    func acl() -> [ACLEntry] {
        guard usesACLs, chance(30) else { return ACLEntry.open }
        let anyone = ACLEntry(permissions: 1 + below(31), scheme: "world", id: "anyone")
        let user = ACLEntry(permissions: pick([31, 1 + below(31)]), scheme: "digest", id: ACLEntry.user)
        return pick([
            [], [anyone], [anyone, user], [anyone, user, anyone], [user],
            [ACLEntry(permissions: 31, scheme: "auth", id: "")],
            [
                ACLEntry(
                    permissions: 31, scheme: "ip", id: pick(["10.0.0.0/16", "10.0.0.0/27", "10.0.0.9", "10.9.9.9"]))
            ],
        ])
    }
}
