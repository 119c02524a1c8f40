import ConcordBytes
import ConcordCopy
import ConcordEtcd
import ConcordModel

/// Two clusters that speak etcd's protocol, a writer at the source, and the copiers as the commands assemble them.
class CopyWorld: ModelWorld {
    let source: ModelEtcd
    let target: ModelEtcd
    var hasWriters = false
    var carriesStreams = true
    /// The source's revision after the last change that was no expiry.
    private(set) var lastWrite: UInt64 = 0
    /// No key ends in such an id, which would make its lease look like that of a lock.
    private var lastLease: Int64 = 0x1000

    init(seed: UInt64, fromConcord: Bool, toConcord: Bool) {
        source = ModelEtcd(cluster: 1, isConcord: fromConcord)
        target = ModelEtcd(cluster: 2, isConcord: toConcord)
        super.init(seed: seed)
    }

    func source(prefixes: [String] = [], at model: ModelEtcd? = nil) -> EtcdSource {
        EtcdSource(ModelLink(to: model ?? source, in: self), scope: Self.scope(prefixes))
    }

    static func scope(_ prefixes: [String]) -> KeyScope { KeyScope(prefixes: prefixes.map { Array($0.utf8) }) }

    var targetLink: ModelLink { ModelLink(to: target, in: self) }

    func importer(_ goal: CopyGoal, from model: ModelEtcd? = nil) -> Copier<EtcdSource, EtcdImportTarget> {
        let source = source(at: model)
        let claim = target.claim(.inward, of: Self.scope([]).prefixes, in: self)
        return copier(from: source, to: EtcdImportTarget(targetLink, from: source, claim), goal: goal)
    }

    func importer(_ goal: CopyGoal, prefixes: [String]) -> Copier<EtcdSource, EtcdWriteTarget> {
        let source = source(prefixes: prefixes)
        let claim = target.claim(.inward, of: Self.scope(prefixes).prefixes, in: self)
        let keeper = ClaimedPrefixes(targetLink, from: source, claim)
        return copier(from: source, to: EtcdWriteTarget(targetLink, from: source, guardedBy: keeper), goal: goal)
    }

    func exporter(
        _ goal: CopyGoal, from model: ModelEtcd? = nil, needsRisingRevisions: Bool = false, overwrites: Bool = false
    ) -> Copier<EtcdSource, EtcdWriteTarget> {
        let closer = ClusterFence((model ?? source).claim(.outward, of: Self.scope([]).prefixes, in: self))
        let source = source(at: model)
        let keeper = EtcdMarker(
            targetLink, from: source, needsRisingRevisions: needsRisingRevisions, overwrites: overwrites)
        let target = EtcdWriteTarget(targetLink, from: source, guardedBy: keeper)
        return copier(from: source, to: target, closer: closer, goal: goal)
    }

    private func copier<Target: CopyTarget>(
        from source: EtcdSource, to target: Target, closer: ClusterFence? = nil, goal: CopyGoal
    ) -> Copier<EtcdSource, Target> where Target.Entry == EtcdKeyValue {
        let fence = EtcdFence(of: source, target: targetLink, closer: closer, endsLeases: true)
        return Copier(from: source, to: target, fence: fence, goal: goal)
    }

    override func expire() {
        for model in [source, target] {
            model.now = now
            model.expire()
        }
    }

    override func moveOn() {
        super.moveOn()
        if hasWriters, random.chance(percent: 50) { write() }
        if source.isConcord, random.chance(percent: 20) { source.revision += 1 }
        guard hasFaults, random.below(150) == 0 else { return }
        source.compacted = max(source.compacted, source.revision - min(source.revision, random.below(4)))
    }

    func write() {
        let keys = Set((0...random.below(3)).map { _ in "/\(random.below(3))/\(random.below(30))" }).sorted()
        switch random.below(10) {
        case 0:
            lastLease += 1
            source.grant(lastLease, seconds: [2, 3, 8, 600][Int(random.below(4))])
            return
        case 1, 2:
            // The deletion of a leased key looks like an expiry.
            let owners = keys.compactMap { source.keys[ModelEtcd.entry($0).stored]?.lease }
            source.commit(deletes: keys.map { Array($0.utf8) })
            guard owners.contains(0) else { return }
        default:
            let id = random.chance(percent: 40) ? lastLease - Int64(random.below(3)) : 0
            let lease = source.leases[id] == nil ? 0 : id
            source.commit(puts: keys.map { ModelEtcd.entry($0, "\(random.below(3))", lease: lease) })
        }
        lastWrite = source.revision
    }
}
