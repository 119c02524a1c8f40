import ConcordBytes
import ConcordCopy
import Testing

/// Reads Consul's keys through a copy, whose target shows what each refresh has found.
@Suite struct ConsulSourceTests {
    /// Names that are prefixes of each other, that a URL cannot carry, or that differ within a character.
    private static let pieces = [
        "a", "a", "/", "/", ".", "..", "é", "è", "日", "😀", "😁", " ", "?", "%2F", "#", "\"", "\n",
    ]

    @Test(arguments: 0..<Sweep.size(40, short: 10) as Range<UInt64>)
    func `each refresh finds the changes, whatever the names`(seed: UInt64) throws {
        let scene = ConsulScene(seed: seed, isImport: seed % 2 == 0)
        let (source, target) = (scene.model(on: .source), scene.model(on: .target))
        let stems = ["app/", "app//", "app/../", "a-long-shared-start/é"]
        func name() -> String {
            let pieces = (0...scene.random.below(4)).map { _ in scene.pick(Self.pieces) }
            return scene.pick(stems + [""]) + pieces.joined()
        }
        var names = stems
        for _ in 0..<(seed % 8 == 7 ? 100 : Sweep.size(2000, debug: 300)) { names.append(name()) }
        for name in names { source.apply("set", name, "first") }
        var copier = scene.makeCopier()
        #expect(try scene.run(&copier) { $0.stage == .following })
        scene.hasFaults = true
        for round in 0..<6 {
            for _ in 0..<scene.pick([1, 3, 40]) {
                let kind = scene.random.below(3)
                if kind == 0 { names.append(name()) }
                let key = kind == 0 ? names[names.count - 1] : scene.pick(names)
                source.apply(kind == 1 ? "delete" : "set", key, "\(round)")
            }
            try scene.run(&copier, steps: 30)
            // No later comparison has repaired what a refresh missed.
            let isEqual = source.contents == target.contents
            #expect(isEqual && copier.progress.stage == .following && copier.progress.gaps == 0)
        }
    }

    @Test func `among thousands of keys, a refresh reads only the neighbors of a change`() throws {
        let scene = ConsulScene(seed: 1, isImport: true)
        let (source, target) = (scene.model(on: .source), scene.model(on: .target))
        let count = Sweep.size(5000, debug: 1500)
        for number in 0..<count { source.apply("set", "app/\(number % 7)/\(number)", "1") }
        var copier = scene.makeCopier()
        #expect(try scene.run(&copier) { $0.stage == .following })
        #expect(copier.progress.entries == count && target.entries.count == count)
        source.readsCount = 0
        source.apply("set", "app/0/700", "2")
        source.apply("delete", "app/3/3")
        try scene.run(&copier, steps: 5)
        let isEqual = source.contents == target.contents
        #expect(isEqual && (1...256).contains(source.readsCount))
        source.readsCount = 0
        try scene.run(&copier, steps: 5)
        #expect(source.readsCount == 0)
    }
}
