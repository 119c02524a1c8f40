import ConcordModel
import ConcordState
import Testing

@Suite struct LoginGoldenTests {
    private static let key = LoginKey(id: [0x6B], .rs256, material: [1, 2], exponent: [3])
    private static let source = KeySource(url: [0x75], authorities: [0x63])

    private static let rule: LoginRule = {
        var rule = LoginRule(name: [0x72])
        rule.issuer = [0x69]
        rule.audience = [0x61]
        rule.claims = [LoginRule.Claim(name: [0x73], pattern: [0x2A])]
        rule.roles = [AccessRole.admin]
        rule.source = source
        return rule
    }()

    private static func admit(_ access: LoginOperation.Admission.Access) -> LoginOperation {
        .admit(.init(id: rule.tokenPrefix + [0x73], ruleMark: rule.mark, keyMark: key.mark, access))
    }

    static let operations: [(name: String, value: ConcordModel.Operation)] = [
        ("set a login rule", LoginOperation.setRule(rule)), ("learn an issuer's keys", .learnKeys(source, [key])),
        ("log in as a bearer", admit(.bearer(ttlMilliseconds: 258))),
        ("log in for a secret", admit(.secret(digest: [UInt8](repeating: 5, count: 32)))),
        ("delete a login rule", .deleteRule(rule.name)),
    ].map { ($0, .access(.login($1))) }

    static let state: StateMachine = {
        var state = StateMachine()
        let start = AccessOperation.initialize(id: [0x74], digest: [UInt8](repeating: 1, count: 32), .closed)
        for operation in [.raiseFeatureLevel(7), .access(start)] + operations.prefix(3).map(\.value) {
            _ = state.apply(
                Command(operation: operation, principal: Principal.local.bytes, featureLevel: state.featureLevel))
        }
        return state
    }()

    @Test func `an image with a login rule and its token matches its golden bytes`() throws {
        #expect(Self.state.access.tokenIDs.count == 2)
        try GoldenFile("login-image").verify(imageOf: Self.state, named: "a login")
    }

    @Test func `the stored numbers of the algorithms stay as they are`() {
        let names = "RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA".split(separator: " ")
        #expect(
            LoginKey.Algorithm.allCases.map { "\($0.rawValue) \($0.name)" } == zip(1..., names).map { "\($0) \($1)" })
    }
}
