import ConcordBytes
import ConcordCopy
import ConcordModel
import Testing

@Suite struct TreeCopierTests {
    private static let seeds: Range<UInt64> = 0..<Sweep.size(5000, short: 500)
    private static let readOnly = ACL([ACL.Entry(.read, .anyone)]) ?? .open
    private let world = TreeWorld(seed: 1)

    @Test(arguments: seeds) func `a tree in use arrives whole, through lost and late calls and restarts`(seed: UInt64)
        throws
    {
        let world = TreeWorld(seed: seed)
        world.canWatch = seed % 5 != 0
        for _ in 0..<world.random.below(150) { world.write() }
        world.hasWriter = true
        world.hasFaults = true
        var copier = world.start()
        for _ in 0..<world.random.below(3) {
            try world.run(&copier, steps: Int(world.random.below(60)))
            world.deliverLateWrites()
            for _ in 0..<world.random.below(30) { world.write() }
            copier = world.start()
        }
        let isEqual = try world.run(&copier) { $0.stage == .following }
        let endsEarly = try world.run(&copier, steps: Int(world.random.below(200)))
        try #require(isEqual && !endsEarly)

        world.hasWriter = false
        world.deliverLateWrites()
        // The ephemeral nodes that are left would hold up an end that is not forced.
        copier.goal = world.source.nodes.values.contains(where: \.isEphemeral) ? .force : .finish
        let ends = try world.run(&copier)
        try #require(ends && world.isFinished)
        let (wanted, held) = (world.source.copiable, world.target.copiable)
        try #require(Set(wanted.keys) == Set(held.keys) && copier.progress.entries == UInt64(wanted.count))
        for (key, node) in wanted {
            #expect(held[key]?.value == node.value && held[key]?.acl == node.acl, "\(key.text)")
            #expect(held[key]?.nextSequence ?? 0 >= node.nextSequence, "\(key.text)")
        }
        let secrets = world.source.nodes.filter { key, node in
            !node.isEphemeral && wanted[key] == nil && wanted[key.parent ?? .root] != nil
        }
        #expect(copier.skipped.map(\.key) == secrets.keys.sorted())
    }

    @Test func `counters are exact, also after ephemeral children and a node's second creation`() throws {
        create("/queue", "/queue/a", "/lock", "/lock/a", "/lock/b")
        world.source.raiseSequence(of: Key(text: "/queue"), by: 30)
        var copier = try following()
        world.source.create(ImportedNode(key: Key(text: "/queue/e"), value: nil), isEphemeral: true)
        for path in ["/lock/a", "/lock/b", "/lock"] { world.source.delete(Key(text: path)) }
        create("/lock", "/lock/c", "/queue/b")
        try finish(&copier, goal: .force)
        #expect(world.target.copiable == world.source.copiable && copier.ephemeralCount == 1)
    }

    @Test func `the pause finds a changed ACL without reading the other nodes in full`() throws {
        for number in 0..<100 { create("/\(number)") }
        var copier = try following()
        world.source.set(Key(text: "/7"), acl: Self.readOnly)
        world.source.readsCount = 0
        try finish(&copier, goal: .force)
        #expect(world.target.nodes[Key(text: "/7")]?.contents.acl == Self.readOnly && world.source.readsCount < 5)
    }

    @Test(arguments: [true, false]) func `a writer holds up the end, and the ends of sessions do not`(isOfACLs: Bool)
        throws
    {
        for number in 0..<100 { create("/\(number)") }
        let locks = (0..<30).map { Key(text: "/lock\($0)") }
        for lock in locks { world.source.create(ImportedNode(key: lock, value: nil), isEphemeral: true) }
        var copier = try following()
        copier.goal = .finish
        let key = Key(text: "/99")
        var hasComplained = false
        for _ in 0..<200 {
            if isOfACLs { world.source.set(key, acl: Self.readOnly) } else { world.source.set(key, value: []) }
            try world.run(&copier, steps: 1)
            hasComplained = hasComplained || copier.progress.quietInMilliseconds > 0
        }
        #expect(!world.isFinished && hasComplained && copier.progress.recentWrites.last == key)
        for lock in locks {
            world.source.delete(lock)
            try world.run(&copier, steps: 5)
        }
        try world.run(&copier, steps: 30)
        #expect(world.isFinished && world.target.copiable == world.source.copiable)
        #expect(try copier.close().isClean)
        create("/late")
        #expect(try copier.close().lateWrites?.contains(Key(text: "/late")) == true)
    }

