import ConcordBytes
import ConcordCopy
import ConcordModel

/// A move from or to ZooKeeper: of `/app` for an odd seed, and of the whole tree for an even one.
final class TreeScene: ModelWorld, NightScene {
    private let source: ModelEnsemble
    private let target: ModelEnsemble
    private let top: Key

    init(seed: UInt64, isImport: Bool) {
        source = ModelEnsemble(isConcord: !isImport)
        target = ModelEnsemble(isConcord: isImport)
        top = seed % 2 == 1 ? Key(text: "/app") : .root
        super.init(seed: seed)
    }

    override func expire() {
        for model in [source, target] {
            model.now = now
            model.expire()
        }
    }

    func server(on side: MoveSide) -> ModelServer { side == .source ? source : target }

    func contents(of side: MoveSide) -> [String: String] {
        let nodes = (side == .source ? source : target).tree.nodes.filter {
            $0.parent == top && $0 != EnsembleTree.builtInKey && !$1.isEphemeral
        }
        return Dictionary(uniqueKeysWithValues: nodes.map { ($0.name.asText, ($1.contents.value ?? []).asText) })
    }

    func makeCopier() -> any CopyProcess {
        let (from, to) = (tree(of: source), tree(of: target))
        guard target.isConcord else {
            let ensemble = EnsembleTarget(
                to, origin: top.text, needsRisingZxids: false, overwrites: false, packetBytesMax: 1 << 20,
                random: random.next())
            return TreeCopier(from: from, top: top, to: ensemble, fence: ClusterFence(makeClaim())) { _, _ in }
        }
        let cluster = ClusterTarget(world: self, model: target, tree: to, source: from, claim: makeClaim())
        return TreeCopier(from: from, top: top, to: cluster, fence: OpenSource(because: "it has no switch")) { _, _ in }
    }

    func examineFinishedMove() throws(CopyFailure) -> Bool? {
        let origin = tree(of: source)
        guard target.isConcord, let earlier = try makeClaim().findEarlier(), !earlier.holdsKeys,
            try origin.isOrigin(of: earlier)
        else { return nil }
        return try origin.nodes { $0 > earlier.position }.isEmpty && MoveNote(of: earlier).isSealed == true
    }

    func perform(_ request: ProgramRequest, on side: MoveSide) -> ProgramAnswer {
        let model = side == .source ? source : target
        func write(_ name: String, _ body: (Key) -> Bool) -> ProgramAnswer {
            let key = Key(text: "/" + name).placed(at: top)
            guard model.check(run: 0, touches: { $0.contains(key) }) == nil else { return .refused }
            model.create(top, nil)
            return body(key) ? .done : .refused
        }
        switch request {
        case .put(let name, let text):
            return write(name) {
                if !model.create($0, Array(text.utf8)) { model.tree.set($0, value: Array(text.utf8)) }
                return true
            }
        case .delete(let name): return write(name) { model.tree.delete($0) }
        case .lock(let id): return write("lock") { model.sessions[id] != nil && model.create($0, nil, owner: id) }
        case .open(let id, let seconds): model.sessions[id] = (seconds * 1000, now + seconds * 1000)
        case .renew(let id):
            guard let timeout = model.sessions[id]?.timeout else { return .refused }
            model.sessions[id]?.deadline = now + timeout
        case .close(let id): model.close(id)
        }
        return .done
    }

    private func tree(of model: ModelEnsemble) -> EnsembleTree {
        EnsembleTree(EnsembleLink(to: model, in: self), top: top)
    }

    private func makeClaim() -> MoveClaim {
        let prefixes = [KeyPrefix(.kv, top.bytes)].compactMap(\.self)
        return target.isConcord
            ? target.claim(.inward, of: prefixes, in: self) : source.claim(.outward, of: prefixes, in: self)
    }
}

/// Follows the command's `ClusterTreeTarget`, which needs sockets, except that it spares no children of the root.
private struct ClusterTarget: TreeTarget {
    unowned let world: ModelWorld
    let model: ModelEnsemble
    let tree: EnsembleTree
    let source: EnsembleTree
    let claim: MoveClaim
    let sequenceStepMax = UInt64.max
    let hasAdoptedNodes = false

    func begin(at position: UInt64, children: [Key]) throws(CopyFailure) {
        let earlier = try claim.findEarlier()
        if let earlier, earlier.holdsKeys, MoveNote(of: earlier).hasOverwritten != nil {
            guard try source.isOrigin(of: earlier) else { throw .refused("this ZooKeeper has lost data or is another") }
            claim.note = MoveNote(of: earlier)
        } else if try hasNodes() {
            throw .refused("Concord already has nodes")
        }
        claim.note.source = source.top.text
        claim.move.position = position
        try claim.begin(after: earlier, raisesRevision: true)
        if claim.note.hasOverwritten == nil, (try? hasNodes()) != false {
            try claim.report(.ended)
            claim.move.stage = .copying
            throw .unavailable("the nodes in Concord have just changed")
        }
        claim.note.hasOverwritten = false
    }

    func tend(now: UInt64, position: UInt64) throws(CopyFailure) {
        claim.move.position = position
        try claim.tend(now: now)
    }

    func read(_ visits: [NodeVisit]) throws(CopyFailure) -> [NodeReading] { try tree.read(visits) }
    func news() -> TreeNews { TreeNews(head: 0, notices: [], hasGap: false) }
    func misfit(_ node: ImportedNode) -> String? { nil }
    func isCopy(_ held: ImportedNode, of wanted: ImportedNode) -> Bool { held.value == wanted.value }

    func write(_ writes: [MirroredWrite]) throws(CopyFailure) {
        claim.note.landmarks = source.landmarks
        try change { [top = tree.top] tree in
            writes.allSatisfy {
                var wanted = $0.wanted
                wanted.key = wanted.key.placed(at: top)
                guard let held = tree.nodes[wanted.key]?.contents.nextSequence else { return tree.create(wanted) }
                tree.set(wanted.key, value: wanted.value)
                tree.raiseSequence(of: wanted.key, by: max(wanted.nextSequence, held) - held)
                return true
            }
        }
    }

    func delete(_ keys: [Key]) throws(CopyFailure) {
        try change { [top = tree.top] tree in keys.allSatisfy { tree.delete($0.placed(at: top)) } }
    }

    func finish(at position: UInt64) throws(CopyFailure) {
        claim.move.position = position
        try claim.report(.finished)
    }

    private func hasNodes() throws(CopyFailure) -> Bool {
        guard case .node(let top) = try tree.read([NodeVisit(.root, listsChildren: true)])[0] else { return false }
        return top.children?.isEmpty == false
    }

    private func change(_ body: @escaping (ModelTree) -> Bool) throws(CopyFailure) {
        try claim.write { run throws(CopyFailure) in
            let failure = try world.carry([model], to: model) { model -> CopyFailure? in
                if let rule = model.check(run: run, touches: { _ in true }) { return .refused(rule.text) }
                return body(model.tree) ? nil : .unavailable("the target has changed")
            }[0]
            if let failure { throw failure }
        }
    }
}
