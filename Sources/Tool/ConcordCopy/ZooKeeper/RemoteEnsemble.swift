package import ConcordBytes
package import ConcordModel
package import ConcordZooKeeper

/// A session with ZooKeeper, or with a cluster's ZooKeeper port.
package protocol RemoteEnsemble: AnyObject {
    var name: String { get }
    /// The flags that give credentials for it.
    var loginAdvice: String { get }
    /// How many connections the session has had. Watches end with their connection.
    var connectionsCount: Int { get }

    /// Connects if the last call has failed, and returns a reply for each request. It repeats nothing.
    func exchange(_ requests: [EnsembleRequest]) throws(CopyFailure) -> [EnsembleReply]
    /// Returns the bodies of the notifications that have arrived before the last reply.
    func takeNotifications() -> [JuteReader]
}

package struct EnsembleReply: Sendable {
    package let zxid: Int64
    package let error: Int32
    package var body: JuteReader

    package init(zxid: Int64, error: Int32, body: JuteReader) {
        self.zxid = zxid
        self.error = error
        self.body = body
    }

    /// Returns the step at which a multi has failed, and its error.
    package func failureOfMulti() throws(ByteError) -> (step: Int, error: Int32)? {
        guard error == 0 else { return (0, error) }
        var (reader, step) = (body, 0)
        // After a failure, every step has a result of the type -1.
        while try reader.readInt() == -1 {
            guard try !reader.readBool() else { throw .invalid }
            _ = try reader.readInt()
            let error = try reader.readInt()
            if error != 0 { return (step, error) }
            step += 1
        }
        return nil
    }
}

package struct EnsembleRequest: Sendable {
    package let code: OpCode
    package let body: [UInt8]

    package init(_ code: OpCode, _ write: (inout ByteWriter) -> Void = { _ in }) {
        var writer = ByteWriter()
        write(&writer)
        self.code = code
        body = writer.bytes
    }

    /// A request that begins with a path.
    init(_ code: OpCode, _ key: Key, then write: (inout ByteWriter) -> Void) {
        self.init(code) {
            $0.writeBuffer(key.isRoot ? [Key.separator] : key.bytes[...])
            write(&$0)
        }
    }

    /// A read that sets no watch, or a `sync`.
    package init(_ code: OpCode, _ key: Key) {
        self.init(code, key) { if code != .getACL, code != .sync { $0.write(false) } }
    }

    /// The mode 1 is that of a persistent, recursive watch.
    static func watch(_ key: Key) -> Self { Self(.addWatch, key) { $0.writeInt(1) } }
    static func delete(_ key: Key) -> Self { Self(.delete, key) { $0.writeInt(-1) } }

    static func create(_ key: Key, _ value: [UInt8]? = nil, _ acl: ACL = .open) -> Self {
        Self(.create, key) {
            $0.writeBuffer(value?[...])
            $0.writeEntries(of: acl)
            $0.writeInt(0)
        }
    }

    static func setValue(_ key: Key, _ value: [UInt8]?, version: Int32) -> Self {
        Self(.setData, key) {
            $0.writeBuffer(value?[...])
            $0.writeInt(version)
        }
    }

    static func setACL(_ key: Key, _ acl: ACL) -> Self {
        Self(.setACL, key) {
            $0.writeEntries(of: acl)
            $0.writeInt(-1)
        }
    }

    static func multi(_ steps: [EnsembleRequest], as code: OpCode = .multi) -> Self {
        Self(code) { writer in
            for step in steps {
                writer.writeInt(step.code.rawValue)
                writer.write(false)
                writer.writeInt(-1)
                writer.writeRaw(step.body)
            }
            writer.writeInt(-1)
            writer.write(true)
            writer.writeInt(-1)
        }
    }
}

extension ByteWriter {
    fileprivate mutating func writeEntries(of acl: ACL) {
        let entries = acl.entries
        writeInt(Int32(entries.count))
        for entry in entries {
            writeInt(Int32(bitPattern: entry.permissions.rawValue))
            writeBuffer(ArraySlice(entry.identity.scheme.name.utf8))
            writeBuffer(entry.identity.id[...])
        }
    }
}
