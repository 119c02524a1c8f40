import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordModel
import ConcordSimulator
import ConcordState

// The routes under /v1/session, and what ends with time.

extension ConsulScenario {
    struct Session {
        var id = ""
        /// The token that created it; empty if there were none yet.
        var owner = ""
        var node = ""
        var delayMilliseconds: UInt64 = 0
        var deletesKeys = false
        var document: Document = [:]
    }

    static let unknownSession = "01234567-89ab-cdef-0000-000000ffffff"

    /// A small number stands for seconds, and a delay lasts a minute at most.
    private static var lockDelays: [(given: (any ConsulValue)?, nanoseconds: Int)] {
        [
            (nil, 15_000_000_000), ("0s", 0), (0, 0), (0, 0), (-1, -1_000_000_000), (1, 1_000_000_000),
            (999, 999_000_000_000), (1000, 1000), ("400ms", 400_000_000), (600_000_000, 600_000_000), ("5ns", 5),
        ]
    }

    /// The second half of an id names the lease, and the first is a secret.
    private static func subject(ofSession id: String) -> String { "session " + id.suffix(17) }

    func drawSession() -> String {
        guard let live = model.sessions.isEmpty ? nil : random.draw(from: model.sessions).id else {
            return ConsulScenario.unknownSession
        }
        let guessed = ConsulScenario.unknownSession.prefix(19) + live.suffix(17)
        return chance(85) ? live : pick(String(guessed), model.endedSessions.last ?? live, "none")
    }

    private func lease(of id: String) -> Session? { model.sessions.first { $0.id.suffix(17) == id.suffix(17) } }

    func right(toUse id: String) -> String {
        ["", caller.id].contains(lease(of: id)?.owner ?? "") ? "leases:write" : "leases:admin"
    }

    func useSessions() throws {
        let id = drawSession()
        switch random.below(10) {
        case ..<4 where model.sessions.count < 4: try createSession(ttl: pick("", "0s", "2h", "24h"))
        case _ where id == "none":
            try call(Request(pick("GET session/info/", "PUT session/renew/", "PUT session/destroy/"), id), 500, "UUID")
        case ..<5: try destroySession(id)
        case ..<7: try renewSession(id)
        case ..<8:
            let subject = ConsulScenario.subject(ofSession: id)
            try ask(
                Query(request: Request("GET session/info/", id), subject: subject, right: "leases:read") {
                    Answer($0.sessions.filter { $0.id == id }.map(\.document))
                })
        default:
            let node = pick(nil, nil, self.node.uppercased(), "ext", "m0")
            let request = node.map { Request("GET session/node/", $0) } ?? Request("GET session/list")
            try ask(
                Query(request: request, subject: "session *", right: "leases:read") { model in
                    let listed = model.sessions.filter { node == nil || $0.node.lowercased() == node?.lowercased() }
                    return Answer(listed.map(\.document))
                })
        }
    }

    private func createSession(ttl: String, isPlain: Bool = false) throws {
        let (delay, behavior) = (random.draw(from: ConsulScenario.lockDelays), pick(nil, "release", "delete"))
        let (name, other) = (pick(nil, "job"), isPlain || chance(60) ? nil : pick("10.1.0.200", "M0", "Ext", "ext"))
        let (field, checks) = (pick("Checks", "NodeChecks"), pick(nil, [], ["serfHealth"]))
        let given: Document = [
            "Name": name, "Node": other, "LockDelay": delay.given, "Behavior": behavior, "TTL": ttl, field: checks,
        ]
        var session = Session(owner: isKnown(caller) ? caller.id ?? "" : "", node: other ?? node)
        session.delayMilliseconds = UInt64(min(max(delay.nanoseconds + 999_999, 0) / 1_000_000, 60_000))
        session.deletesKeys = behavior == "delete"
        try call(Request("PUT session/create", body: spelled(given))) { link in
            if let other {
                try authorize(caller, ["leases:write"])
                let hasAgent = model.catalog.node(other).hasAgent
                guard hasAgent || model.catalog.has(other) else {
                    throw Answer(500, phrase: "Missing node registration")
                }
                guard hasAgent || checks == [] else { throw Answer(500, phrase: "Missing check 'serfHealth'") }
            }
            if settings.probeAllowList.isEmpty, ["", "0s"].contains(ttl) { throw Answer(400, phrase: "give it a TTL") }
            return try logged(link, needs: ["leases:write"], details: []) {
                session.id = String(link.body.dropFirst(7).prefix(36))
                model.commit([ConsulScenario.subject(ofSession: session.id)])
                session.document = [
                    "ID": session.id, "Name": name ?? "", "Node": session.node, "LockDelay": delay.nanoseconds,
                    "Behavior": behavior ?? "release", "TTL": ttl, "NodeChecks": checks ?? ["serfHealth"],
                    "ServiceChecks": Document.null, "CreateIndex": model.index, "ModifyIndex": model.index,
                ]
                try require(
                    session.id.split(separator: "-").map(\.count) == [8, 4, 4, 4, 12]
                        && !model.sessions.contains { $0.id.prefix(18) == session.id.prefix(18) },
                    "a session is created as \(link.body)")
                model.sessions.append(session)
                return Answer(["ID": ConsulScenario.digits] as Document)
            }
        }
    }

