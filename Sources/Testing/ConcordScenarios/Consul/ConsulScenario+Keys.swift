import ConcordBytes
import ConcordSimulator

// The routes under /v1/kv, and /v1/txn.

extension ConsulScenario {
    struct Value: Equatable {
        var bytes: [UInt8] = []
        var base64 = ""
    }

    struct Entry: Equatable {
        var value: Value
        var flags: UInt64
        var lockIndex = 0
        var session = ""
        var created: UInt64
        var modified: UInt64

        func document(_ key: String, hasValue: Bool = true) -> Document {
            let shown: any ConsulValue = hasValue && !value.bytes.isEmpty ? value.base64 : Document.null
            return [
                "LockIndex": lockIndex, "Key": key, "Flags": flags, "Value": shown,
                "Session": session.isEmpty ? nil : session, "CreateIndex": created, "ModifyIndex": modified,
            ]
        }
    }

    struct Step {
        var verb: String
        var key: String
        var value = Value()
        var flags: UInt64 = 0
        var index: UInt64 = 0
        var session = ""

        static let writes = ["set", "cas", "lock", "unlock", "delete", "delete-cas", "delete-tree"]
        static let reads = ["get", "get-tree", "check-index", "check-session", "check-not-exists"]

        var lacksKey: Bool { key.isEmpty && verb != "delete-tree" }
        var isWrite: Bool { Step.writes.contains(verb) && !lacksKey }
    }

    private struct Failure: Error {
        let text: String
    }

    private static let keys = [
        "a", "a", "a/", "a/b", "a/b", "a/b/c", "a/c d", "ab", "b", "b/é\"\\", ".h/x",
        "c" + String(repeating: "x", count: 256),
    ]
    private static let values = [
        Value(), Value(bytes: [0x76], base64: "dg=="), Value(bytes: Array("hello".utf8), base64: "aGVsbG8="),
        Value(bytes: [0xFF, 0, 1], base64: "/wAB"),
    ]

    // MARK: Writes

    func drawStep(_ verb: String) -> Step {
        let key = verb.hasSuffix("tree") ? pick("a/", "a/b", "a", "b", "z", "") : random.draw(from: ConsulScenario.keys)
        let old = model.keys[key]
        let holder = old.flatMap { $0.session.isEmpty ? nil : $0.session }
        return Step(
            verb: verb, key: key, value: random.draw(from: ConsulScenario.values), flags: pick(0, 0, 0, 7, .max),
            index: chance(75) ? old?.modified ?? 0 : pick(0, 1, model.index),
            session: (chance(70) ? holder : nil) ?? (chance(verb == "check-session" ? 50 : 5) ? "" : drawSession()))
    }

    func writeKey() throws { try write(drawStep(pick(random.draw(from: Step.writes), "set", "lock"))) }

    /// Gives a key a new version whose value has a multiple of three bytes.
    func change(_ key: String, bytes count: Int = 3) throws {
        caller = .admin
        let base64 = String(repeating: "YWFh", count: count / 3) + ["", "YQ==", "YWE="][count % 3]
        let value = Value(bytes: Array(repeating: 0x61, count: count), base64: base64)
        try write(Step(verb: "set", key: key, value: value, flags: model.index))
    }

    func write(_ step: Step) throws {
        let options = [
            "cas": "cas=\(step.index)", "lock": "acquire=\(step.session)", "unlock": "release=\(step.session)",
            "delete-cas": "cas=\(step.index)", "delete-tree": "recurse",
        ]
        var request = Request(step.verb.hasPrefix("delete") ? "DELETE kv/" : "PUT kv/", step.key)
        request.query = [options[step.verb], step.flags == 0 ? nil : "flags=\(step.flags)"].compactMap(\.self)
        request.body = step.value.bytes
        try write(request, needs: rights(for: step), details: details(of: [step])) {
            guard let text = run([step]).errors.first?.text else { return Answer(true) }
            return text.hasPrefix("failed") ? Answer(false) : Answer(500, phrase: text)
        }
    }

