import ConcordModel
import ConcordState
import Testing

/// The operations and records of etcd's clients.
@Suite struct EtcdGoldenTests {
    private static let password = AccessToken.Password(
        salt: [UInt8](repeating: 5, count: EtcdLimits.saltBytes), digest: [UInt8](repeating: 7, count: 32))

    private static var transaction: EtcdTransaction {
        var read = EtcdRead(EtcdRange([0x61], end: [0]))
        (read.limit, read.revision, read.order, read.target, read.isKeysOnly) = (1, 2, .descending, .create, true)
        (read.modifiedMin, read.modifiedMax, read.createdMin, read.createdMax) = (3, 4, 5, 6)
        var put = EtcdPut([0x61], [1], lease: -2)
        put.returnsPrevious = true
        return EtcdTransaction(
            if: [
                EtcdComparison(EtcdRange([0x61]), .modify, .less, number: 9),
                EtcdComparison(EtcdRange([0x62], end: [0x63]), .value, .notEqual, value: [2]),
            ],
            then: [.read(read), .nested(EtcdTransaction(then: [.delete(EtcdRange([0x62]), returnsPrevious: true)]))],
            else: [.put(put)])
    }

    private static var importStep: EtcdImport {
        var step = EtcdImport()
        (step.begins, step.finalRevision, step.deletedKeys) = (true, 8, [[0x64]])
        step.leases = [EtcdImport.Lease(id: 3, seconds: 60)]
        step.keys = [EtcdKeyValue(key: [0x63], value: [4], created: 5, modified: 6, version: 2, lease: 3)]
        return step
    }

    /// In an order in which all but the last few apply.
    private static let values: [(String, EtcdOperation)] = [
        ("import", .importing(importStep)),
        ("grant", .grant(id: -2, seconds: 10)),
        ("transaction", .transaction(transaction)),
        ("compact", .compact(10)),
        ("add user", .access(.addUser([0x75], password))),
        ("add role", .access(.addRole([0x72]))),
        (
            "grant permission",
            .access(.grantPermission(role: [0x72], Right(.write, etcd: EtcdRange([0x61], end: [0x63]))))
        ),
        ("grant role", .access(.grantRole(user: [0x75], role: [0x72]))),
        ("alarm", .alarm(member: 7, isRaised: true)),
        ("revoke", .revoke(id: 4)),
        ("enable", .access(.enable)),
        ("disable", .access(.disable)),
        ("add user without a password", .access(.addUser([0x76], nil))),
        ("set password", .access(.setPassword(user: [0x77], password))),
        ("delete user", .access(.deleteUser([0x77]))),
        ("revoke role", .access(.revokeRole(user: [0x77], role: [0x72]))),
        ("revoke permission", .access(.revokePermission(role: [0x73], Right(.read, etcd: EtcdRange([0x61]))))),
        ("delete role", .access(.deleteRole([0x73]))),
    ]

    static let operations = values.map { (name: "etcd: \($0)", value: ConcordModel.Operation.etcd($1)) }

    static var state: StateMachine {
        var state = StateMachine()
        _ = state.apply(Command(operation: .raiseFeatureLevel(4)))
        for (_, operation) in operations {
            _ = state.apply(Command(operation: operation, featureLevel: 4, wallMilliseconds: 1000))
        }
        return state
    }

    @Test func `an image with etcd's keys, leases and users matches its golden bytes`() throws {
        let state = Self.state
        #expect(state.etcdKeysCount == 2 && state.etcdLeasesCount == 2 && state.access.tokenIDs.count == 2)
        try GoldenFile("etcd-image").verify(imageOf: state, named: "keys")
    }
}
