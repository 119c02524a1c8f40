// The replies and notifications of one ZooKeeper connection, in their order.

extension HistoryChecker {
    func caller(on conversation: ZooKeeperConversation) -> ZooKeeperCaller {
        ZooKeeperCaller(
            session: conversation.session?.id ?? 0, address: conversation.address,
            credentials: conversation.credentials,
            containerDelayMilliseconds: history.containerDelayMilliseconds)
    }

    func check(_ conversation: ZooKeeperConversation) -> String? {
        if let complaint = checkGreeting(of: conversation) ?? checkClose(of: conversation) { return complaint }
        let caller = caller(on: conversation)
        var watches = ZooKeeperWatches()
        var previous = 0
        var pending: [(packet: ZooKeeperPacket, moment: Moment)] = []
        for call in conversation.calls {
            let (start, end) = (
                max(call.sent.time, previous), call.reply?.moment.time ?? conversation.closed?.time ?? 0
            )
            if isTimed(conversation, from: call.sent.time, to: end), end > start + history.slack {
                return "\(call.request) at \(call.sent.time) µs is \((end - start) / 1000) ms late"
            }
            guard let (reply, _) = call.reply else { break }
            previous = end
            if call.request.name == "connect" { continue }
            if case .malformed(_, _, .unimplemented) = call.request {
                return reply == ZooKeeperPacket(xid: 0, zxid: -1, error: -6) ? nil : "\(reply) is no refusal"
            }
            if case .auth = call.request {
                guard isRight(reply, toLogin: call) else { return "\(call.request) at \(end) µs gets \(reply)" }
                // The reply has no zxid, so the next one accounts for the notifications.
                pending += call.notifications
                continue
            }
            if reply.zxid < watches.revision {
                return "\(reply) at \(end) µs goes back in time"
            }
            watches.advance(through: reply.zxid, in: archive, as: caller)
            if let complaint = check(reply, to: call, &watches, as: caller) {
                return "\(call.request) at \(end) µs: \(complaint)"
            }
            if let complaint = check(pending + call.notifications, of: conversation, &watches) { return complaint }
            pending = []
            // Closing a session ends its watches.
            if call.request.name == "closeSession" { return nil }
            if let missing = watches.due.first(where: { !$0.isOptional }) {
                return "\(missing.packet) must precede the reply at \(end) µs"
            }
            watches.due = []
        }
        return checkLast(pending + conversation.notifications, of: conversation, watches, as: caller)
    }

    /// Checks what has followed the last reply. The notifications of `setWatches` precede its reply, so the connection
    /// may have broken between them.
    private func checkLast(
        _ notifications: [(packet: ZooKeeperPacket, moment: Moment)], of conversation: ZooKeeperConversation,
        _ watches: ZooKeeperWatches, as caller: ZooKeeperCaller
    ) -> String? {
        func complaint(_ watches: ZooKeeperWatches) -> String? {
            var watches = watches
            watches.advance(through: archive.revisions.count - 1, in: archive, as: caller)
            return check(notifications, of: conversation, &watches)
        }
        guard let found = complaint(watches) else { return nil }
        guard let call = conversation.calls.first(where: { $0.reply == nil }),
            call.request.name.hasPrefix("setWatches"), let last = notifications.last?.moment.index
        else { return found }
        let isExplained = versions[min(call.sent.index, last)...last].contains { model in
            var trial = watches
            trial.advance(through: max(model.revision, watches.revision), in: archive, as: caller)
            return (try? trial.serve(call.request, from: model, as: caller)) != nil && complaint(trial) == nil
        }
        return isExplained ? nil : found
    }