    func transact() throws {
        let verbs = chance(30) ? Step.reads : Step.writes + Step.reads + ["set", "set", "get-tree", "get-tree"]
        var steps: [Step] = []
        let isLikely = chance(70)
        for _ in 0..<pick(0, 1, 3, 6, 10) {
            var step = drawStep(chance(3) ? "swap" : random.draw(from: verbs))
            if chance(3) { step.key = "" }
            let saved = model
            if !isLikely || run(steps + [step]).errors.isEmpty { steps.append(step) }
            model = saved
        }
        try transact(steps)
    }

    func transact(_ steps: [Step]) throws {
        let operations = steps.map { step -> Document in
            let fields: Document = [
                "Verb": step.verb, "Key": step.key, "Value": step.value.base64, "Flags": step.flags,
                "Index": step.index, "Session": step.session,
            ]
            return ["KV": fields]
        }
        let request = Request("PUT txn", body: (operations + (chance(10) ? [[:]] : [])).consulJSON)
        func answer(ending: Document) -> Answer {
            let (results, errors) = run(steps)
            let listed = errors.map { ["OpIndex": $0.position, "What": $0.text] as Document }
            guard errors.isEmpty else {
                return Answer(["Results": Document.null, "Errors": listed] + ending, status: 409)
            }
            return Answer(["Results": results.map { ["KV": $0] as Document }, "Errors": Document.null] + ending)
        }
        guard !steps.contains(where: \.isWrite) else {
            return try write(request, needs: steps.flatMap(rights), details: details(of: steps)) { answer(ending: [:]) }
        }
        try call(request) { _ in
            try authorize(caller, ["*"] + steps.flatMap(rights))
            let ending: Document = ["Index": 0, "LastContact": 0, "KnownLeader": true, "ConsistencyLevel": ""]
            return answer(ending: steps.contains { Step.writes.contains($0.verb) } ? [:] : ending).at(model.index)
        }
    }

    private func rights(for step: Step) -> [String] {
        let usesSession = step.isWrite && step.verb.hasSuffix("lock") && !step.session.isEmpty
        return ["consul:\(step.isWrite ? "write" : "read"):\(step.key)"]
            + (usesSession ? [right(toUse: step.session)] : [])
    }

    private func details(of steps: [Step]) -> [String] {
        steps.filter(\.isWrite).map { "\($0.verb) \($0.key.prefix(256))" }
    }

    // MARK: The model

    /// Changes the model unless a step fails. Missing keys and lock delays hide all other errors.
    private func run(_ steps: [Step]) -> (results: [Document], errors: [(position: Int, text: String)]) {
        var errors = steps.enumerated().compactMap { position, step -> (position: Int, text: String)? in
            if step.lacksKey { return (position, "Must provide key") }
            guard step.verb == "lock", model.delays[step.key] != nil else { return nil }
            return (position, "failed to lock key \(step.key.consulJSON) due to lock delay")
        }
        guard errors.isEmpty else { return ([], errors) }
        var (keys, changed, results) = (model.keys, [String](), [Document]())
        for (position, step) in steps.enumerated() {
            do {
                try check(step, against: keys[step.key])
                results += apply(step, to: &keys, changed: &changed)
            } catch {
                errors.append((position, error.text))
            }
        }
        guard errors.isEmpty else { return ([], errors) }
        model.keys = keys
        model.commit(changed.map { "key " + $0 })
        return (results, [])
    }

