import ConcordCopy
import ConcordEtcd
import ConcordHTTP2
import ConcordModel
import ConcordState

/// An etcd, or the etcd side of a Concord cluster, with the faults of old releases of etcd.
final class ModelEtcd: ModelServer {
    typealias Answer = Result<RemoteReply, GRPCStatus>

    struct Lease {
        let seconds: Int64
        var deadline: UInt64
    }

    private(set) var cluster: UInt64
    var hasUsers = false
    private(set) var alarms: Set<UInt64> = []
    var revision: UInt64 = 1
    var compacted: UInt64 = 0
    /// The leases that have taken keys along.
    private(set) var expiredWithKeys: Set<Int64> = []
    var operationsMax = 128
    private(set) var isImporting = false
    private(set) var keys: [Key: EtcdKeyValue] = [:]
    private(set) var leases: [Int64: Lease] = [:]
    private(set) var events: [EtcdEvent] = []

    init(cluster: UInt64, isConcord: Bool) {
        self.cluster = cluster
        super.init(isConcord: isConcord)
    }

    override func raiseRevision(to least: UInt64) { revision = max(revision, least) }

    override func changeLeader() {
        super.changeLeader()
        for (id, lease) in leases { grant(id, seconds: lease.seconds) }
    }

    /// The id of an etcd follows from its configuration, and so survives.
    override func wipe() {
        super.wipe()
        if isConcord { cluster += 100 }
        revision = 1
        compacted = 0
        keys = [:]
        leases = [:]
        events = []
        alarms = []
    }

    override func perform(_ operation: MoveOperation) -> MoveRule? {
        isImporting && !operation.move.holdsKeys ? .needsAbandon : super.perform(operation)
    }

    static func entry(_ key: String, _ value: String = "", lease: Int64 = 0) -> EtcdKeyValue {
        EtcdKeyValue(key: Array(key.utf8), value: Array(value.utf8), created: 0, modified: 0, version: 0, lease: lease)
    }

    func keys(at past: UInt64) -> [Key: EtcdKeyValue] {
        var state = keys
        for event in events.reversed() {
            guard event.current.modified > past else { break }
            state[event.current.stored] = event.previous
        }
        return state
    }

    func commit(puts: [EtcdKeyValue] = [], deletes: [[UInt8]] = []) {
        let deleted = deletes.compactMap { keys[Key(EtcdRange.stored($0))] }
        guard !puts.isEmpty || !deleted.isEmpty else { return }
        revision += 1
        for put in puts {
            let old = keys[put.stored]
            let new = EtcdKeyValue(
                key: put.key, value: Array(put.value), created: old?.created ?? revision, modified: revision,
                version: (old?.version ?? 0) + 1, lease: put.lease)
            keys[put.stored] = new
            events.append(EtcdEvent(new, previous: old))
        }
        for old in deleted {
            keys[old.stored] = nil
            let gone = EtcdKeyValue(key: old.key, value: [], created: 0, modified: revision, version: 0, lease: 0)
            events.append(EtcdEvent(gone, previous: old))
        }
    }

    func grant(_ id: Int64, seconds: Int64) {
        leases[id] = Lease(seconds: seconds, deadline: now + UInt64(seconds) * 1000)
    }

    func revoke(_ id: Int64) {
        leases[id] = nil
        commit(
            deletes: keys.values.filter { $0.lease == id }.map(\.stored).sorted().map { Array($0.bytes.dropFirst()) })
    }

    func expire() {
        guard !isImporting, !alarms.contains(RemoteAlarm.corrupt) else { return }
        for id in leases.filter({ $0.value.deadline <= now }).keys.sorted() {
            if keys.values.contains(where: { $0.lease == id }) { expiredWithKeys.insert(id) }
            revoke(id)
        }
    }

    func answer(_ call: RemoteCall, showing run: UInt64 = 0) -> Answer {
        var reply = RemoteReply()
        if let status = refusal(of: call, showing: run) ?? perform(call, &reply) { return .failure(status) }
        reply.term = term
        reply.cluster = cluster
        reply.revision = revision
        return .success(reply)
    }

    /// Applies the alarms and the moves.
    private func refusal(of call: RemoteCall, showing run: UInt64) -> GRPCStatus? {
        var rule: MoveRule?
        var needsSpace = false
        switch call {
        case .write(let puts, let deletes, _, _):
            let names = puts.map(\.stored) + deletes.map { Key(EtcdRange.stored($0)) }
            rule = check(run: run) { move in names.contains { move.contains($0) } }
            needsSpace = !puts.isEmpty
        case .grant:
            rule = check(run: run) { $0.isWhole }
            needsSpace = true
        case .importStep: rule = check(run: run) { _ in true }
        case .revoke: break
        default: return nil
        }
        if alarms.contains(RemoteAlarm.corrupt) || needsSpace && alarms.contains(RemoteAlarm.noSpace) {
            return GRPCStatus(.resourceExhausted, "etcdserver: an alarm is raised")
        }
        return rule.map { GRPCStatus(.failedPrecondition, $0.text) }
    }

