import ConcordBytes
import ConcordCopy
import ConcordEtcd
import ConcordModel
import Testing

@Suite struct CopierTests {
    private let world = CopyWorld(seed: 1, fromConcord: false, toConcord: true)

    private let back = CopyWorld(seed: 1, fromConcord: true, toConcord: false)

    private func fill(_ count: Int) {
        for model in [world.source, back.source] { model.commit(puts: (0..<count).map { ModelEtcd.entry("/k/\($0)") }) }
    }

    @Test func `an import ends while a long lease expires every second`() throws {
        for id in 1...100 as ClosedRange<Int64> {
            world.source.grant(id, seconds: 400 + id)
            world.source.commit(puts: [ModelEtcd.entry("/event/\(id)", lease: id)])
        }
        world.wait(400_900)
        var copier = world.importer(.finish)
        #expect(try world.run(&copier))
        #expect((80..<90).contains(world.target.keys.count))
    }

    @Test func `an import does not end while a program writes`() throws {
        world.hasWriters = true
        var copier = world.importer(.finish)
        #expect(try world.run(&copier) { $0.quietInMilliseconds > 0 })
        for _ in 0..<300 {
            world.source.commit(puts: [ModelEtcd.entry("/beat")])
            #expect(try !world.run(&copier, steps: 3))
        }
        #expect(world.target.isImporting)
    }

    @Test(arguments: [10, 5000]) func `the calls within the pause do not follow the number of keys`(count: Int) throws {
        fill(count)
        var copier = world.importer(.follow)
        try world.run(&copier) { $0.stage == .following }
        world.wait(20_000)
        world.callsCount = 0
        copier.goal = .finish
        #expect(try world.run(&copier))
        #expect(world.callsCount < 25 && copier.progress.entries == count)
    }

    @Test func `a write just before the word is copied, and one after the end is reported`() throws {
        var copier = world.importer(.follow)
        try world.run(&copier) { $0.stage == .following }
        world.wait(20_000)
        _ = try copier.step(now: world.now)
        fill(1)
        copier.goal = .finish
        #expect(try world.run(&copier) && world.target.keys.count == 1)
        fill(2)
        #expect(try copier.close().lateWrites?.map(\.quotedEtcdKey) == ["'/k/0'", "'/k/1'"])
    }

    @Test func `a single pass ends under writers, and without a watch`() throws {
        fill(500)
        world.hasWriters = true
        world.carriesStreams = false
        var copier = world.importer(.copy)
        #expect(try world.run(&copier))
        #expect(world.target.isImporting && world.target.keys.count >= 500 && !copier.progress.isSourceUnchanged)
        world.hasWriters = false
        copier = world.importer(.finish)
        #expect(try world.run(&copier))
        #expect(world.target.keys == world.source.keys(at: copier.progress.position))
    }

    @Test(arguments: [false, true]) func `an import refuses writes to its keys until the end`(isWhole: Bool) throws {
        fill(3)
        var copier: any CopyProcess = isWhole ? world.importer(.follow) : world.importer(.follow, prefixes: ["/k/"])
        try world.run(&copier) { $0.stage == .following }
        func takes(_ key: String) -> Bool {
            let call = RemoteCall.write(puts: [ModelEtcd.entry(key, "stray")], deletes: [], fence: [1], revision: 0)
            return (try? world.target.answer(call).get()) != nil
        }
        #expect(!takes("/k/stray") && !takes("/k/1"))
        copier.goal = .finish
        #expect(try world.run(&copier))
        #expect(world.target.keys.mapValues { Array($0.value) } == world.source.keys.mapValues { Array($0.value) })
        #expect(takes("/k/1"))
    }

    @Test(arguments: ["/stray", "/k/1"], [false, true])
    func `an export names a put to its target and stops, until it is told to overwrite`(key: String, isCompacted: Bool)
        throws
    {
        fill(3)
        var copier = back.exporter(.follow)
        try back.run(&copier) { $0.stage == .following }
        let stray = ModelEtcd.entry(key, "stray")
        back.target.commit(puts: [stray])
        if isCompacted { back.target.compacted = back.target.revision }
        copier.goal = .finish
        let complaint = isCompacted ? "does not tell how" : "would undo that: '\(key)'"
        #expect(back.refusal(of: copier).contains(complaint))
        #expect(back.refusal(of: back.exporter(.finish)).contains(complaint))
        #expect(back.target.keys[stray.stored]?.value.elementsEqual(stray.value) == true)
        #expect(back.refusal(of: back.exporter(.finish, overwrites: true)) == "")
        #expect(back.target.keys.mapValues { Array($0.value) } == back.source.keys.mapValues { Array($0.value) })
    }

