import ConcordBytes
import ConcordCopy
import ConcordModel

/// Two model trees, a writer at the source, and the failures of the links to them.
final class TreeWorld {
    typealias Copier = TreeCopier<Source, Target>

    let source = ModelTree()
    let target = ModelTree()
    var random: SeededRandom
    var hasWriter = false
    var hasFaults = false
    /// Whether the source has recursive watches.
    var canWatch = true
    var isTargetWatched = false
    var now: UInt64 = 0
    private(set) var isFinished = false
    private var isWatching = false
    /// The writes that have failed, and will yet arrive.
    private var late: [() -> Void] = []

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    func start() -> Copier {
        isWatching = false
        isTargetWatched = false
        return TreeCopier(
            from: Source(world: self), top: .root, to: Target(world: self),
            fence: OpenSource(because: "it has no switch")
        ) { _, _ in }
    }

    /// - Returns: whether the copy has finished, or met the condition.
    @discardableResult func run(
        _ copier: inout Copier, steps: Int = 5000, until isMet: (CopyProgress) -> Bool = { _ in false }
    )
        throws -> Bool
    {
        for _ in 0..<steps {
            now += 100
            do throws(CopyFailure) {
                if try copier.step(now: now) == .done || isMet(copier.progress) { return true }
            } catch {
                if case .refused = error { throw error }
            }
        }
        return false
    }

    /// Makes one random change of the source.
    func write() {
        let key = Key(text: (0...random.below(3)).map { _ in "/\(random.below(3))" }.joined())
        let reader = ACLIdentity(.sasl, [UInt8(random.below(3))])
        let acl = random.below(8) == 0 ? ModelTree.secret : ACL([ACL.Entry(.read, reader)]) ?? .open
        var contents = ImportedNode(key: key, value: [UInt8(random.below(256))])
        contents.acl = acl
        switch random.below(12) {
        case ..<5: source.create(contents, isEphemeral: random.below(6) == 0)
        case 5, 6: source.delete(key)
        case 7:
            for key in source.nodes.keys.filter({ $0 == key || $0.isBelow(key) }).sorted(by: >) { source.delete(key) }
        case 8: source.set(key, value: contents.value)
        case 9: source.raiseSequence(of: key, by: random.below(20))
        default: source.set(key, acl: acl)
        }
    }

    func deliverLateWrites() { for write in exchange(&late, with: []) { write() } }

    /// The writer also runs between the reads of one call.
    private func pass() { if hasWriter, random.below(4) == 0 { write() } }

    private func call(toSource: Bool) throws(CopyFailure) {
        pass()
        if random.below(20) == 0 { deliverLateWrites() }
        guard hasFaults, random.below(25) == 0 else { return }
        if toSource { isWatching = false }
        throw .unavailable("lost")
    }

    private func change(_ body: @escaping () -> Bool) throws(CopyFailure) {
        try call(toSource: false)
        if hasFaults, hasWriter, random.below(25) == 0 {
            late.append { _ = body() }
            throw .unavailable("late")
        }
        guard body() else { throw .unavailable("the target has changed") }
        try call(toSource: false)
    }

    struct Source: TreeSource {
        let world: TreeWorld

        var landmarks: [Landmark] { [] }
        func recognizes(_ marks: [Landmark]) -> Bool { true }

        func news() throws(CopyFailure) -> TreeNews {
            try world.call(toSource: true)
            let notices = exchange(&world.source.notices, with: [])
            let hasGap = !exchange(&world.isWatching, with: true)
            return TreeNews(
                head: UInt64(world.source.zxid), notices: hasGap || !world.canWatch ? [] : notices, hasGap: hasGap)
        }

        func read(_ visits: [NodeVisit]) throws(CopyFailure) -> [NodeReading] {
            try world.call(toSource: true)
            return visits.map {
                world.pass()
                return world.source.read($0)
            }
        }

        func stamps(of keys: [Key]) throws(CopyFailure) -> [NodeStamp?] {
            try world.call(toSource: true)
            return keys.map { world.source.nodes[$0]?.stamp }
        }
    }

    struct Target: TreeTarget {
        let world: TreeWorld
        let sequenceStepMax: UInt64 = 7
        let hasAdoptedNodes = false

        func begin(at position: UInt64, children: [Key]) throws(CopyFailure) { try world.call(toSource: false) }
        func tend(now: UInt64, position: UInt64) { world.target.zxid = max(world.target.zxid, Int64(position)) }
        func misfit(_ node: ImportedNode) -> String? { nil }
        func isCopy(_ held: ImportedNode, of wanted: ImportedNode) -> Bool {
            held.value == wanted.value && held.acl == wanted.acl
        }

        func read(_ visits: [NodeVisit]) throws(CopyFailure) -> [NodeReading] {
            try world.call(toSource: false)
            return visits.map(world.target.read)
        }

        func news() throws(CopyFailure) -> TreeNews {
            try world.call(toSource: false)
            let notices = exchange(&world.target.notices, with: [])
            let hasGap = !exchange(&world.isTargetWatched, with: true)
            return TreeNews(head: UInt64(world.target.zxid), notices: hasGap ? [] : notices, hasGap: hasGap)
        }

        func write(_ writes: [MirroredWrite]) throws(CopyFailure) {
            try world.change { [tree = world.target] in
                writes.map(\.wanted).allSatisfy { wanted in
                    guard let held = tree.nodes[wanted.key]?.contents else { return tree.create(wanted) }
                    tree.set(wanted.key, value: wanted.value)
                    tree.set(wanted.key, acl: wanted.acl)
                    tree.raiseSequence(
                        of: wanted.key, by: max(wanted.nextSequence, held.nextSequence) - held.nextSequence)
                    return true
                }
            }
        }

        func delete(_ keys: [Key]) throws(CopyFailure) {
            try world.change { [tree = world.target] in keys.allSatisfy(tree.delete) }
        }

        func finish(at position: UInt64) throws(CopyFailure) {
            try world.call(toSource: false)
            world.isFinished = true
        }
    }
}
