import ConcordBytes
import ConcordCopy
import ConcordEtcd
import ConcordModel
import Testing

@Suite struct CopierTests {
    private let world = CopyWorld(seed: 1, fromConcord: false, toConcord: true)

    private func importer(_ goal: CopyGoal) -> Copier<EtcdSource, EtcdImportTarget> {
        let source = world.source()
        return Copier(from: source, to: EtcdImportTarget(world.targetLink, from: source), goal: goal)
    }

    private func writer(_ goal: CopyGoal = .finish, prefixes: [String] = [], needsRisingRevisions: Bool = false)
        -> Copier<EtcdSource, EtcdWriteTarget>
    {
        let source = world.source(prefixes: prefixes)
        let target = EtcdWriteTarget(world.targetLink, from: source, needsRisingRevisions: needsRisingRevisions)
        return Copier(from: source, to: target, goal: goal)
    }

    private func refusal<Target>(of copier: Copier<EtcdSource, Target>) -> String {
        var copier = copier
        do { try world.run(&copier) } catch { if case .refused(let text) = error { return text } }
        return ""
    }

    private func fill(_ count: Int) { world.source.commit(puts: (0..<count).map { ModelEtcd.entry("/k/\($0)") }) }

    @Test func `an import ends while a lease expires every second`() throws {
        for id in 1...100 as ClosedRange<Int64> {
            world.source.grant(id, seconds: id)
            world.source.commit(puts: [ModelEtcd.entry("/event/\(id)", lease: id)])
        }
        world.wait(900)
        var copier = importer(.finish)
        #expect(try world.run(&copier))
        #expect((90..<100).contains(world.target.keys.count))
    }

    @Test func `an import does not end while a program writes`() throws {
        world.hasWriters = true
        var copier = importer(.finish)
        #expect(try world.run(&copier) { $0.awaitsWriters })
        for _ in 0..<100 {
            world.source.commit(puts: [ModelEtcd.entry("/beat")])
            #expect(try !world.run(&copier, steps: 3))
        }
        #expect(world.target.isImporting)
    }

    @Test(arguments: [10, 5000]) func `the calls within the pause do not follow the number of keys`(count: Int) throws {
        fill(count)
        var copier = importer(.follow)
        try world.run(&copier) { $0.stage == .following }
        world.wait(2000)
        world.callsCount = 0
        copier.goal = .finish
        #expect(try world.run(&copier))
        #expect(world.callsCount < 15 && copier.progress.entries == count)
    }

    @Test func `a write just before the word is copied, and one after the end is reported`() throws {
        var copier = importer(.follow)
        try world.run(&copier) { $0.stage == .following }
        world.wait(2000)
        _ = try copier.step(now: world.now)
        fill(1)
        copier.goal = .finish
        #expect(try world.run(&copier) && world.target.keys.count == 1)
        fill(2)
        #expect(try copier.close())
    }

    @Test func `a single pass ends under writers, and without a watch`() throws {
        fill(500)
        world.hasWriters = true
        world.carriesStreams = false
        var copier = importer(.copy)
        #expect(try world.run(&copier))
        #expect(world.target.isImporting && world.target.keys.count >= 500 && !copier.progress.isSourceUnchanged)
        world.hasWriters = false
        copier = importer(.finish)
        #expect(try world.run(&copier))
        #expect(world.target.keys == world.source.keys(at: copier.progress.position))
    }

    @Test func `a key that the target gains after the comparison is found before the end`() throws {
        fill(3)
        var copier = writer(.follow)
        try world.run(&copier) { $0.stage == .following }
        world.target.commit(puts: [ModelEtcd.entry("/stray")])
        copier.goal = .finish
        #expect(try world.run(&copier) && world.target.keys.count == 3)
    }

    @Test(arguments: [false, true]) func `a put to the target after the comparison is undone`(isCompacted: Bool) throws
    {
        fill(3)
        var copier = writer(.follow)
        try world.run(&copier) { $0.stage == .following }
        world.target.commit(puts: [ModelEtcd.entry("/k/1", "stray")])
        if isCompacted { world.target.compacted = world.target.revision }
        copier.goal = .finish
        #expect(try world.run(&copier))
        #expect(world.target.keys.mapValues { Array($0.value) } == world.source.keys.mapValues { Array($0.value) })
    }

    @Test func `keys in the way are refused and left alone`() {
        fill(3)
        world.target.commit(puts: [ModelEtcd.entry("/k/own")])
        let before = world.target.keys
        #expect(refusal(of: importer(.finish)).hasSuffix("name the new keys with --prefix"))
        #expect(refusal(of: writer()) == "Concord already has keys, such as '/k/own'")
        #expect(refusal(of: writer(prefixes: ["/a", "/k/"])).hasSuffix("with these prefixes, such as '/k/own'"))
        #expect(world.target.keys == before)
    }

    @Test func `a lease whose id is in use is refused only if a key needs it`() throws {
        for model in [world.source, world.target] { model.grant(31, seconds: 600) }
        world.target.commit(puts: [ModelEtcd.entry("/own", lease: 31)])
        world.source.commit(puts: [ModelEtcd.entry("/a/1"), ModelEtcd.entry("/b/1", lease: 31)])
        #expect(refusal(of: writer(prefixes: ["/a/"])) == "")
        #expect(refusal(of: writer(prefixes: ["/b/"])) == "Concord already has other keys with the lease 1f")
    }

    @Test func `revisions that would fall are refused, at the start and at the end`() throws {
        world.source.revision = 50
        #expect(refusal(of: writer(needsRisingRevisions: true)).contains("--bump-revision 1000000050 --mark-compacted"))
        #expect(world.target.keys.isEmpty)
        world.target.revision = 60
        var copier = writer(.follow, needsRisingRevisions: true)
        try world.run(&copier) { $0.stage == .following }
        for _ in 0..<20 { fill(1) }
        copier.goal = .finish
        #expect(refusal(of: copier).hasPrefix("revisions would fall from 70 to 61"))
    }

    @Test func `a source that has lost its data does not empty the copy`() throws {
        fill(3)
        var copier = importer(.follow)
        try world.run(&copier) { $0.stage == .following }
        world.source.commit(deletes: world.source.keys.values.map(\.key))
        world.source.revision = 1
        #expect(refusal(of: copier).hasPrefix("the revision of etcd has fallen from 2 to 1"))
        #expect(world.target.keys.count == 3)
    }

    @Test func `a run stops when another has taken over`() throws {
        var (first, second) = (writer(.follow), writer(.follow))
        try world.run(&first) { $0.stage == .following }
        try world.run(&second) { $0.stage == .following }
        fill(1)
        #expect(refusal(of: first) == "another run has taken over the copy in Concord, or its marker is gone")
    }

    @Test func `a cluster is not copied to itself, and no copy goes on from another source`() throws {
        let own = EtcdSource(world.targetLink, scope: KeyScope(prefixes: []))
        let onto = Copier(from: own, to: EtcdImportTarget(world.targetLink, from: own), goal: .finish)
        #expect(refusal(of: onto) == "the source is the cluster itself" && !world.target.isImporting)
        var copier = writer(.copy)
        try world.run(&copier)
        let link = ModelLink(to: ModelEtcd(cluster: 3, isConcord: false), in: world)
        let other = EtcdSource(link, scope: KeyScope(prefixes: []))
        let target = EtcdWriteTarget(world.targetLink, from: other, needsRisingRevisions: false)
        #expect(refusal(of: Copier(from: other, to: target, goal: .finish)).hasSuffix("from another cluster"))
    }
}