    private func check(_ step: Step, against old: Entry?) throws(Failure) {
        func demand(_ condition: Bool, _ text: @autoclosure () -> String) throws(Failure) {
            if !condition { throw Failure(text: text()) }
        }
        let (key, holder, index) = ("key " + step.key.consulJSON, old?.session ?? "", old?.modified ?? 0)
        if step.verb.hasSuffix("lock") { try demand(!step.session.isEmpty, "missing session") }
        switch step.verb {
        case "set", "delete", "delete-tree", "get-tree": break
        case "cas": try demand(index == step.index, "failed to set \(key), index is stale")
        case "delete-cas": try demand(old == nil || index == step.index, "failed to delete \(key), index is stale")
        case "lock":
            try demand(model.sessions.contains { $0.id == step.session }, "invalid session \"\(step.session)\"")
            try demand(holder.isEmpty || holder == step.session, "failed to lock \(key), lock is already held")
        case "unlock":
            try demand(
                holder == step.session, "failed to unlock \(key), lock isn't held, or is held by another session")
        case "get": try demand(old != nil, "\(key) doesn't exist")
        case "check-not-exists": try demand(old == nil, "\(key) exists")
        case "check-index":
            try demand(old != nil, "failed to check index, \(key) doesn't exist")
            try demand(
                index == step.index, "failed index check for \(key), current modify index \(index) != \(step.index)")
        case "check-session":
            try demand(old != nil, "failed to check session, \(key) doesn't exist")
            try demand(
                holder == step.session,
                "failed session check for \(key), current session \"\(holder)\" != \"\(step.session)\"")
        default: throw Failure(text: "unknown KV verb \"\(step.verb)\"")
        }
    }

    private func apply(_ step: Step, to keys: inout [String: Entry], changed: inout [String]) -> [Document] {
        let old = keys[step.key]
        let covered = keys.keys.filter { step.verb.hasSuffix("tree") ? $0.hasPrefix(step.key) : $0 == step.key }
            .sorted()
        guard step.isWrite else {
            return covered.compactMap { keys[$0]?.document($0, hasValue: step.verb.hasPrefix("get")) }
        }
        guard !step.verb.hasPrefix("delete") else {
            for key in covered { keys[key] = nil }
            changed += covered
            return []
        }
        var entry = Entry(
            value: step.value, flags: step.flags, session: old?.session ?? "", created: old?.created ?? model.next,
            modified: old?.modified ?? 0)
        // As in Consul, any other write resets the lock index.
        if step.verb.hasSuffix("lock") {
            entry.lockIndex = (old?.lockIndex ?? 0) + (entry.session.isEmpty ? 1 : 0)
            entry.session = step.verb == "lock" ? step.session : ""
        }
        if entry != old {
            entry.modified = model.next
            changed.append(step.key)
        }
        keys[step.key] = entry
        return [entry.document(step.key, hasValue: false)]
    }

    // MARK: Reads

    func query(ofKey key: String, isRaw: Bool = false) -> Query {
        let request = Request("GET kv/", key, query: isRaw ? ["raw"] : [])
        return Query(request: request, subject: "key " + key, right: "consul:read:" + key) { model in
            guard let entry = model.keys[key] else { return Answer(404) }
            guard isRaw else { return Answer([entry.document(key)]) }
            let type = entry.value.bytes.first == 0xFF ? "application/octet-stream" : Answer.text
            return Answer(200, String(decoding: entry.value.bytes, as: UTF8.self), type: type)
        }
    }

    func readKeys() throws {
        guard chance(55) else {
            return try ask(query(ofKey: random.draw(from: ConsulScenario.keys), isRaw: chance(40)))
        }
        let (prefix, separator) = (pick("", "", "a", "a/", "b", "y"), pick(nil, nil, "", "/", "/", "/b"))
        let options = separator.map { ["keys"] + ($0.isEmpty ? [] : [pick("separator=", "seperator=") + $0]) }
        let request = Request("GET kv/", prefix, query: options ?? ["recurse"])
        try ask(
            Query(request: request, subject: "key \(prefix)*", right: "consul:read:" + prefix) { model in
                let keys = model.keys.keys.filter { $0.hasPrefix(prefix) }.sorted()
                if keys.isEmpty, separator == nil || !prefix.isEmpty { return Answer(404) }
                guard let separator else { return Answer(keys.compactMap { model.keys[$0]?.document($0) }) }
                let cut = keys.map { key in
                    let found = separator.isEmpty ? nil : key.dropFirst(prefix.count).firstRange(of: separator)
                    return String(key[..<(found?.upperBound ?? key.endIndex)])
                }
                return Answer(Set(cut).sorted())
            })
    }
}
