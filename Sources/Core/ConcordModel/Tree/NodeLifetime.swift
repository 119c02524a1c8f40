package import ConcordBytes

/// The rule by which the cluster removes a node on its own. A node with children is never removed.
package struct NodeLifetime: Hashable, Sendable {
    /// Raw values are stored on disk.
    package enum Kind: UInt8, Sendable {
        /// The time counts from the removal of the last child. A container that never had a child stays.
        case container = 1
        /// The time counts from the last write or the removal of the last child, whichever is later.
        case ttl = 2
    }

    package let kind: Kind
    package let milliseconds: UInt64

    /// Returns `nil` if the time is out of range. Only a container may have a time of 0.
    package init?(_ kind: Kind, milliseconds: UInt64) {
        guard milliseconds <= ModelLimits.nodeTTLMillisecondsMax, milliseconds > 0 || kind == .container else {
            return nil
        }
        self.kind = kind
        self.milliseconds = milliseconds
    }

    package var nodeKind: NodeKind { kind == .container ? .container : .ttl }

    package static func encode(_ lifetime: NodeLifetime?, into writer: inout ByteWriter) {
        writer.write(lifetime?.kind.rawValue ?? 0)
        if let lifetime { writer.write(lifetime.milliseconds) }
    }

    package static func decode(_ reader: inout ByteReader) throws(ByteError) -> NodeLifetime? {
        let byte = try reader.readUInt8()
        guard byte != 0 else { return nil }
        guard let kind = Kind(rawValue: byte), let lifetime = NodeLifetime(kind, milliseconds: try reader.readUInt64())
        else { throw .invalid }
        return lifetime
    }
}
