import ConcordModel
import ConcordState
import Testing

@Suite struct WallEndTests {
    private static let created: UInt64 = 1_800_000_000_000
    private static let (short, long): (UInt64, UInt64) = (60_000, 600_000)
    private var machine = StateMachine()

    /// The token lasts `long`, and its previous secret `short`.
    init() {
        _ = machine.apply(Command(operation: .raiseFeatureLevel(7)))
        change(.initialize(id: bytes("admin"), digest: digest(9), .closed))
        change(.createToken(id: bytes("t"), .digest(digest(1)), TokenSettings(roles: [], ttlMilliseconds: Self.long)))
        change(.rotateToken(id: bytes("t"), digest: digest(2), overlapMilliseconds: Self.short))
    }

    private mutating func change(_ operation: AccessOperation, at time: UInt64 = 0) {
        let command = Command(
            operation: .access(operation), principal: Principal.local.bytes, featureLevel: 7, wallMilliseconds: time)
        #expect(machine.apply(command).code == nil)
    }

    private mutating func observe(after milliseconds: UInt64, isFinal: Bool = true) {
        change(.observeTime(milliseconds: Self.created + milliseconds, isFinal: isFinal))
    }

    /// Whether the previous and the present secret work.
    private var working: [Bool] {
        [1, 2].map { machine.access.identify(Principal(token: bytes("t"), digest: digest($0)), clock: 0) != nil }
    }

    @Test mutating func `secrets end by the wall clock while the cluster clock stands still, and never early`() {
        let revision = machine.revision
        observe(after: 0)
        #expect(machine.revision == revision)
        let late = AccessLimits.clockToleranceMilliseconds
        var seen: [[Bool]] = []
        for time in [Self.short + late - 1, Self.short + late, Self.long + late - 1, Self.long + late, 0] {
            observe(after: time)
            seen.append(working)
        }
        #expect(seen == [[true, true], [false, true], [false, true], [false, false], [false, false]])
        #expect(machine.access.tokenIDs == [bytes("admin")] && machine.revision.rawValue == revision.rawValue + 2)
    }

    @Test mutating func `a sole voter refuses a token until its clock is set back, or others agree`() throws {
        observe(after: 0)
        observe(after: 2 * Self.long, isFinal: false)
        machine = try machine.reloaded()
        #expect(working == [false, false])
        #expect(machine.access.tokenToUpdate(atWallTime: Self.created + 2 * Self.long, isFinal: false) == nil)
        observe(after: 2 * Self.short, isFinal: false)
        #expect(working == [false, true])
        observe(after: 2 * Self.short)
        observe(after: 0, isFinal: false)
        #expect(working == [false, true])
    }

    @Test mutating func `a new TTL gets a new date, and gives no time to the previous secret`() {
        observe(after: 0)
        observe(after: 2 * Self.long, isFinal: false)
        change(.updateToken(id: bytes("t"), TokenSettings(ttlMilliseconds: Self.long)))
        observe(after: 2 * Self.long, isFinal: false)
        #expect(working == [false, true])
    }

    @Test mutating func `delayed reports do not date an expiry early`() {
        change(.observeTime(milliseconds: Self.created - Self.long, isFinal: true), at: Self.created)
        observe(after: Self.short)
        #expect(working == [true, true])
    }

    @Test mutating func `a restore counts the time since the backup`() {
        observe(after: 0)
        machine.resumeTokens(atWallTime: Self.created + Self.long - 1000)
        #expect(working == [false, true])
        #expect(machine.access.token(named: bytes("t"))?.expiresAt == 1000 + AccessLimits.clockToleranceMilliseconds)
        #expect(machine.recomputedHash() == machine.stateHash)
    }
}

private func digest(_ byte: UInt8) -> [UInt8] { [UInt8](repeating: byte, count: 32) }
private func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }
