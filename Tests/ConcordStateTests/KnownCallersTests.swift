import ConcordBytes
import ConcordModel
import ConcordState
import Testing

@Suite struct KnownCallersTests {
    /// The secrets differ only in their middle, so that their claims share a slot.
    private static func digest(_ number: UInt64) -> [UInt8] {
        (0..<AccessLimits.digestBytes).map { $0 == 12 ? UInt8(number) : 1 }
    }

    /// A member admits a write at a later time than that of the entry which it applies next, so the clock also goes back.
    @Test(arguments: 1...10 as ClosedRange<UInt64>)
    func `a known caller is who the table says, through rotations, revocations and expiries`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var (state, known, provenCount) = (StateMachine.withHealth, KnownCallers(), 0)
        func change(_ operation: AccessOperation) {
            _ = state.apply(Command(operation: .access(operation), principal: Principal.local.bytes, featureLevel: 4))
        }
        let (id, bound, role) = (Array("t".utf8), Array("c".utf8), Array("r".utf8))
        let claims =
            (0..<3).map { Principal(token: id, digest: Self.digest($0)) } + [Principal(certificate: bound), .anonymous]
        let settings = TokenSettings(roles: [role], ttlMilliseconds: 5000)
        change(.initialize(id: [0x61], digest: Self.digest(9), .closed))
        for _ in 0..<60 {
            let rights = [Right(.kv, random.chance(percent: 50) ? .read : .write)]
            switch random.below(5) {
            case 0:
                change(
                    .setRole(AccessRole(name: random.chance(percent: 70) ? role : AccessRole.anonymous, rights: rights))
                )
            case 1: change(.createToken(id: id, .digest(Self.digest(random.below(3))), settings))
            case 2: change(.createToken(id: bound, .certificate(bound), settings))
            case 3: change(.rotateToken(id: id, digest: Self.digest(random.below(3)), overlapMilliseconds: 2000))
            default: change(.revokeToken(random.chance(percent: 50) ? id : bound))
            }
            for _ in 0..<30 {
                let (claim, clock) = (claims[Int(random.below(5))], state.clock + 1000 * random.below(7))
                let (told, real) = (
                    known.identify(claim, in: state, clock: clock), state.access.identify(claim, clock: clock)
                )
                #expect(told?.token == real?.token)
                #expect(told?.allows(.kv, .write, .root) == real?.allows(.kv, .write, .root))
                guard told?.hasToken == true else { continue }
                let again = known.identify(claim, in: state, clock: clock)
                #expect(again === told)
                provenCount += 1
            }
        }
        #expect(provenCount > 50)
    }
}
