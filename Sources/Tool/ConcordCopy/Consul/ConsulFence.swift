internal import ConcordAPI
internal import ConcordConsul
internal import ConcordModel

/// Names the sessions and machines that still use the side with Consul's keys, and switches the agents away from it.
/// See docs/internals/decisions/0081.
package final class ConsulFence: SourceFence {
    private struct Session {
        let json: GoJSON
        var keys: [Key] = []
        /// When it was last listed.
        var seenAt: UInt64
        var isAlive = true

        var delay: UInt64 { json["LockDelay"].asIndex / 1_000_000 }
        var ttl: UInt64 { DurationText.milliseconds(ArraySlice(json["TTL"].string ?? [])) ?? 0 }

        /// How long its holder may still believe in its locks.
        func wait(at now: UInt64) -> UInt64 { isAlive ? max(delay, ttl) : seenAt + delay - now }
    }

    /// What the operator must know of the locks that have been ended.
    package private(set) var notices: [String] = []
    private let source: ConsulSource
    private let claim: MoveClaim
    private let catalog: CatalogReader
    private var sessions: [String: Session] = [:]
    private var listedAt: UInt64?
    /// What `ConsulSource.lockChanges` was then.
    private var lockChanges = 0
    /// A session that had ended before the first listing may have left a lock delay until then.
    private var blindUntil: UInt64?
    /// Until when each key may be in the lock delay of a session that no listing has shown.
    private var suspects: [Key: UInt64] = [:]
    private var drainedAt: UInt64?
    private var now: UInt64 = 0

    package init(of source: ConsulSource, _ claim: MoveClaim) {
        self.source = source
        self.claim = claim
        catalog = CatalogReader(source.remote)
    }

    private var remote: any RemoteConsul { source.remote }

    /// A session that ends before the word may still have its lock delay afterwards.
    package func tend(now: UInt64) throws(CopyFailure) {
        self.now = now
        noteSuspects()
        let isDue = listedAt.map { now >= $0 + CopyLimits.leaseListMilliseconds } ?? true
        if isDue || lockChanges != source.lockChanges { try list() }
    }

    package func holders(now: UInt64) throws(CopyFailure) -> [Holder] {
        try list()
        let view = remote.isConcord ? CatalogView() : try catalog.read()
        var holders = sessions.sorted { $0.key < $1.key }.map { _, session -> Holder in
            let (name, node) = (session.json["Name"].asText, session.json["Node"].asText)
            let subject = (name.isEmpty ? "a session" : "the session '\(name)'") + " on \(node)"
            let key = session.keys.first?.quotedConsulKey
            guard session.isAlive else {
                return Holder("\(key ?? "a key") is in the lock delay of \(subject)", .isStopped)
            }
            return Holder(
                subject + (key.map { " holds \($0)" } ?? " is alive"),
                view.isAlive(node.lowercased()) ? .goesOn : .isStopped)
        }
        if let blindUntil, now < blindUntil {
            let text = "a lock delay from before this command may last \((blindUntil - now + 999) / 1000) s more"
            holders.append(Holder(text, .isAwaited))
        }
        for (name, node) in view.nodes.sorted(by: { $0.key < $1.key }) where node.hasAgent {
            let services = view.instances.keys.filter { $0.node == name }.map(\.id).sorted()
            guard !node.isServer || !services.isEmpty else { continue }
            guard view.isAlive(name) else {
                // It may only be cut off, or be rebooting.
                holders.append(
                    Holder(
                        "the machine \(node.name) has failed but not left; if it is gone, run 'consul force-leave \(node.name)'",
                        .goesOn))
                continue
            }
            holders.append(
                Holder(
                    node.isServer
                        ? "the server \(node.name) still has the services \(services.joined(separator: ", "))"
                        : "the machine \(node.name) still runs Consul's agent", .goesOn))
        }
        return holders
    }

    package func close(now: UInt64) throws(CopyFailure) -> SourceClosure? {
        guard !remote.isConcord else {
            try claim.report(.closed)
            return .closed(reopening: "concord moves end \(claim.move.name)")
        }
        if drainedAt == nil {
            try claim.report(.draining)
            drainedAt = now + CopyLimits.drainMilliseconds
        }
        guard now >= drainedAt ?? 0 else { return nil }
        try claim.report(.closed)
        return .open(reason: "it has no such switch, although Concord's agents pass nothing on to it any more")
    }

    package func reopen() throws(CopyFailure) {
        try claim.report(.copying)
        drainedAt = nil
    }

    /// No session can move, since a server chooses its id. So each one ends in the target as it would at the source, and
    /// its keys stay in their lock delay until its holder has noticed.
    func endLocks(at target: any RemoteConsul, run: UInt64) throws(CopyFailure) {
        try list()
        var ended: [Session] = []
        for session in try sessions.sorted(by: { $0.key < $1.key }).map(\.value) + unlistedDelays() {
            guard !session.isAlive else {
                ended.append(session)
                continue
            }
            // A key that has gone with its session is locked by one that takes it away again.
            for isGone in [false, true] {
                let json = session.json.setting(["Behavior": isGone ? "delete" : "release"])
                let keys = session.keys.filter { (source.keys.entries[$0] == nil) == isGone }
                ended.append(Session(json: json, keys: keys, seenAt: session.seenAt, isAlive: false))
            }
        }
        // A key keeps the first delay that it gets, so the longest comes first.
        for session in ended.sorted(by: { $0.wait(at: now) > $1.wait(at: now) }) where !session.keys.isEmpty {
            let delay = session.wait(at: now)
            let isLong = session.isAlive && session.ttl > ConsulLimits.lockDelayMillisecondsMax
            let fields: GoJSON = [
                "Name": GoJSON(session.json["Name"].asText), "Behavior": session.json["Behavior"],
                "Checks": .array([]), "NodeChecks": .array([]),
                "LockDelay": GoJSON("\(isLong ? session.delay : max(delay, 1))ms"),
                "TTL": GoJSON("\(isLong ? session.ttl : ConsulLimits.lockDelayMillisecondsMax)ms"),
            ]
            let id = try target.json(for: .put("session/create", fields, run: run))["ID"].asText
            for name in session.keys where !session.isAlive || source.keys.entries[name] != nil {
                try lock(name, for: id, at: target, run: run)
            }
            guard isLong else {
                try target.json(for: .put("session/destroy/\(id)", run: run))
                continue
            }
            notices.append(
                "\(session.keys.prefix(5).map(\.quotedConsulKey).joined(separator: ", ")) stays locked for its session's TTL of "
                    + "\(session.ttl / 1000) s or more. Once its holder has stopped, destroy the session \(id) in \(target.name)."
            )
        }
    }

    private func noteSuspects() {
        guard !source.freed.isEmpty else { return }
        suspects = suspects.filter { $1 > now }
        for name in exchange(&source.freed, with: []) {
            suspects[name] = now + ConsulLimits.lockDelayMillisecondsMax
        }
    }

    /// Asks the source which suspects are in a lock delay. A lock by a session that does not exist changes nothing, and
    /// Consul looks at the delays first.
    private func unlistedDelays() throws(CopyFailure) -> [Session] {
        noteSuspects()
        let listed = Set(sessions.values.flatMap(\.keys))
        let names = suspects.filter { $1 > now && !listed.contains($0) }.keys.sorted()
        let parts = stride(from: 0, to: names.count, by: CopyLimits.consulKeysPerProbe).map {
            Array(names[$0...].prefix(CopyLimits.consulKeysPerProbe))
        }
        let requests = parts.map { part -> RemoteRequest in
            let steps = part.map { name -> GoJSON in
                [
                    "KV": [
                        "Verb": "lock", "Key": GoJSON(name.consulKey),
                        "Session": "00000000-0000-0000-0000-000000000000",
                    ]
                ]
            }
            return .put("txn", .array(steps), run: remote.isConcord ? claim.move.run : 0)
        }
        return zip(parts, try remote.send(requests)).flatMap { part, response in
            let faults = GoJSON(stored: response.body)["Errors"].elements.filter {
                $0["What"].asText.hasSuffix("lock delay")
            }
            return part.enumerated().filter { step, _ in faults.contains { $0["OpIndex"].integer() == step } }.map {
                _, name in
                let left = (suspects[name] ?? now) - now
                return Session(json: ["LockDelay": GoJSON(left * 1_000_000)], keys: [name], seenAt: now, isAlive: false)
            }
        }
    }

    /// A lock fails only if an earlier attempt has left it held or delayed, which serves as well.
    private func lock(_ name: Key, for session: String, at target: any RemoteConsul, run: UInt64) throws(CopyFailure) {
        let entry = source.keys.entries[name] ?? ConsulKey(["Key": GoJSON(name.consulKey)])
        let change = CopiedChange(name: name, entry: entry)
        let step: GoJSON = [
            "KV": change.step(replacing: nil)["KV"].setting(["Verb": "lock", "Session": GoJSON(session)])
        ]
        let response = try target.response(
            to: change.isLarge
                ? entry.put(with: "&acquire=\(session)", run: run) : .put("txn", .array([step]), run: run))
        guard response.isSuccess || response.status == 409 else { throw target.failure(response) }
    }

    package func seal() throws(CopyFailure) -> [Holder] {
        try list()
        let ids = sessions.filter(\.value.isAlive).keys.sorted()
        func destroy(showing run: UInt64) throws(CopyFailure) {
            _ = try remote.jsons(for: ids.map { .put("session/destroy/\($0)", run: run) })
        }
        try remote.isConcord ? claim.write(destroy) : destroy(showing: 0)
        return []
    }

    private func list() throws(CopyFailure) {
        let response = try remote.response(to: .get("session/list"))
        let listed = try remote.json(in: response).elements
        if now < blindUntil ?? .max {
            // Consul's index is 1 until its first session.
            let mayHaveDelays =
                remote.isConcord
                ? try remote.json(for: .get("concord/move"))["HasLockDelays"].isTrue : response.index > 1
            blindUntil = mayHaveDelays ? blindUntil ?? now + ConsulLimits.lockDelayMillisecondsMax : 0
        }
        lockChanges = source.lockChanges
        var held: [String: [Key]] = [:]
        if !listed.isEmpty {
            for entry in source.keys.entries.values {
                if let id = entry.session { held[id, default: []].append(entry.name) }
            }
        }
        // It may have ended just now.
        for (id, session) in sessions where session.isAlive {
            sessions[id]?.isAlive = false
            sessions[id]?.seenAt = now
        }
        for json in listed {
            sessions[json["ID"].asText] = Session(
                json: json, keys: held[json["ID"].asText]?.sorted() ?? [], seenAt: now)
        }
        sessions = sessions.filter { $1.isAlive || !$1.keys.isEmpty && now < $1.seenAt + $1.delay }
        listedAt = now
    }
}
