import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordSimulator

// What an operator does to etcd's keys from outside its protocol.

extension EtcdScenario {
    /// Takes the keys without a lease back to an earlier revision.
    func undo() throws {
        let (then, now) = (model.keys(at: 1 + random.below(model.revision)), model.keys(at: .max))
        var (steps, writes) = ([UndoStep](), [EtcdTransaction.Step]())
        for key in Set(then.keys).union(now.keys).sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            guard then[key] != now[key], then[key]?.lease ?? 0 == 0, now[key]?.lease ?? 0 == 0 else { continue }
            let value = then[key].map { Array($0.value) }
            let action: UndoStep.Action = value == nil ? .delete : .put(KeyContents(value: value))
            steps.append(UndoStep(Key([Key.etcdMark] + key), action, at: Revision(now[key]?.modified ?? 0)))
            writes.append(value.map { .put(EtcdPut(key, $0)) } ?? .delete(EtcdRange(key), returnsPrevious: false))
        }
        guard !steps.isEmpty else { return }
        try cluster.administer(.undo(UndoOperation(steps)))
        try apply(.transaction(EtcdTransaction(then: writes)))
    }

    func meetPrefixQuota() throws {
        let limit = 1 + random.below(60)
        let sent = request(for: EtcdTransaction(then: [.put(EtcdPut(Array("q/a".utf8), []))]), isWhole: chance(50))
        try administer(.setQuota(of: "etcd:q/", bytes: limit))
        try call(sent.route, sent.message, subject: sent.subject) {
            try logged($0) { throw EtcdStatus(8, "concord: the quota of etcd:q/ allows only \(limit) bytes") }
        }
        try administer(.setQuota(of: "etcd:q/"))
    }
}
