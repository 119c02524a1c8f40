import ConcordModel

extension ZNodeStep {
    static func create(
        _ path: String, _ value: String? = "", acl: ACL = .open, isSequential: Bool = false, isEphemeral: Bool = false,
        lifetime: NodeLifetime? = nil
    ) -> Self {
        .create(
            ZNodeCreation(
                key: Key(Array(path.utf8)), value: value.map { Array($0.utf8) }, acl: acl, isSequential: isSequential,
                isEphemeral: isEphemeral, lifetime: lifetime))
    }

    static func delete(_ path: String, version: Int32 = -1) -> Self { .delete(Key(text: path), version: version) }

    static func set(_ path: String, _ value: String? = "", version: Int32 = -1) -> Self {
        .setValue(Key(text: path), value.map { Array($0.utf8) }, version: version)
    }

    static func setACL(_ path: String, _ acl: ACL, version: Int32 = -1) -> Self {
        .setACL(Key(text: path), acl, version: version)
    }

    static func check(_ path: String, version: Int32 = -1) -> Self { .check(Key(text: path), version: version) }
}

extension ZNodeResult {
    var error: ZooKeeperError? { if case .failed(_, let error) = self { error } else { nil } }
    var steps: [Step]? { if case .applied(let steps) = self { steps } else { nil } }
}

extension ZNode {
    var text: String? { value.map { String(decoding: $0, as: UTF8.self) } }
}

extension NodeLifetime {
    static func container(_ milliseconds: UInt64 = 0) -> Self { NodeLifetime(.container, milliseconds: milliseconds)! }
    static func ttl(_ milliseconds: UInt64) -> Self { NodeLifetime(.ttl, milliseconds: milliseconds)! }
}

extension ACLIdentity {
    static let alice = ACLIdentity(.digest, Array("alice:hash".utf8))
}

extension ACL {
    static let aliceOnly = ACL([Entry(.all, .alice)])!

    static func anyone(_ permissions: Permissions) -> ACL { ACL([Entry(permissions, .anyone)])! }
}

extension ImportedNode {
    init(_ path: String, _ value: String? = "", lifetime: NodeLifetime? = nil, nextSequence: UInt64 = 0) {
        self.init(key: Key(text: path), value: value.map { Array($0.utf8) })
        (self.lifetime, self.nextSequence) = (lifetime, nextSequence)
    }
}
