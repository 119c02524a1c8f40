import ConcordBytes
package import ConcordModel
import ConcordText

/// A validated body of `POST /v1/undo`.
package struct ParsedUndo: Sendable {
    package static let bytesMax = ParsedTransaction.bytesMax

    package private(set) var operation = UndoOperation([])

    private enum Member: String, CaseIterable {
        case steps, check
    }

    package init(_ body: [UInt8]) throws(Problem) {
        let limit = ModelLimits.stepsPerCommandMax
        let excess = Problem(.tooLarge, "an undo has at most \(limit) steps and \(Self.bytesMax) bytes; split it")
        guard body.count <= Self.bytesMax else { throw excess }
        var cursor = try JSONCursor(body)
        var seen: Set<Key> = []
        try cursor.object(Member.self) { member, cursor throws(Problem) in
            switch member {
            case .check: operation.isCheck = try cursor.bool()
            case .steps:
                operation.steps = try cursor.array(limit: limit, excess: excess) { index, cursor throws(Problem) in
                    do throws(Problem) {
                        let step = try cursor.undoStep()
                        guard seen.insert(step.key).inserted else {
                            throw Problem(.invalidRequest, "an earlier step has the same key")
                        }
                        return step
                    } catch {
                        throw error.at(index, of: "steps")
                    }
                }
            }
        }
        try cursor.finish()
        guard !operation.steps.isEmpty else { throw Problem(.invalidRequest, "an undo needs steps") }
    }

    /// The inverse of `init`.
    package static func body(of operation: UndoOperation) -> [UInt8] {
        TransactionElement().with("check", flag: operation.isCheck)
            .with("steps", list: operation.steps.map { TransactionElement(undoing: $0) }).json
    }
}

extension TransactionElement {
    /// The key and the value are always in base64, because escaping could make text six times longer.
    package init(undoing step: UndoStep) {
        func base64(_ bytes: [UInt8]) -> String { String(decoding: Base64.encode(bytes), as: UTF8.self) }
        self = TransactionElement().with("op", text: step.verb)
            .with("key_base64", text: base64(KeyPrefix.name(of: step.key)))
            .with("if_revision", number: step.revision == .zero ? nil : step.revision.rawValue)
            .with("next_sequence", number: step.nextSequence == 0 ? nil : step.nextSequence)
        guard let contents = step.contents else { return }
        self = with("flags", text: contents.flags == 0 ? nil : "\(contents.flags)")
            .with("acl", list: contents.acl?.entries.map { TransactionElement($0) } ?? []).with(contents.lifetime)
        self = contents.value.map { with("value_base64", text: base64($0)) } ?? with(value: nil)
    }
}

extension JSONCursor {
    private enum UndoMember: String, CaseIterable {
        case op, key, value, flags, acl, ttl, container
        case keyBase64 = "key_base64"
        case valueBase64 = "value_base64"
        case revision = "if_revision"
        case nextSequence = "next_sequence"
    }

    private enum UndoVerb: String, CaseIterable {
        case put, delete, advance
    }

    fileprivate mutating func undoStep() throws(Problem) -> UndoStep {
        var (step, contents, lifetime) = (UndoStep(.root, .delete), KeyContents(value: nil), LifetimeOptions())
        var verb: UndoVerb?
        let present = try object(UndoMember.self) { member, cursor throws(Problem) in
            switch member {
            case .op: verb = try cursor.word(UndoVerb.self, "op")
            case .key: step.key = try Key(named: try cursor.string())
            case .keyBase64: step.key = try Key(named: try cursor.base64(for: "key_base64"))
            case .revision: step.revision = Revision(try cursor.unsigned())
            case .nextSequence: step.nextSequence = try cursor.unsigned()
            case .value: contents.value = cursor.take("null") ? nil : try cursor.string()
            case .valueBase64: contents.value = try cursor.base64()
            case .flags: contents.flags = try cursor.flags()
            case .acl: contents.acl = try cursor.acl()
            case .ttl: try lifetime.setTTL(try cursor.string()[...])
            case .container: lifetime.isContainer = try cursor.bool()
            }
        }
        guard let verb, present.contains(.key) != present.contains(.keyBase64) else {
            throw Problem(.invalidRequest, "a step needs op, and either key or key_base64")
        }
        if let member = present.first(where: { !JSONCursor.isValid($0, for: verb, step.key) }) {
            throw Problem(.invalidRequest, "\(member.rawValue) is not valid for this op and this kind of key")
        }
        guard step.nextSequence <= UndoLimits.sequenceMax else {
            throw Problem(.invalidRequest, "next_sequence must be at most \(UndoLimits.sequenceMax)")
        }
        switch verb {
        case .delete where step.revision == .zero: throw Problem(.invalidRequest, "delete needs if_revision")
        case .delete: break
        case .advance where step.nextSequence == 0: throw Problem(.invalidRequest, "advance needs next_sequence")
        case .advance: step.action = .advance
        case .put:
            guard present.contains(.value) != present.contains(.valueBase64),
                contents.value != nil || !Key.isFlat(step.key.bytes)
            else {
                throw Problem(.invalidRequest, "put needs either value or value_base64, and only a node's may be null")
            }
            contents.lifetime = try lifetime.applied(to: .unspecified).lifetime
            step.action = .put(contents)
        }
        return step
    }

    private static func isValid(_ member: UndoMember, for verb: UndoVerb, _ key: Key) -> Bool {
        let isNode = !Key.isFlat(key.bytes)
        return switch member {
        case .op, .key, .keyBase64: true
        case .revision: verb != .advance
        case .nextSequence: verb != .delete && isNode
        case .value, .valueBase64: verb == .put
        case .acl, .ttl, .container: verb == .put && isNode
        case .flags: verb == .put && key.bytes.first == Key.consulMark
        }
    }

    private mutating func flags() throws(Problem) -> UInt64 {
        guard let flags = UInt64(String(decoding: try string(), as: UTF8.self)) else {
            throw Problem(.invalidRequest, "flags must be an unsigned 64-bit number, as a string")
        }
        return flags
    }
}

extension Key {
    fileprivate init(named name: [UInt8]) throws(Problem) {
        guard let key = KeyPrefix.key(named: name), name != [Key.separator] else {
            throw Problem(.invalidPath, "a key is a path below the root, etcd:KEY or consul:KEY")
        }
        self = key
        guard Key.isFlat(key.bytes) else {
            guard UTF8Text.isValid(name) else { throw Problem(.invalidPath, PathError.notUTF8.detail) }
            do { _ = try NodePath(key.text) } catch { throw Problem(.invalidPath, error.detail) }
            return
        }
        let limit = key.bytes[0] == Key.etcdMark ? 1 + EtcdLimits.keyBytesMax : 2 + ConsulLimits.keyBytesMax
        guard key.count <= limit else { throw Problem(.tooLarge, "the key is longer than its protocol allows") }
    }
}
