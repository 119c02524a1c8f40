import Testing

/// Runs each kind of move through nights of mistakes. See `Night` for the mistakes, and `NightJudge` for the promises.
@Suite struct CarelessNightTests {
    enum Kind: CaseIterable {
        case etcdImport, etcdImportWithUsers, etcdPrefixImport, etcdExport
        case zooKeeperImport, zooKeeperExport, consulImport, consulExport

        /// These reach a lease that ends in the target first, a write just before the move, and two delays of one key.
        var rareSeeds: [UInt64] {
            self == .etcdExport ? [832] : self == .consulImport ? [756, 931, 1139, 1150, 1235, 1380, 1546] : []
        }

        func scene(seed: UInt64) -> any NightScene {
            switch self {
            case .etcdImport: EtcdScene(seed: seed, isImport: true)
            case .etcdImportWithUsers: EtcdScene(seed: seed, isImport: true, hasUsers: true)
            case .etcdPrefixImport: EtcdScene(seed: seed, isImport: true, isWhole: false, hasUsers: seed % 2 == 0)
            case .etcdExport: EtcdScene(seed: seed, isImport: false, hasUsers: seed % 2 == 0)
            case .zooKeeperImport: TreeScene(seed: seed, isImport: true)
            case .zooKeeperExport: TreeScene(seed: seed, isImport: false)
            case .consulImport: ConsulScene(seed: seed, isImport: true)
            case .consulExport: ConsulScene(seed: seed, isImport: false)
            }
        }
    }

    @Test(arguments: Kind.allCases)
    func `a move that ends with 0 has lost no write and shared no lock, and a wipe costs the copy nothing`(kind: Kind) {
        let count: UInt64 = Sweep.size(2000, short: 150)
        var reached: [Night.Case: UInt64] = [:]
        for seed in Set(0..<count).union(kind.rareSeeds).sorted() {
            let night = Night(kind.scene(seed: seed))
            let faults = night.run()
            if let fault = faults.first {
                Issue.record("\(kind), seed \(seed): \(fault); \(night.cases) \(night.refusal)")
            }
            for found in night.cases { reached[found, default: 0] += 1 }
        }
        print("\(kind):", Night.Case.allCases.map { "\($0) \(reached[$0] ?? 0)" }.joined(separator: ", "))
        #expect(reached[.clean] ?? 0 >= count / 10 && reached[.forcedAndClean] ?? 0 >= count / 100)
        for wanted in [Night.Case.forced, .refused, .wiped, .killedAtHandover, .changedLeader] {
            #expect(reached[wanted] ?? 0 > count / 100, "too few nights are \(wanted)")
        }
    }
}
