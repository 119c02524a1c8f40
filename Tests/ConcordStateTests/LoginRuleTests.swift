import ConcordModel
import ConcordState
import Testing

@Suite struct LoginRuleTests {
    private var machine = StateMachine()
    private var rule = LoginRule(name: Array("r".utf8))
    private let key = LoginKey(id: [], .edDSA, material: [1])
    private let role = Array("app".utf8)
    private let id = Array("login:r:s".utf8)
    private let secret = [UInt8](repeating: 9, count: 32)

    init() {
        _ = machine.apply(Command(operation: .raiseFeatureLevel(7)))
        apply(.initialize(id: Array("admin".utf8), digest: [UInt8](repeating: 1, count: 32), .closed))
        apply(.setRole(AccessRole(name: role, rights: [])))
        rule.roles = [role]
        rule.keys = [key]
        apply(.login(.setRule(rule)))
    }

    /// - Returns: whether it was not refused.
    @discardableResult private mutating func apply(_ operation: AccessOperation) -> Bool {
        apply(whole: .access(operation))
    }

    @discardableResult private mutating func apply(whole operation: Operation) -> Bool {
        machine.apply(Command(operation: operation, principal: Principal.local.bytes, featureLevel: 7)).code == nil
    }

    @discardableResult private mutating func logIn(
        _ access: LoginOperation.Admission.Access = .bearer(ttlMilliseconds: 100)
    ) -> Bool {
        apply(.login(.admit(.init(id: id, ruleMark: rule.mark, keyMark: key.mark, access))))
    }

    private var token: AccessToken? {
        machine.access.identify(Principal(token: id, digest: rule.standInDigest), clock: 0)?.token
    }

    @Test mutating func `holders of one subject share a token, which lasts as long as the latest needs it`() throws {
        for ttl in [100, 300, 200] as [UInt64] { logIn(.bearer(ttlMilliseconds: ttl)) }
        machine = try machine.reloaded()
        #expect(token?.expiresAt == 300 && token?.roles == [role] && machine.access.tokenIDs.count == 2)
        #expect(machine.access.tokens(endingWithin: 1000, clock: 0, wallMilliseconds: 0, limit: 10).isEmpty)
    }

    @Test mutating func `new roles reach the tokens, and new conditions or the rule's end remove them`() {
        logIn()
        var changed = rule
        changed.roles = [AccessRole.admin]
        apply(.login(.setRule(changed)))
        #expect(token?.roles == [AccessRole.admin])
        changed.audience = [1]
        apply(.login(.setRule(changed)))
        let isLateLoginTaken = logIn()
        #expect(machine.access.token(named: id) == nil && !isLateLoginTaken)
        apply(.login(.setRule(rule)))
        logIn(.secret(digest: secret))
        #expect(machine.access.token(named: id) != nil)
        apply(.login(.deleteRule(rule.name)))
        #expect(machine.access.token(named: id) == nil)
    }

    @Test mutating func `a login by a key that has left the rule meanwhile is refused`() {
        rule.keys = [LoginKey(id: [], .edDSA, material: [2])]
        apply(.login(.setRule(rule)))
        let isTaken = logIn()
        #expect(!isTaken && token == nil)
    }

    @Test mutating func `a change that the next login would undo is refused, and so is the loss of a rule's role`() {
        let refused: [AccessOperation] = [
            .revokeToken(id), .rotateToken(id: id, digest: secret, overlapMilliseconds: 0),
            .updateToken(id: id, TokenSettings(ttlMilliseconds: 0)),
            .createToken(id: id + [0x32], .digest(secret), TokenSettings()),
        ]
        let isRoleDeleted = apply(.deleteRole(role))
        logIn()
        let taken = refused.filter { apply($0) }
        logIn(.secret(digest: secret))
        let isSecretRevoked = apply(.revokeToken(id))
        #expect(!isRoleDeleted && taken == [] && isSecretRevoked)
    }

    @Test mutating func `a new rule does not take the tokens whose ids it would use`() {
        apply(.createToken(id: Array("login:q:old".utf8), .digest(secret), TokenSettings()))
        rule.name = Array("q".utf8)
        let isSet = apply(.login(.setRule(rule)))
        #expect(!isSet)
    }

    @Test mutating func `a login is never the last administrator, and a reset ends the rules that make administrators`()
    {
        rule.roles = [AccessRole.admin]
        apply(.login(.setRule(rule)))
        logIn(.secret(digest: secret))
        let isLastRevoked = apply(.revokeToken(Array("admin".utf8)))
        apply(.initialize(id: Array("new".utf8), digest: secret, .reset))
        #expect(!isLastRevoked && machine.access.allLoginRules == [] && machine.access.tokenIDs == [Array("new".utf8)])
    }

    @Test mutating func `a role that etcd's API deletes leaves the rules too`() throws {
        apply(whole: .etcd(.access(.deleteRole(role))))
        #expect(try machine.reloaded().access.allLoginRules.map(\.roles) == [[]])
    }

    @Test mutating func `rules with one source share its keys, and keep them when they are set again`() {
        let source = KeySource(url: [1], authorities: [])
        rule.source = source
        rule.keys = []
        apply(.login(.setRule(rule)))
        #expect(machine.access.allLoginRules.map(\.keys) == [[key]])
        apply(.login(.learnKeys(source, [])))
        #expect(machine.access.allLoginRules.map(\.keys) == [[]])
        apply(.login(.learnKeys(source, [key])))
        apply(.login(.setRule(rule)))
        rule.name = Array("s".utf8)
        apply(.login(.setRule(rule)))
        #expect(machine.access.allLoginRules.map(\.keys) == [[key], [key]])
        rule.source?.url = [2]
        apply(.login(.setRule(rule)))
        #expect(machine.access.allLoginRules.map(\.keys) == [[key], []])
    }
}
