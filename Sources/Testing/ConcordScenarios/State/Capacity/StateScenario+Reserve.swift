import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordState

// A room that is large enough to have a reserve, filled to each of its bounds.
extension StateScenario {
    func checkReserve() throws {
        try must(.raiseFeatureLevel(fork(25) ? CapacityLimits.featureLevel : ModelLimits.featureLevel))
        let writes = try reserveWrites()
        let limit = draw([1, 2]) * 327_680 as UInt64
        for (write, quarters) in writes {
            let growth = try aside {
                let before = state.stateBytes
                try require(!isRefused(write), "\(write) fails")
                return state.stateBytes - before
            }
            // Below level 6, a machine is let in without the 8 bytes that name its lease.
            let isLenient = state.featureLevel < CapacityLimits.sharesFeatureLevel && write == attachMachine()
            for excess in [0, isLenient ? 9 : 1] as [UInt64] {
                try aside {
                    try fill(to: limit + quarters * limit / 64 - growth + excess, inRoom: limit / 5 * 8)
                    try expect(
                        isRefused(write), excess > 0, "whether \(write) is refused at \(state.stateBytes) of \(limit)")
                }
            }
        }
        guard includes(30) else { return }
        for count in [1023, 1024, 1039, 1040, 1055, 1056, 1087, 1088] as [UInt64] {
            while state.nodesCount < count { try must(put("/\(state.nodesCount)")) }
            for (write, quarters) in writes where aside({ !isRefused(write) && state.nodesCount > count }) {
                try aside {
                    try setRoom(1024 * 384)
                    try expect(
                        isRefused(write), count >= 1024 + 16 * quarters, "whether \(write) is refused at \(count) nodes"
                    )
                }
            }
        }
    }

    /// Each write adds at most one node, and may take so many quarters of the reserve.
    private func reserveWrites() throws -> [(write: Operation, quarters: UInt64)] {
        let (lease, attachment) = (try grant(), try openSession())
        for operation in [.etcd(.grant(id: 7, seconds: 5)), Operation.consul(createConsulSession(4000))] {
            try must(operation)
        }
        let session = ConsulSessionID(lease: LeaseID(state.revision.rawValue), secret: 5)
        let hasShares = state.featureLevel >= CapacityLimits.sharesFeatureLevel
        let hasPaths = state.featureLevel >= CapacityLimits.lockPathsFeatureLevel
        func consul(_ verb: ConsulStep.Verb, _ count: Int) -> Operation {
            .consul(.transaction([ConsulStep(verb, [1], value: filler(count), session: session)]))
        }
        func create(value: [UInt8]? = nil, isEphemeral: Bool = false, _ lifetime: NodeLifetime? = nil) -> Operation {
            let node = ZNodeCreation(key: path("/z"), value: value, isEphemeral: isEphemeral, lifetime: lifetime)
            return .zooKeeper(.write(SessionWrite(attachment: attachment, identities: [], requests: [[.create(node)]])))
        }
        let plain = [
            put("/p"), put("/p", 0, lifetime(.ttl, 9000)), etcd(.put(EtcdPut([1], []))), consul(.set, 0),
            create(value: [1]),
            .topic(.publish(path("/q"), [])), .pathGuard(.set(path("/g"), lock: path("/l"))),
        ]
        // These are a byte larger than the largest that may use the reserve.
        let large = [
            put("/e", 2039, .lease(lease)), etcd(.put(EtcdPut([1], filler(2031), lease: 7))), consul(.lock, 2014),
            acquire("/l", lease, filler(1855)),
        ]
        let leased = [
            put("/e", 2038, .lease(lease)), etcd(.put(EtcdPut([1], filler(2030), lease: 7))), consul(.lock, 2013),
            sequential("/", 0, .lease(lease)), put("/c", 0, lifetime(.container, 0)), create(isEphemeral: true),
            create(NodeLifetime(.container, milliseconds: 0)), transaction([put("/e", 0, .lease(lease))]),
        ]
        let vital = [
            .lease(.grant(ttlMilliseconds: 5000)), acquire("/l", lease, filler(1854)), .etcd(.grant(id: 8, seconds: 5)),
            .consul(createConsulSession(4000)), register(instance("web"), lease: lease), register(instance("db")),
            .consul(registerWithConsul("3")), attachMachine(),
        ]
        return (plain + large).map { ($0, 0) } + leased.map { ($0, 2) } + vital.map { ($0, 4) }
            + [(startRun(lease), hasShares ? 4 : 0), (create(), hasPaths ? 1 : 0)]
    }

    func checkGrowingKeys() throws {
        try must(.raiseFeatureLevel(CapacityLimits.sharesFeatureLevel))
        for operation in [put("/a"), put("/b"), initialize("first", .closed)] { try must(operation) }
        try fill(to: 327_680, inRoom: 524_288)
        // An eighth of the reserve is 2,560 bytes, and a key and its value may have 2,048.
        let writes = [
            ("/a", 2047, false), ("/a", 2046, true), ("/b", 515, false), ("/b", 514, true), ("/b", 515, false),
        ]
        for (key, count, fits) in writes + [("/a", 2045, true), ("/b", 515, true), ("/c", 0, false)] {
            let caller = Principal(token: bytes("first"), digest: filler(32))
            let outcome = state.apply(Command(operation: put(key, count), principal: caller.bytes))
            try expect(refusal(outcome)?.code, fits ? nil : .noSpace, "\(count) bytes in \(key)")
        }
    }

    private func fill(to stateBytes: UInt64, inRoom room: UInt64) throws {
        try must(put("/fill", Int(stateBytes - state.stateBytes) - 69))
        try setRoom(room)
    }

    /// The memory or the disks of a quorum set the limit, and the smallest disk does not.
    private func setRoom(_ bytes: UInt64) throws {
        let figures = [bytes, bytes + random.below(1 << 20)].shuffled(using: &random)
        let room = Room(memoryBytes: figures[0], diskBytes: figures[1], leastBytes: random.below(2 * bytes))
        try must(.capacity(.setRoom(room)))
    }

    private func isRefused(_ write: Operation) -> Bool {
        let outcome = apply(write)
        return if case .failed = outcome.znodeResults.first { true } else { refusal(outcome) != nil }
    }
}
