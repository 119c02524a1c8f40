import ConcordAPI
import ConcordBytes
import ConcordModel

/// A write or check as the client sent it.
struct WriteStep {
    /// What a step's validation depends on besides the step.
    struct Context {
        let identities: [ACLIdentity]
        let containerDelayMilliseconds: UInt64

        /// Returns the steps of one request for the state machine, or one that fails if they exceed a limit.
        func resolve(_ sent: [WriteStep]) -> [ZNodeStep] {
            var (steps, size) = ([ZNodeStep](), 0)
            steps.reserveCapacity(sent.count)
            for step in sent {
                steps.append(step.resolved(in: self))
                size += steps[steps.count - 1].bytesCount
                guard size <= ZooKeeperLimits.stepsBytesMax, sent.count <= ZNodeLimits.stepsPerMultiMax else {
                    return [.fail(.badArguments)]
                }
            }
            return steps
        }
    }

    private struct Entry: Hashable {
        let permissions: Int32
        let scheme: [UInt8]?
        let id: [UInt8]

        func hash(into hasher: inout Hasher) {
            hasher.combine(permissions)
            hasher.combine(id, count: id.count)
        }
    }

    /// The flags of a creation.
    private enum Mode: Int32 {
        case persistent, ephemeral, sequential, ephemeralSequential, container, ttl, sequentialTTL

        var isSequential: Bool { self == .sequential || self == .ephemeralSequential || self == .sequentialTTL }
        var isEphemeral: Bool { self == .ephemeral || self == .ephemeralSequential }
        var hasTTL: Bool { self == .ttl || self == .sequentialTTL }
    }

    private(set) var code: OpCode
    let path: [UInt8]
    private var value: [UInt8]?
    private var entries: [Entry] = []
    private var version: Int32 = -1
    /// `nil` if the flags are invalid.
    private var mode: Mode?
    private var ttl: Int64 = -1

    init(_ code: OpCode, isInMulti: Bool = false, decoding reader: inout JuteReader) throws(ByteError) {
        // Some clients send an empty path as null. ZooKeeper rejects both, with a code that depends on the operation.
        let acceptsNull = !isInMulti && (code == .setData || code == .setACL)
        (self.code, path) = (code, acceptsNull ? try reader.readOptionalBytes() ?? [] : try reader.readBytes())
        if isCreation || code == .setData { value = try reader.readOptionalBytes() }
        if isCreation || code == .setACL {
            for _ in 0..<(try reader.readCount()) {
                // Some clients send an empty id as null.
                let (permissions, scheme) = (try reader.readInt(), try reader.readOptionalBytes())
                entries.append(
                    Entry(permissions: permissions, scheme: scheme, id: try reader.readOptionalBytes() ?? []))
            }
        }
        if isCreation { mode = Mode(rawValue: try reader.readInt()) } else { version = try reader.readInt() }
        if code == .createTTL { ttl = try reader.readLong() }
    }

    /// In a multi, the flags decide the kind of a node. Elsewhere, the op code does.
    init(inMulti code: OpCode, decoding reader: inout JuteReader) throws(ByteError) {
        try self.init(code, isInMulti: true, decoding: &reader)
        guard isCreation || code == .delete || code == .setData || code == .check else { throw .invalid }
        guard isCreation else { return }
        if mode?.hasTTL == true {
            guard code == .createTTL else { throw .invalid }
        } else {
            (self.code, ttl) = (mode == .container ? .createContainer : code == .create2 ? .create2 : .create, -1)
        }
    }

    private var isCreation: Bool {
        code == .create || code == .create2 || code == .createContainer || code == .createTTL
    }

    var valueCount: Int { value?.count ?? 0 }
    var needsDiskSpace: Bool { code != .delete && code != .check }

    // MARK: Validation

    /// Returns the step for the state machine, after the checks that do not depend on the state.
    func resolved(in context: Context) -> ZNodeStep {
        do throws(ZooKeeperError) {
            guard path.count <= ModelLimits.keyBytesMax, value?.count ?? 0 <= ModelLimits.valueBytesMax else {
                throw .badArguments
            }
            if isCreation { return try creation(in: context) }
            if code == .delete {
                try checkHasParent()
                guard path.first == Key.separator else { throw .noNode }
                return .delete(Key(znodePath: path), version: version)
            }
            guard ZNodePath.isValid(path) else { throw .badArguments }
            let key = Key(znodePath: path)
            if code == .setACL { return .setACL(key, try acl(in: context), version: version) }
            return code == .setData ? .setValue(key, value, version: version) : .check(key, version: version)
        } catch {
            return .fail(error)
        }
    }

    private func creation(in context: Context) throws(ZooKeeperError) -> ZNodeStep {
        guard let mode, mode.hasTTL == (code == .createTTL) else { throw .badArguments }
        let delay = context.containerDelayMilliseconds
        var lifetime = code == .createContainer ? NodeLifetime(.container, milliseconds: delay) : nil
        if mode.hasTTL {
            lifetime = NodeLifetime(.ttl, milliseconds: UInt64(bitPattern: ttl))
            guard lifetime != nil else { throw .badArguments }
        }
        try checkHasParent()
        let acl = try acl(in: context)
        guard path.first == Key.separator else { throw .noNode }
        guard ZNodePath.isValidForNewNode(mode.isSequential ? path + "0000000000".utf8 : path) else {
            return .failToCreate(parent: Key(znodePath: Key(path).parent?.bytes ?? []))
        }
        return .create(
            ZNodeCreation(
                key: mode.isSequential ? Key(path) : Key(znodePath: path), value: value, acl: acl,
                isSequential: mode.isSequential, isEphemeral: mode.isEphemeral && lifetime == nil, lifetime: lifetime))
    }

    private func checkHasParent() throws(ZooKeeperError) {
        guard path.contains(Key.separator), !path.contains(0) else { throw .badArguments }
    }

    /// Removes repeated entries, and replaces each entry of the scheme `auth` with the identities that the client has proved.
    private func acl(in context: Context) throws(ZooKeeperError) -> ACL {
        var (resolved, idsBytes) = ([ACL.Entry](), 0)
        var seen = Set<Entry>(minimumCapacity: entries.count > 1 ? entries.count : 0)
        for entry in entries where entries.count == 1 || seen.insert(entry).inserted {
            let before = resolved.count
            func add(_ identity: ACLIdentity) {
                resolved.append(ACL.Entry(ACL.Permissions(rawValue: UInt32(bitPattern: entry.permissions)), identity))
                idsBytes += identity.id.count
            }
            if entry.scheme?.elementsEqual("auth".utf8) == true {
                for identity in context.identities where identity.scheme != .ip { add(identity) }
            } else if let scheme = ACLIdentity.Scheme(name: entry.scheme ?? []),
                // Anyone could read a token from the ACL, if it stood in place of its digest.
                !TokenText.occurs(in: entry.id)
            {
                add(ACLIdentity(scheme, entry.id))
            }
            // The expansion could be thousands of times larger than the request.
            guard resolved.count > before, idsBytes <= ZNodeLimits.aclBytesMax else { throw .invalidACL }
        }
        guard let acl = ACL(resolved) else { throw .invalidACL }
        return acl
    }

    // MARK: Results

    func write(_ result: ZNodeResult.Step, isInMulti: Bool, into writer: inout ByteWriter) {
        if isInMulti { writer.writeMultiHeader(isCreation && code != .create ? .create2 : code) }
        if isCreation { writer.writePath(result.key) }
        if code != .create, code != .delete, code != .check { writer.writeStat(result.stat) }
    }
}