    private func renewSession(_ id: String) throws {
        try call(Request("PUT session/renew/", id)) { _ in
            try authorize(caller, ["leases:write"])
            guard let session = lease(of: id), session.id == id else { throw Answer(404, phrase: "'\(id)' not found") }
            try authorize(caller, [right(toUse: id)], namesRight: false)
            return Answer([session.document])
        }
    }

    private func destroySession(_ id: String) throws {
        // Whoever ends a session of nobody's must be allowed to change its keys.
        let held = lease(of: id).flatMap { session in
            session.owner.isEmpty ? model.keys.filter { $0.value.session == session.id }.keys.sorted() : nil
        }
        let rights = [right(toUse: id)] + (held ?? []).map { "consul:write:" + $0 }
        try write(Request("PUT session/destroy/", id), needs: rights, details: []) {
            endSession(id)
            return Answer(true)
        }
    }

    private func endSession(_ id: String) {
        guard let session = lease(of: id), session.id == id else { return }
        let held = model.keys.filter { $0.value.session == id }.keys.sorted()
        model.commit([ConsulScenario.subject(ofSession: id)] + held.map { "key " + $0 })
        let index = model.index
        for key in held {
            model.keys[key]?.session = ""
            model.keys[key]?.modified = index
            if session.deletesKeys { model.keys[key] = nil }
            if session.delayMilliseconds > 0 { model.delays[key] = cluster.replicaTime + session.delayMilliseconds }
        }
        model.sessions.removeAll { $0.id == id }
        model.endedSessions.append(id)
    }

    // MARK: Time

    func passTime() throws {
        caller = .admin
        try endDelays()
        guard chance(50) else { return try outlastCheck() }
        let ttl = settings.sessionMillisecondsMin
        try createSession(ttl: "\(ttl)ms", isPlain: true)
        guard let id = model.sessions.last?.id else { return }
        for key in ["a/b", "b"] { try write(Step(verb: "lock", key: key, session: id)) }
        try block(query(ofKey: "b"))
        if chance(50) {
            for _ in 0..<7 { try cluster.tick() }
            try renewSession(id)
        }
        let count = model.sessions.count
        try tick(until: cluster.replicaTime + 2 * ttl, "a session") {
            StepBudget.without($0.consulSessions).count < count
        }
        endSession(id)
        try checkSurroundings()
        try write(Step(verb: "lock", key: "b", session: drawSession()))
    }

    /// Moves the replicas' clock until no lock delay is left.
    func endDelays() throws {
        for (key, end) in model.delays.sorted(by: { ($0.value, $0.key) < ($1.value, $1.key) }) {
            let stored = Key(ConsulSpace.delay.stored(key.utf8))
            try tick(until: end, "a lock delay") { $0.node(stored) == nil }
        }
        model.delays = [:]
        model.index = cluster.state.revision.rawValue + 1
        try checkSurroundings()
    }

    /// Checks that something ends at its time or within a second of it.
    func tick(until end: UInt64, _ subject: String, hasEnded: (StateMachine) -> Bool) throws {
        while !hasEnded(cluster.state) {
            try require(cluster.replicaTime < end + 1000, "\(subject) outlasts its time")
            try cluster.tick()
        }
        try require(cluster.replicaTime >= end, "\(subject) ends \(end - cluster.replicaTime) ms early")
    }
}
