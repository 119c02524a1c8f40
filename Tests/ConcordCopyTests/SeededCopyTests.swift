import ConcordBytes
import ConcordCopy
import ConcordModel
import Testing

/// Moves a model in use, under lost and late calls, compactions, stalls and restarts, and compares with the truth.
@Suite struct SeededCopyTests {
    private static let seeds: Range<UInt64> = 0..<Sweep.size(2000, short: 100)

    @Test(arguments: seeds) func `an import ends with the keys, revisions and leases of its source`(seed: UInt64) throws
    {
        let world = CopyWorld(seed: seed, fromConcord: seed % 4 == 0, toConcord: true)
        let position = try move(in: world) {
            world.importer(.follow)
        } check: {
            #expect(world.target.keys == world.source.keys(at: $0))
        }
        #expect(world.target.revision > position && !world.target.isImporting)
    }

    @Test(arguments: seeds) func `the way back ends with the same values and leases, at higher revisions`(seed: UInt64)
        throws
    {
        let world = CopyWorld(seed: seed, fromConcord: true, toConcord: false)
        world.target.revision = 1_000_000
        world.target.operationsMax = seed % 2 == 0 ? 128 : 5
        let result = Result {
            try move(in: world) {
                world.exporter(.follow, needsRisingRevisions: true)
            } check: { position in
                #expect(contents(world.target.keys) == contents(world.source.keys(at: position)))
                #expect(world.target.keys.values.allSatisfy { $0.created > position })
            }
        }
        guard case .failure(let error) = result else { return }
        // etcd's history does not tell the end of a lease that has been granted again from a program's deletions.
        let isAmbiguous = world.target.expiredWithKeys.contains { world.target.leases[$0] != nil }
        #expect(isAmbiguous && (error as? CopyFailure)?.text.hasPrefix("a program has written") == true, "\(error)")
    }

    @Test(arguments: seeds) func `a second source changes nothing outside its prefixes`(seed: UInt64) throws {
        let world = CopyWorld(seed: seed, fromConcord: false, toConcord: true)
        world.target.commit(puts: ["/", "/0", "/00", "/1/7", "/20", "z"].map { ModelEtcd.entry($0, "first") })
        let first = contents(world.target.keys)
        try move(in: world, isWhole: false) {
            world.importer(.follow, prefixes: ["/2/", "/0/", "/0/1"])
        } check: { position in
            let moved = world.source.keys(at: position).filter { !$0.value.key.starts(with: "/1/".utf8) }
            #expect(contents(world.target.keys) == first.union(contents(moved)))
        }
    }

    private func contents(_ keys: [Key: EtcdKeyValue]) -> Set<String> {
        Set(keys.values.map { "\(String(decoding: $0.key + [0x3D] + $0.value, as: UTF8.self)) \($0.lease)" })
    }

    /// - Returns: the final position.
    @discardableResult private func move<Process: CopyProcess>(
        in world: CopyWorld, isWhole: Bool = true, start: () -> Process, check: (UInt64) -> Void
    ) throws -> UInt64 {
        for _ in 0..<world.random.below(150) { world.write() }
        world.hasWriters = true
        world.hasFaults = true
        world.hasDelays = true
        world.hasStalls = true
        var copier = start()
        for _ in 0..<world.random.below(3) {
            try world.run(&copier, steps: Int(world.random.below(60)))
            for _ in 0..<world.random.below(30) { world.moveOn() }
            copier = start()
        }
        let isEqual = try world.run(&copier) { $0.stage == .following }
        let endsEarly = try world.run(&copier, steps: Int(world.random.below(200)))
        try #require(isEqual && !endsEarly)

        world.hasWriters = false
        world.hasStalls = false
        copier.goal = .finish
        let ends = try world.run(&copier)
        try #require(ends, "\(copier.progress)")
        let position = copier.progress.position
        world.deliverDelayed()
        if isWhole { #expect(position >= world.lastWrite) }
        check(position)

        world.hasFaults = false
        let hasLateWriter = try copier.close().lateWrites != nil
        #expect(!hasLateWriter || world.source.compacted > position)
        for (id, lease) in world.source.leases { #expect(world.target.leases[id]?.seconds == lease.seconds) }
        return position
    }
}
