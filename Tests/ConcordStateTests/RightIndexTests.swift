import ConcordBytes
import ConcordModel
import ConcordState
import Testing

/// Large roles and long requests are checked through indexes, which must decide as the plain list of rights does.
@Suite struct RightIndexTests {
    private static let digest = [UInt8](repeating: 1, count: AccessLimits.digestBytes)
    private let caller = Principal(token: [0x74], digest: digest)

    private func machine(roles: [[Right]]) -> StateMachine {
        var machine = StateMachine.withHealth
        let names = roles.indices.map { Array("r\($0)".utf8) }
        let operations: [AccessOperation] =
            [.initialize(id: [0x61], digest: Self.digest, .closed)]
            + zip(names, roles).map { .setRole(AccessRole(name: $0, rights: $1)) }
            + [.createToken(id: [0x74], .digest(Self.digest), TokenSettings(roles: names))]
        for operation in operations {
            let command = Command(operation: .access(operation), principal: Principal.local.bytes, featureLevel: 4)
            #expect(machine.apply(command).code == nil)
        }
        return machine
    }

    /// The names have bytes on both sides of the separator.
    private func drawRight(_ random: inout SeededRandom, levelsMin: UInt64) -> Right {
        let (scope, level) = (
            random.draw(from: [Right.Scope.kv, .locks, .consul]), random.draw(from: Right.Level.allCases)
        )
        let names = (0..<levelsMin + random.below(3)).map { _ in "/" + random.draw(from: ["a", "a-", "a0", "b"]) }
        return Right(scope, scope == .consul && level == .admin ? .write : level, Key(Array(names.joined().utf8)))
    }

    @Test(arguments: 1...30 as ClosedRange<UInt64>)
    func `an index allows what one of its rights includes`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var roles = (0..<3).map { _ in (0..<2 + random.below(12)).map { _ in drawRight(&random, levelsMin: 1) } }
        roles[0].append(random.draw(from: [Right(.auth, .admin), Right(.auth, .read), Right(.kv, .read)]))
        var machine = machine(roles: roles)
        let rights = roles.joined()
        for _ in 0..<200 {
            let needed = drawRight(&random, levelsMin: 0)
            let isAllowed = rights.contains { $0.includes(needed) }
            #expect((machine.access.denial(of: needed, to: caller, clock: 0) == nil) == isAllowed, "\(needed.text)")
            guard needed.scope == .kv, needed.level == .read else { continue }
            let long = Transaction(success: .init(repeating: .get(needed.path), count: 200))
            let denial = machine.denial(of: .transaction(long), tokens: [], to: caller, clock: 0)
            #expect((denial == nil) == isAllowed)
        }
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func `the ranges of several roles add up, in short and in long transactions`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        func drawRange(widthMax: UInt64) -> Range<UInt8> {
            let lower = UInt8(1 + random.below(30))
            return lower..<lower + UInt8(1 + random.below(widthMax))
        }
        func range(_ keys: Range<UInt8>) -> EtcdRange { EtcdRange([keys.lowerBound], end: [keys.upperBound]) }
        let roles = (0..<4).map { _ in (0..<4).map { _ in drawRange(widthMax: 3) } }
        let machine = machine(roles: roles.map { $0.map { Right(.read, etcd: range($0)) } })
        for _ in 0..<40 {
            let needed = drawRange(widthMax: 8)
            let isAllowed = needed.allSatisfy { key in roles.joined().contains { $0.contains(key) } }
            for count in [0, 150] {
                let reads = (Array(repeating: roles[0][0], count: count) + [needed]).map { EtcdRead(range($0)) }
                let need = EtcdNeed.transaction(EtcdTransaction(then: reads.map { .read($0) }))
                #expect((machine.denial(of: need, to: caller, clock: 0) == nil) == isAllowed, "\(needed)")
            }
            let isKeyAllowed = roles.joined().contains { $0.contains(needed.lowerBound) }
            for key in [[needed.lowerBound], [needed.lowerBound] + [UInt8](repeating: 255, count: 9)] {
                #expect((machine.denial(of: .reading(EtcdRange(key)), to: caller, clock: 0) == nil) == isKeyAllowed)
            }
        }
    }
}

extension SeededRandom {
    fileprivate mutating func draw<Element>(from elements: [Element]) -> Element {
        elements[Int(below(UInt64(elements.count)))]
    }
}
