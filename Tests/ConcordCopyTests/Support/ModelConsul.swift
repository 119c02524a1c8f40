import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordCopy
import ConcordModel

/// The keys, transactions, sessions and nodes of Consul, or of Concord's side of that API.
final class ModelConsul: ModelServer {
    struct Entry: Equatable {
        /// In Base64.
        var value: [UInt8] = []
        var flags: UInt64 = 0
        var session: String?
        var lockIndex: UInt64 = 0
        var index: UInt64 = 0
    }

    struct Session {
        let node: String
        let ttl: UInt64
        let delay: UInt64
        let deletes: Bool
        var deadline: UInt64 = 0
    }

    /// The nodes whose agents are alive.
    var agents: Set<String> = [] { didSet { index += 1 } }
    /// The keys that transactions have read.
    var readsCount = 0
    private(set) var entries: [[UInt8]: Entry] = [:]
    private(set) var sessions: [String: Session] = [:]
    private var tombstones: [[UInt8]: UInt64] = [:]
    private var lockDelays: [[UInt8]: UInt64] = [:]
    private var index: UInt64 = 1
    /// That of the last change of a key.
    private var keysIndex: UInt64 = 1
    private var hasHadSessions = false

    override func raiseRevision(to least: UInt64) { index = max(index, least) }

    override func changeLeader() {
        super.changeLeader()
        for id in sessions.keys { renew(id) }
    }

    override func wipe() {
        super.wipe()
        entries = [:]
        sessions = [:]
        tombstones = [:]
        lockDelays = [:]
        index = 1
        keysIndex = 1
    }

    // MARK: Sessions

    func expire() { for id in sessions.filter({ $0.value.deadline <= now }).keys.sorted() { destroy(id) } }

    func open(_ id: String, _ session: Session) {
        index += 1
        sessions[id] = session
        hasHadSessions = true
        renew(id)
    }

    @discardableResult func renew(_ id: String) -> Bool {
        guard let ttl = sessions[id]?.ttl else { return false }
        sessions[id]?.deadline = now + ttl
        return true
    }

    func destroy(_ id: String) {
        guard let session = sessions.removeValue(forKey: id) else { return }
        index += 1
        for (key, entry) in entries where entry.session == id {
            store(
                session.deletes ? nil : Entry(value: entry.value, flags: entry.flags, lockIndex: entry.lockIndex),
                at: key)
            lockDelays[key] = now + session.delay
        }
    }

    // MARK: Keys

    /// Runs one step as a transaction.
    @discardableResult func apply(_ verb: String, _ key: String, _ value: String = "", session: String = "") -> Bool {
        let step: GoJSON = [
            "Verb": GoJSON(verb), "Key": GoJSON(key), "Value": GoJSON(Base64.encode(value.utf8)),
            "Session": GoJSON(session),
        ]
        return transact([step]) != nil
    }

    var contents: [String: String] {
        Dictionary(uniqueKeysWithValues: entries.map { ($0.asText, (Base64.decode($1.value) ?? []).asText) })
            .filter { $0.key != ".concord-move" }
    }

    /// Consul leaves the index of a key that a write has not changed.
    private func store(_ entry: Entry?, at key: [UInt8]) {
        guard entries[key] != entry else { return }
        entries[key] = entry
        entries[key]?.index = index
        if entry == nil { tombstones[key] = index }
        keysIndex = index
    }

    private func transact(_ steps: [GoJSON]) -> [GoJSON]? {
        index += 1
        // No transaction of a copier names a key twice, so all conditions can be checked first.
        guard steps.allSatisfy(isPossible) else { return nil }
        var results: [[UInt8]] = []
        for step in steps {
            let key = step["Key"].string ?? []
            switch step["Verb"].string?.asText {
            case "get-tree", "get":
                let names = step["Verb"].string?.asText == "get" ? [key] : names(below: key)
                readsCount += names.count
                results += names
            case "delete", "delete-cas": store(nil, at: key)
            case let verb:
                var entry = entries[key] ?? Entry()
                entry.value = step["Value"].string ?? []
                entry.flags = step["Flags"].integer() ?? 0
                if verb == "lock", entry.session == nil { entry.lockIndex += 1 }
                if verb == "lock" { entry.session = step["Session"].string?.asText }
                store(entry, at: key)
                results.append(key)
            }
        }
        return results.map { ["KV": json(of: $0)] }
    }

    private func isPossible(_ step: GoJSON) -> Bool {
        let key = step["Key"].string ?? []
        let entry = entries[key]
        switch step["Verb"].string?.asText {
        case "get": return entry != nil
        case "get-tree": return !key.isEmpty
        case "cas": return entry?.index ?? 0 == step["Index"].integer()
        case "delete-cas": return entry == nil || entry?.index == step["Index"].integer()
        case "lock":
            let id = step["Session"].string?.asText ?? ""
            return sessions[id] != nil && entry?.session ?? id == id && now >= lockDelays[key] ?? 0
        default: return true
        }
    }

    private func names(below prefix: [UInt8]) -> [[UInt8]] { entries.keys.filter { $0.starts(with: prefix) } }

    private func json(of key: [UInt8]) -> GoJSON {
        let entry = entries[key] ?? Entry()
        return [
            "Key": GoJSON(key), "Value": GoJSON(entry.value), "Flags": GoJSON(entry.flags),
            "Session": GoJSON(entry.session ?? ""), "ModifyIndex": GoJSON(entry.index),
            "LockIndex": GoJSON(entry.lockIndex),
        ]
    }

    // MARK: The API

    func answer(_ request: RemoteRequest) -> ConsulResponse {
        let body = GoJSON(stored: request.body ?? [])
        let steps = body.elements.map { $0["KV"] }
        let isRead = request.method == "GET" || steps.first?["Verb"].string?.starts(with: "get".utf8) == true
        if !isRead, let rule = check(run: request.run, touches: { _ in true }) {
            return response(GoJSON(rule.text), status: 403)
        }
        switch request.target {
        case "txn":
            if let results = transact(steps) { return response(["Results": .array(results)]) }
            let delayed = steps.enumerated().filter {
                $1["Verb"].string?.asText == "lock" && now < lockDelays[$1["Key"].string ?? []] ?? 0
            }
            return response(
                ["Errors": .array(delayed.map { ["OpIndex": GoJSON($0.offset), "What": "lock delay"] })], status: 409)
        case "session/list":
            return response(
                .array(sessions.sorted { $0.key < $1.key }.map { Self.json(of: $1, id: $0) }),
                index: hasHadSessions ? index : 1)
        case "concord/move": return response(["HasLockDelays": .bool(lockDelays.values.contains { $0 > now })])
        case "session/create":
            func milliseconds(_ name: String) -> UInt64 { UInt64((body[name].string ?? []).dropLast(2).asText) ?? 0 }
            let id = "copy-\(index)"
            let deletes = body["Behavior"].string?.asText == "delete"
            open(
                id,
                Session(node: "server", ttl: milliseconds("TTL"), delay: milliseconds("LockDelay"), deletes: deletes))
            return response(["ID": GoJSON(id)])
        case "catalog/services", "health/state/warning", "agent/members": return response(.null)
        case "catalog/nodes", "health/state/any":
            return response(.array(agents.map { ["Node": GoJSON($0), "CheckID": "serfHealth", "Status": "passing"] }))
        case let target where target.hasPrefix("session/destroy/"):
            destroy(String(target.dropFirst("session/destroy/".count)))
            return response(.bool(true))
        case let target:
            precondition(isRead && target.hasPrefix("kv/"), "the model lacks \(target)")
            return read(Array(target.utf8.dropFirst(3)))
        }
    }

    private func read(_ target: [UInt8]) -> ConsulResponse {
        let parts = target.split(separator: UInt8(ascii: "?"), omittingEmptySubsequences: false)
        let key = URLComponent.decode(parts[0]) ?? []
        let segments = ("kv/".utf8 + key).split(separator: Key.separator, omittingEmptySubsequences: false)
        guard !segments.dropLast().contains([]), !segments.contains([0x2E]), !segments.contains([0x2E, 0x2E]) else {
            return response(.null, status: 301)
        }
        guard parts.count > 1 else {
            guard let entry = entries[key] else { return response(.null, status: 404, index: keysIndex) }
            return response(.array([json(of: key)]), index: entry.index)
        }
        let names = names(below: key)
        let indexes = names.compactMap { entries[$0]?.index } + tombstones.filter { $0.key.starts(with: key) }.values
        // A copier reads only the index of a listing with a separator.
        let listed = parts[1].elementsEqual("keys".utf8) ? names : []
        return response(
            .array(listed.map { GoJSON($0) }), status: names.isEmpty ? 404 : 200, index: indexes.max() ?? keysIndex)
    }

    private static func json(of session: Session, id: String) -> GoJSON {
        [
            "ID": GoJSON(id), "Name": "", "Node": GoJSON(session.node), "TTL": GoJSON("\(session.ttl)ms"),
            "LockDelay": GoJSON(session.delay * 1_000_000), "Behavior": session.deletes ? "delete" : "release",
        ]
    }

    private func response(_ json: GoJSON, status: Int = 200, index: UInt64? = nil) -> ConsulResponse {
        ConsulResponse(status: status, index: index ?? self.index, body: json.encoded)
    }
}

/// One run's connection to a model.
final class ConsulLink: RemoteConsul {
    private let model: ModelConsul
    private unowned let world: ModelWorld

    init(to model: ModelConsul, in world: ModelWorld) {
        self.model = model
        self.world = world
    }

    var name: String { isConcord ? "Concord" : "Consul" }
    var isConcord: Bool { model.isConcord }

    func send(_ requests: [RemoteRequest]) throws(CopyFailure) -> [ConsulResponse] {
        try world.carry(requests, to: model, model.answer)
    }
}