    @Test func `an ACL that changed long before the word is no reason to complain of writers`() throws {
        create("/a", "/b")
        var copier = try following()
        world.source.set(Key(text: "/a"), acl: Self.readOnly)
        try world.run(&copier, steps: 300)
        copier.goal = .finish
        try world.run(&copier) { $0.quietInMilliseconds > 0 }
        #expect(world.isFinished)
    }

    @Test func `the owner of an ephemeral node holds up the end, and a forced end names it`() throws {
        world.source.create(ImportedNode(key: Key(text: "/lock"), value: nil), isEphemeral: true, owner: 0x2A)
        var copier = try following()
        copier.goal = .finish
        #expect(try !world.run(&copier, steps: 400))
        try finish(&copier, goal: .force)
        #expect(try copier.close().holders == [Holder("the session 0x2a owns /lock", .goesOn)])
    }

    @Test func `the comparison repairs the target, and gives up on one that another program keeps changing`() throws {
        create("/a", "/b")
        var copier = world.start()
        try world.run(&copier) { $0.stage == .comparing }
        world.target.set(Key(text: "/a"), value: [9])
        world.target.delete(Key(text: "/b"))
        world.target.create(ImportedNode(key: Key(text: "/a/extra"), value: nil))
        try world.run(&copier) { $0.stage == .following }
        #expect(world.target.copiable.mapValues(\.value) == world.source.copiable.mapValues(\.value))

        copier = world.start()
        #expect(throws: CopyFailure.self) {
            try world.run(&copier) {
                world.target.set(Key(text: "/a"), value: [9])
                return $0.stage == .following
            }
        }
    }

    @Test func `an import refuses writes to its target, before and after the comparison`() throws {
        let scene = TreeScene(seed: 1, isImport: true)
        for name in ["a", "b"] { #expect(scene.perform(.put(name, "1"), on: .source) == .done) }
        var copier = scene.makeCopier()
        for stage in [CopyProgress.Stage.comparing, .following] {
            try scene.run(&copier) { $0.stage == stage }
            for request in [ProgramRequest.put("a", "9"), .delete("b"), .put("extra", "9")] {
                #expect(scene.perform(request, on: .target) == .refused)
            }
        }
        copier.goal = .finish
        #expect(try scene.run(&copier))
        #expect(scene.contents(of: .target) == ["a": "1", "b": "1"])
    }

    @Test(arguments: [true, false], [ProgramRequest.put("a", "9"), .delete("b"), .put("extra", "9")])
    func `an export names a write to its target after the comparison, and stops`(
        isWatched: Bool, request: ProgramRequest
    ) throws {
        let scene = TreeScene(seed: 1, isImport: false)
        for name in ["a", "b"] { #expect(scene.perform(.put(name, "1"), on: .source) == .done) }
        var copier = scene.makeCopier()
        try scene.run(&copier) { $0.stage == .following }
        #expect(scene.perform(request, on: .target) == .done)
        if !isWatched { scene.server(on: .target).changeLeader() }
        let written = scene.contents(of: .target)
        copier.goal = .finish
        let name = if case .put(let name, _) = request { "/app/\(name) " } else { "/app or a child of it" }
        #expect(scene.refusal(of: copier).contains(name))
        #expect(scene.contents(of: .target) == written)
    }

    private func create(_ paths: String...) {
        for path in paths { world.source.create(ImportedNode(key: Key(text: path), value: [1])) }
    }

    private func following() throws -> TreeWorld.Copier {
        var copier = world.start()
        let isEqual = try world.run(&copier) { $0.stage == .following }
        try #require(isEqual)
        return copier
    }

    private func finish(_ copier: inout TreeWorld.Copier, goal: CopyGoal = .finish) throws {
        copier.goal = goal
        let ends = try world.run(&copier)
        try #require(ends)
    }
}
