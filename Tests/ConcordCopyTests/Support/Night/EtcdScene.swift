import ConcordBytes
import ConcordCopy
import ConcordEtcd
import ConcordModel

/// A move from or to etcd. The programs' keys are below `/app/`.
final class EtcdScene: CopyWorld, NightScene {
    private static let prefix = "/app/"
    private let prefixes: [String]

    init(seed: UInt64, isImport: Bool, isWhole: Bool = true, hasUsers: Bool = false) {
        prefixes = isWhole ? [] : [Self.prefix]
        super.init(seed: seed, fromConcord: !isImport, toConcord: isImport)
        source.hasUsers = hasUsers
        source.commit(puts: [ModelEtcd.entry("/other")])
    }

    func server(on side: MoveSide) -> ModelServer { model(on: side) }

    func contents(of side: MoveSide) -> [String: String] {
        let entries = model(on: side).keys.values.filter { $0.lease == 0 && $0.key.starts(with: Self.prefix.utf8) }
        return Dictionary(
            uniqueKeysWithValues: entries.map { ($0.key.dropFirst(Self.prefix.count).asText, $0.value.asText) })
    }

    func makeCopier() -> any CopyProcess {
        guard target.isConcord else { return exporter(.follow) }
        return prefixes.isEmpty ? importer(.follow) : importer(.follow, prefixes: prefixes)
    }

    func examineFinishedMove() throws(CopyFailure) -> Bool? {
        let origin = source(prefixes: prefixes)
        guard target.isConcord,
            let earlier = try target.claim(.inward, of: Self.scope(prefixes).prefixes, in: self).findEarlier(),
            !earlier.holdsKeys, try origin.isOrigin(of: earlier), try source(prefixes: prefixes, at: target).hasKeys()
        else { return nil }
        return try origin.lateWrites(after: earlier.position) == nil && MoveNote(of: earlier).isSealed == true
    }

    func perform(_ request: ProgramRequest, on side: MoveSide) -> ProgramAnswer {
        let model = model(on: side)
        func succeeds(_ call: RemoteCall, if check: (RemoteReply) -> Bool = { _ in true }) -> ProgramAnswer {
            (try? model.answer(call).get()).map(check) == true ? .done : .refused
        }
        switch request {
        case .put(let key, let value):
            return succeeds(
                .write(puts: [ModelEtcd.entry(Self.prefix + key, value)], deletes: [], fence: [1], revision: 0))
        case .delete(let key):
            guard let entry = model.keys[ModelEtcd.entry(Self.prefix + key).stored] else { return .refused }
            return succeeds(.write(puts: [], deletes: [entry.key], fence: [1], revision: 0))
        case .open(let id, let seconds): return succeeds(.grant(EtcdImport.Lease(id: id, seconds: Int64(seconds))))
        case .lock(let id):
            let lock = ModelEtcd.entry(Self.prefix + "lock", lease: id)
            return succeeds(.write(puts: [lock], deletes: [], fence: lock.key, revision: 0)) { $0.succeeded }
        case .renew(let id): return succeeds(.renew([id])) { $0.leases[0].seconds > 0 }
        case .close(let id): return succeeds(.revoke(id))
        }
    }

    private func model(on side: MoveSide) -> ModelEtcd { side == .source ? source : target }
}

extension Collection<UInt8> {
    var asText: String { String(decoding: self, as: UTF8.self) }
}
