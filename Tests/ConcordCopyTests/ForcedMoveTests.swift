import ConcordCopy
import Testing

/// Forces a move past the holder of a lock, who trusts its session for 30 s.
@Suite struct ForcedMoveTests {
    @Test(arguments: [true, false], [true, false])
    func `the session ends at the source, and the target keeps the lock until its holder must know`(
        isEtcd: Bool, isImport: Bool
    ) throws {
        let scene: any NightScene =
            isEtcd ? EtcdScene(seed: 1, isImport: isImport) : ConsulScene(seed: 1, isImport: isImport)
        #expect(scene.perform(.open(session: 1, seconds: 30), on: .source) == .done)
        #expect(scene.perform(.lock(session: 1), on: .source) == .done)
        var copier = scene.makeCopier()
        for _ in 0..<7 {
            try scene.run(&copier, steps: 10)
            scene.wait(10_000)
            #expect(scene.perform(.renew(session: 1), on: .source) == .done)
        }
        copier.goal = .force
        #expect(try scene.run(&copier))
        #expect(scene.perform(.renew(session: 1), on: .source) == .done)
        _ = try copier.close()
        #expect(scene.perform(.renew(session: 1), on: .source) == .refused)
        #expect(scene.perform(.open(session: 2, seconds: 100), on: .target) == .done)
        scene.wait(29_000)
        #expect(scene.perform(.lock(session: 2), on: .target) == .refused)
        scene.wait(2000)
        #expect(scene.perform(.lock(session: 2), on: .target) == .done)
    }

    /// Without steps, the session precedes the command. With 0, no reading shows it.
    @Test(
        arguments: [true, false],
        [(steps: nil, deletes: false), (nil, true), (0, false), (1, false), (2, true), (6, false), (6, true)]
            as [(steps: Int?, deletes: Bool)]
    )
    func `the lock delay of a session that has ended is kept`(isImport: Bool, session: (steps: Int?, deletes: Bool))
        throws
    {
        let scene = ConsulScene(seed: 1, isImport: isImport)
        let source = scene.model(on: .source)
        var copier = scene.makeCopier()
        if session.steps != nil { try scene.run(&copier) { $0.stage == .following } }
        source.open("1", .init(node: "gone", ttl: 30_000, delay: 60_000, deletes: session.deletes))
        #expect(source.apply("lock", "lock", session: "1"))
        try scene.run(&copier, steps: session.steps ?? 0)
        source.destroy("1")
        let end = scene.now + 60_000
        copier.goal = .force
        #expect(try scene.run(&copier))
        #expect(scene.perform(.open(session: 2, seconds: 100), on: .target) == .done)
        #expect((scene.model(on: .target).contents["lock"] == nil) == session.deletes)
        #expect(scene.now >= end || scene.perform(.lock(session: 2), on: .target) == .refused)
    }
}