    @Test func `keys in the way are refused and left alone`() {
        fill(3)
        for model in [world.target, back.target] { model.commit(puts: [ModelEtcd.entry("/k/own")]) }
        let before = world.target.keys
        #expect(world.refusal(of: world.importer(.finish)).contains("move in beside them with --prefix"))
        #expect(back.refusal(of: back.exporter(.finish)) == "etcd already has keys, such as '/k/own'")
        let beside = world.importer(.finish, prefixes: ["/a", "/k/"])
        #expect(world.refusal(of: beside).hasSuffix("with these prefixes, such as '/k/own'"))
        #expect(world.target.keys == before && back.target.keys == before)
    }

    @Test func `a lease whose id is in use is refused only if a key needs it`() throws {
        for model in [world.source, world.target] { model.grant(31, seconds: 600) }
        world.target.commit(puts: [ModelEtcd.entry("/own", lease: 31)])
        world.source.commit(puts: [ModelEtcd.entry("/a/1"), ModelEtcd.entry("/b/1", lease: 31)])
        #expect(world.refusal(of: world.importer(.finish, prefixes: ["/a/"])) == "")
        #expect(
            world.refusal(of: world.importer(.finish, prefixes: ["/b/"]))
                == "Concord already has other keys with the lease 1f")
    }

    @Test func `revisions that would fall are refused, at the start and at the end`() throws {
        back.source.revision = 50
        let first = back.refusal(of: back.exporter(.finish, needsRisingRevisions: true))
        #expect(first.contains("--bump-revision 10000000") && first.contains("--mark-compacted"))
        #expect(back.target.keys.isEmpty)
        back.target.revision = 100
        var copier = back.exporter(.follow, needsRisingRevisions: true)
        try back.run(&copier) { $0.stage == .following }
        for _ in 0..<60 { fill(1) }
        copier.goal = .finish
        let last = back.refusal(of: copier)
        #expect(last.hasPrefix("revisions would fall from ") && last.contains(" to 101;"))
    }

    @Test func `a source that has lost its data does not empty the copy`() throws {
        fill(3)
        var copier = world.importer(.follow)
        try world.run(&copier) { $0.stage == .following }
        world.source.wipe()
        #expect(world.refusal(of: copier).hasPrefix("the revision of etcd has fallen from 2 to 1"))
        for number in 0..<5 { world.source.commit(puts: [ModelEtcd.entry("/new/\(number)")]) }
        #expect(world.refusal(of: world.importer(.finish)).contains("cannot be traced to this etcd"))
        #expect(world.target.keys.count == 3)
    }

    @Test func `a small source that is wiped, filled and compacted does not empty the copy`() throws {
        fill(2)
        var copier = world.importer(.follow)
        try world.run(&copier) { $0.stage == .following }
        world.source.wipe()
        for number in 0..<9 { world.source.commit(puts: [ModelEtcd.entry("/new/\(number)")]) }
        world.source.compacted = world.source.revision
        #expect(world.refusal(of: copier).contains("has lost data or is another cluster"))
        #expect(world.target.keys.count == 2)
    }

    @Test func `a run stops when another has taken over`() throws {
        var exports = (back.exporter(.follow), back.exporter(.follow))
        try back.run(&exports.0) { $0.stage == .following }
        try back.run(&exports.1) { $0.stage == .following }
        var imports = (world.importer(.follow, prefixes: ["/k"]), world.importer(.follow, prefixes: ["/k"]))
        try world.run(&imports.0) { $0.stage == .following }
        try world.run(&imports.1) { $0.stage == .following }
        fill(1)
        #expect(back.refusal(of: exports.0) == "another run has taken over the copy in etcd, or its marker is gone")
        #expect(world.refusal(of: imports.0).hasSuffix(MoveRule.takenOver.text))
    }

    @Test func `a cluster is not copied to itself, and no copy goes on from another source`() throws {
        let onto = world.importer(.finish, from: world.target)
        #expect(world.refusal(of: onto) == "the source is the cluster itself" && !world.target.isImporting)
        #expect(back.refusal(of: back.exporter(.copy)) == "" && world.refusal(of: world.importer(.copy)) == "")
        let other = ModelEtcd(cluster: 3, isConcord: true)
        #expect(back.refusal(of: back.exporter(.finish, from: other)).hasSuffix("from another cluster"))
        #expect(world.refusal(of: world.importer(.finish, from: other)).contains("is another cluster"))
    }
}
