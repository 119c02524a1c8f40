import ConcordModel
import ConcordState
import Testing

@Suite struct RevokedCertificateTests {
    private var machine = StateMachine()
    private let id = Array("t".utf8)
    private let name = Array("app".utf8)

    private mutating func begin(at level: UInt16 = 7) {
        _ = machine.apply(Command(operation: .raiseFeatureLevel(level)))
        apply(.access(.initialize(id: Array("admin".utf8), digest: [UInt8](repeating: 1, count: 32), .closed)))
    }

    private mutating func apply(_ operation: Operation, at time: UInt64 = 0) {
        let command = Command(
            operation: operation, principal: Principal.local.bytes, featureLevel: machine.featureLevel,
            wallMilliseconds: time)
        #expect(machine.apply(command).code == nil)
    }

    private mutating func bind() {
        apply(.access(.createToken(id: id, .certificate(name), TokenSettings(roles: [AccessRole.admin]))))
    }

    /// Whether certificates work that have no date, or were issued at 100 and 101.
    private var working: [Bool] {
        [nil, 100, 101].map {
            machine.access.identify(Principal(certificate: name, issuedAt: $0), clock: 0, asEtcd: true)?.hasToken
                == true
        }
    }

    @Test(arguments: [
        Operation.access(.revokeToken(Array("t".utf8))), .etcd(.access(.deleteUser(Array("t".utf8)))),
        .access(.initialize(id: Array("admin".utf8), digest: [UInt8](repeating: 2, count: 32), .reset)),
    ])
    mutating func `every kind of revocation shuts out the earlier certificates`(revocation: Operation) throws {
        begin()
        bind()
        #expect(working == [true, true, true])
        apply(revocation, at: 100)
        bind()
        machine = try machine.reloaded()
        #expect(working == [false, false, true])
        // A leader whose clock is behind takes nothing back.
        apply(revocation, at: 50)
        bind()
        #expect(working == [false, false, true])
    }

    @Test mutating func `so does the deletion of an etcd user for whom a certificate stood`() {
        begin()
        let password = AccessToken.Password(
            salt: [UInt8](repeating: 1, count: EtcdLimits.saltBytes), digest: [UInt8](repeating: 3, count: 32))
        apply(.etcd(.access(.addUser(name, password))))
        apply(.etcd(.access(.deleteUser(name))), at: 100)
        apply(.etcd(.access(.addUser(name, password))))
        #expect(working == [false, false, true])
    }

    @Test(arguments: [UInt16(6), 7]) mutating func `a restore keeps them out at any level`(level: UInt16) throws {
        begin(at: level)
        bind()
        var backup = machine
        _ = machine.apply(Command(operation: .raiseFeatureLevel(7)))
        apply(.access(.revokeToken(id)), at: 100)
        bind()
        _ = backup.keepRevocations(of: machine)
        machine = try backup.reloaded()
        #expect(working == [false, false, level == 7])
    }

    @Test mutating func `the last release's level remembers no revocation`() {
        begin(at: 6)
        bind()
        let before = machine.accessVersion
        apply(.access(.revokeToken(id)), at: 100)
        bind()
        #expect(working == [true, true, true] && machine.accessVersion == before)
    }
}