    private func isRight(_ reply: ZooKeeperPacket, toLogin call: ZooKeeperExchange) -> Bool {
        guard case .auth(let scheme, let credentials) = call.request, let moment = call.reply?.moment else {
            return false
        }
        let isToken = scheme == "digest" && credentials != ZooKeeperCaller.password
        return versions[call.sent.index...moment.index].contains { version in
            var model = version
            if reply.error != 0 { model.clock = max(model.clock, moment.clock) }
            let isRefused = call.request.isLast || isToken && model.caller(showing: credentials) == nil
            return reply == ZooKeeperPacket(xid: 0, zxid: 0, error: isRefused ? -115 : 0)
        }
    }

    private func isTimed(_ conversation: ZooKeeperConversation, from start: Int, to end: Int) -> Bool {
        !conversation.isHindered && conversation.flaw == nil && !history.mayShed && isCalm(from: start, to: end)
    }

    private func check(
        _ notifications: [(packet: ZooKeeperPacket, moment: Moment)], of conversation: ZooKeeperConversation,
        _ watches: inout ZooKeeperWatches
    ) -> String? {
        for (packet, moment) in notifications {
            watches.due = Array(watches.due.drop { $0.isOptional && $0.packet != packet })
            guard watches.due.first?.packet == packet else {
                return "\(packet) at \(moment.time) µs must be \(watches.due.prefix(1))"
            }
            watches.due.removeFirst()
            let asked = conversation.calls.last {
                $0.sent.time <= moment.time && $0.request.name.hasPrefix("setWatches")
            }
            let due = max(archive.revisions[packet.zxid].committedAt, asked?.sent.time ?? 0)
            if isTimed(conversation, from: due, to: moment.time), moment.time > due + history.slack {
                return "\(packet) is late"
            }
        }
        return nil
    }

    private func check(
        _ reply: ZooKeeperPacket, to call: ZooKeeperExchange, _ watches: inout ZooKeeperWatches,
        as caller: ZooKeeperCaller
    )
        -> String?
    {
        if let execution = call.execution { return execution == reply ? nil : "\(reply) must be \(execution)" }
        let isLocal = ["ping", "whoAmI", "checkWatches", "removeWatches", "malformed"].contains(call.request.name)
        let last = call.reply?.moment.index ?? 0
        if case .write(let steps, let isMulti) = call.request, !isCalm(from: call.sent.time, to: call.sent.time) {
            // The disks are full.
            let position = steps.firstIndex { $0.code != .delete && $0.code != .check } ?? steps.count
            var refusal = versions[last].failure(.noSpace, at: position, of: steps, isMulti: isMulti)
            refusal.zxid = reply.zxid
            if refusal == reply { return nil }
        }
        var expected: ZooKeeperPacket?
        for model in versions[(isLocal ? 0 : call.sent.index)...last] where model.revision == reply.zxid {
            var (trial, packet) = (watches, ZooKeeperPacket(xid: 0, zxid: model.revision))
            do { packet.body = try trial.serve(call.request, from: model, as: caller) } catch {
                packet.error = error.rawValue
            }
            expected = packet
            if case .write(let steps, let isMulti) = call.request {
                expected = model.denial(of: steps, isMulti: isMulti, as: caller)
            }
            if call.request.name == "closeSession", model.leases[caller.session] != nil { expected = nil }
            guard expected == reply else { continue }
            watches = trial
            return nil
        }
        return "\(reply) must be \(expected.map { "\($0)" } ?? "another state's, or in the log")"
    }

    private func checkGreeting(of conversation: ZooKeeperConversation) -> String? {
        let call = conversation.calls[0]
        guard case .connect(let wanted, let password, let timeout, let zxid) = call.request,
            let session = conversation.session,
            let last = call.reply?.moment.index
        else { return nil }
        guard conversation.flaw == nil, wanted != 0 || zxid <= versions[last].revision else {
            return "\(call.request) must be turned away"
        }
        let isKnown = history.zooKeeper.contains {
            $0 !== conversation && $0.session?.id == wanted && $0.session?.password == password
        }
        let isRight = versions[call.sent.index...last].contains { model in
            guard session.id != 0 else { return wanted != 0 && !(isKnown && model.isLive(session: wanted)) }
            guard model.isLive(session: session.id),
                model.leases[session.id]?.ttlMilliseconds == session.timeoutMilliseconds
            else { return false }
            guard wanted == 0 else { return isKnown && session.id == wanted }
            let range = APIHistory.sessionMilliseconds
            return session.id > versions[call.sent.index].revision
                && versions[call.sent.index...last].contains {
                    session.timeoutMilliseconds
                        == max(min(timeout, range.upperBound), range.lowerBound, $0.setting("lease_ttl_min_ms"))
                }
        }
        return isRight ? nil : "\(call.request) at \(call.sent.time) µs gets \(session)"
    }

    /// The protocol has few errors, so a member often closes a connection instead. A healthy one needs a reason.
    private func checkClose(of conversation: ZooKeeperConversation) -> String? {
        guard conversation.isClosedByMember, let closed = conversation.closed, let last = conversation.calls.last,
            isTimed(conversation, from: conversation.calls[0].sent.time, to: closed.time),
            conversation.session?.id != 0,
            !last.request.isLast
        else { return nil }
        if case .connect(0, _, _, 1 << 40) = conversation.calls[0].request { return nil }
        let (model, first) = (versions[closed.index], versions[conversation.calls[0].sent.index])
        // Without a right, or with a history that is too short for the watches.
        guard !model.access.isEnabled, model.floor <= 1, model.settings == first.settings else { return nil }
        guard case .connect(let wanted, _, _, _) = conversation.calls[0].request else { return nil }
        let id = conversation.session?.id ?? wanted
        let hasMoved = history.zooKeeper.contains { other in
            guard id != 0, other !== conversation, case .connect(id, _, _, _) = other.calls[0].request else {
                return false
            }
            return other.calls[0].sent.time >= conversation.calls[0].sent.time - history.slack
        }
        // Another client may end a session even before its own has learned the id.
        let ids = id != 0 ? [id] : sessions.filter { $0 > first.revision && $0 <= model.revision }
        let timeout = conversation.session?.timeoutMilliseconds
        let isSilent = timeout.map { closed.time >= last.sent.time + $0 * 980 - 20_000 } ?? false
        guard ids.allSatisfy({ model.isLive(session: $0) }), !hasMoved, !isSilent else { return nil }
        return "the member has closed the connection at \(closed.time) µs without a reason"
    }

    func check(_ command: CommandConversation) -> String? {
        guard command.isClosedByMember, let closed = command.closed, command.flaw == nil,
            !command.isHindered, isCalm(from: command.sent.time, to: closed.time)
        else { return nil }
        let (word, answer) = (command.word, command.answer.text)
        let isRight = versions[command.sent.localIndex...closed.index].contains { model in
            let (zxid, count) = (String(model.revision, radix: 16), model.nodesCount + 1)
            let summary = ["Zookeeper version: 3.9", "\nZxid: 0x\(zxid)\nMode: ", "\nNode count: \(count)\n"]
            let parts = [
                "ruok": ["imok"], "isro": ["rw"], "kill": ["not in the whitelist"], "srvr": summary,
                "stat": summary + ["Clients:\n", " /\(command.address):0["], "cons": [" /\(command.address):0["],
                "envi": ["zookeeper.version=3.9"], "wchs": ["Total watches:"],
                "conf": ["minSessionTimeout=\(APIHistory.sessionMilliseconds.lowerBound)\n"],
                "mntr": ["zk_znode_count\t\(count)\n"]
                    + (answer.contains("state\tleader") ? ["zk_synced_followers"] : ["zk_server_state"]),
            ]
            let isAllowed =
                ["ruok", "isro", "kill"].contains(word) || model.allows(model.caller(showing: nil), "cluster", "read")
            return (isAllowed ? parts[word, default: []] : ["needs the right"]).allSatisfy { answer.contains($0) }
        }
        return isRight ? nil : "\(word) at \(command.sent.time) µs gets \(answer)"
    }
}