    private func perform(_ call: RemoteCall, _ reply: inout RemoteReply) -> GRPCStatus? {
        let noLease = GRPCStatus(.notFound, "etcdserver: requested lease not found")
        switch call {
        case .read(let read): return self.read(read, &reply)
        case .importStep(let step): return perform(step)
        case .listLeases: reply.leases = leases.keys.sorted().map { EtcdImport.Lease(id: $0, seconds: 0) }
        case _ where isImporting: return GRPCStatus(.unavailable, "concord: 'concord import-etcd' has not finished")
        case .write(let puts, let deletes, let fence, let revision):
            guard puts.count + deletes.count <= operationsMax else {
                return GRPCStatus(.invalidArgument, "etcdserver: too many operations in txn request")
            }
            guard keys[Key(EtcdRange.stored(fence))]?.modified ?? 0 == revision else { return nil }
            guard puts.allSatisfy({ $0.lease == 0 || leases[$0.lease] != nil }) else { return noLease }
            commit(puts: puts, deletes: deletes)
            reply.succeeded = true
        case .grant(let lease):
            guard leases[lease.id] == nil else {
                return GRPCStatus(.failedPrecondition, "etcdserver: lease already exists")
            }
            grant(lease.id, seconds: lease.seconds)
        case .revoke(let id):
            guard leases[id] != nil else { return noLease }
            revoke(id)
        case .renew(let ids):
            for id in ids { if let lease = leases[id] { grant(id, seconds: lease.seconds) } }
            reply.leases = ids.map { EtcdImport.Lease(id: $0, seconds: leases[$0]?.seconds ?? 0) }
        case .describeLease(let id, let withKeys):
            reply.leases = [EtcdImport.Lease(id: id, seconds: leases[id]?.seconds ?? 0)]
            reply.secondsLeft = leases[id].map { Int64($0.deadline - min($0.deadline, now)) / 1000 } ?? -1
            if withKeys { reply.leasedKeys = keys.values.filter { $0.lease == id }.map(\.key) }
        case .alarm(let alarm):
            if let alarm { alarms.insert(alarm.kind) }
            reply.alarms = alarms.sorted().map { RemoteAlarm(member: 1, kind: $0) }
        case .access: reply.succeeded = hasUsers
        case .authenticate, .watch: return GRPCStatus(.unimplemented)
        }
        return nil
    }

    private func read(_ read: RemoteCall.Read, _ reply: inout RemoteReply) -> GRPCStatus? {
        guard isConcord || !read.isOfImport else { return GRPCStatus(.unimplemented, "unknown service concord.Import") }
        guard read.isOfImport || !isImporting else { return GRPCStatus(.unavailable, "the import has not finished") }
        guard read.revision == 0 || compacted <= read.revision && read.revision <= revision else {
            return GRPCStatus(.outOfRange, "etcdserver: mvcc: required revision has been compacted")
        }
        let (lower, upper) = (Key(read.range.lower), Key(read.range.upper))
        let state = read.revision == 0 ? keys : keys(at: read.revision)
        let names = read.range.isSingle ? [lower] : state.keys.filter { lower <= $0 && $0 < upper }.sorted()
        let found = names.compactMap { state[$0] }
        reply.entries = Array(found.prefix(read.limit))
        reply.hasMore = read.limit > 0 && found.count > read.limit
        reply.count = UInt64(found.count)
        return nil
    }

    private func perform(_ step: EtcdImport) -> GRPCStatus? {
        if !isImporting {
            guard step.begins else { return GRPCStatus(.failedPrecondition, "concord: no import is under way") }
            guard keys.isEmpty, leases.isEmpty else {
                return GRPCStatus(.failedPrecondition, "concord: the cluster already has etcd keys or leases")
            }
        }
        isImporting = true
        for lease in step.leases where leases[lease.id] == nil { grant(lease.id, seconds: lease.seconds) }
        guard step.keys.allSatisfy({ $0.lease == 0 || leases[$0.lease] != nil }) else { return GRPCStatus(.notFound) }
        for entry in step.keys {
            keys[entry.stored] = entry
            revision = max(revision, entry.modified)
        }
        for key in step.deletedKeys { keys[Key(EtcdRange.stored(key))] = nil }
        guard step.finalRevision > 0 else { return nil }
        revision = max(revision, step.finalRevision + 1)
        for (id, lease) in leases { grant(id, seconds: lease.seconds) }
        isImporting = false
        finishMove(at: step.finalRevision)
        return nil
    }

    /// The last step of an import finishes its move, and keeps the run. The table needs two reports for that.
    private func finishMove(at position: UInt64) {
        guard var move = moves.all.first(where: \.holdsKeys) else { return }
        let run = move.run
        move.stage = .finished
        move.position = position
        for (new, old) in [(run + 1, run), (run, run + 1)] {
            move.run = new
            _ = perform(MoveOperation(move, replaces: old))
        }
    }
}
