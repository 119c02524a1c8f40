import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordSimulator

// What an operator does to Consul's keys from outside its API.

extension ConsulScenario {
    func undoKeys() throws {
        try begin()
        var pasts = [model.keys]
        for _ in 0..<30 {
            switch random.below(10) {
            case ..<4: try writeKey()
            case ..<5: try useSessions()
            case ..<8: try readKeys()
            default: try undo(to: random.draw(from: pasts))
            }
            pasts.append(model.keys)
        }
        let service = Request("PUT agent/service/register", body: #"{"Name":"q","Check":{"TTL":"1h"}}"#)
        for (prefix, write) in [("consul:q/", Request("PUT kv/q/a")), ("services:/q/", service)] {
            try aside(prefix) {
                try administer(.setQuota(of: prefix, bytes: 9))
                try call(write, 507, "the quota of \(prefix) allows only 9 bytes")
            }
        }
    }

    /// Gives the keys that no session holds their earlier values and flags.
    private func undo(to past: [String: Entry]) throws {
        var (steps, changed) = ([UndoStep](), [String]())
        for key in Set(past.keys).union(model.keys.keys).sorted() {
            let (then, now) = (past[key], model.keys[key])
            guard then != now, then?.session ?? "" == "", now?.session ?? "" == "" else { continue }
            var contents = KeyContents(value: then?.value.bytes)
            contents.flags = then?.flags ?? 0
            let (stored, revision) = (Key(ConsulSpace.key.stored(key.utf8)), Revision((now?.modified ?? 1) - 1))
            steps.append(UndoStep(stored, then == nil ? .delete : .put(contents), at: revision))
            changed.append("key " + key)
            let next = model.next
            model.keys[key] = then.map {
                Entry(
                    value: $0.value, flags: $0.flags, lockIndex: now?.lockIndex ?? 0, created: now?.created ?? next,
                    modified: next)
            }
        }
        guard !steps.isEmpty else { return }
        try cluster.administer(.undo(UndoOperation(steps)))
        model.commit(changed)
        try checkSurroundings()
    }
}
