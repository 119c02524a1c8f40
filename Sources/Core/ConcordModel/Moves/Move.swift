package import ConcordBytes

/// A move of keys between this cluster and etcd, ZooKeeper or Consul. See docs/internals/decisions/0080.
package struct Move: Equatable, Sendable {
    /// Raw values are stored on disk.
    package enum Direction: UInt8, CaseIterable, Sendable {
        case inward = 1
        case outward
    }

    /// Raw values are stored on disk.
    package enum Stage: UInt8, CaseIterable, Sendable {
        /// The source serves.
        case copying = 1
        /// Agents pass no new request on to Consul, but still answer those that they have passed on.
        case draining
        /// Neither side serves, while the last changes are copied.
        case closed
        /// The target serves.
        case finished
        /// An operation with this stage removes the move.
        case ended
    }

    package var id: UInt32
    /// The fencing token of the copy's writes. Its upper half names a process, and its lower half counts that one's reports.
    package var run: UInt64 = 0
    package var direction: Direction
    package var stage = Stage.copying
    /// The keys that move, all of one protocol.
    package var prefixes: [KeyPrefix]
    /// The parts of them that do not, in order.
    package var spared: [KeyPrefix] = []
    /// The addresses of the other side.
    package var peers: [String] = []
    /// The source's revision, zxid or index that the copy has reached.
    package var position: UInt64 = 0
    /// What a later run must know, such as how to recognize the source. The state does not read it.
    package var note = ""
    /// When the copy last reported, since 1970. The state sets it.
    package var reportedAt: UInt64 = 0

    package init(id: UInt32, _ direction: Direction, prefixes: [KeyPrefix]) {
        self.id = id
        self.direction = direction
        self.prefixes = prefixes
    }

    /// The lock that the fencing token of a move names. No path is like it.
    package static let lock = Key([Key.consulMark, 0x76])

    package var scope: Right.Scope { prefixes.first?.scope ?? .kv }

    /// Whether only the copy may write the keys.
    package var holdsKeys: Bool { direction == .inward ? stage != .finished : stage != .copying }

    /// Whether all keys of its protocol move.
    package var isWhole: Bool { spared.isEmpty && prefixes.contains(where: KeyPrefix.spaces.contains) }

    package var isWellFormed: Bool {
        let all = prefixes + spared
        return (1...MoveLimits.prefixesMax).contains(prefixes.count) && spared.count <= MoveLimits.sparedMax
            && all.allSatisfy { $0.scope == scope && $0.stored.count <= MoveLimits.prefixBytesMax }
            && (scope == .kv || spared.isEmpty) && scope != .services && (scope != .consul || isWhole)
            && peers.count <= MoveLimits.peersMax && peers.allSatisfy(Move.isPeer)
            && position <= MoveLimits.positionMax && note.utf8.count <= MoveLimits.noteBytesMax
    }

    /// An address goes into a header, in a list with commas.
    private static func isPeer(_ text: String) -> Bool {
        (1...MoveLimits.peerBytesMax).contains(text.utf8.count)
            && text.utf8.allSatisfy { (0x21...0x7E).contains($0) && $0 != UInt8(ascii: ",") }
    }

    /// Whether a stored key moves. The root moves with the prefix `/`.
    package func contains(_ key: Key) -> Bool {
        let key = key.isRoot ? Key([Key.separator]) : key
        return prefixes.contains { $0.contains(key) } && !spared.contains { $0.contains(key) }
    }

    /// Whether any stored key that starts with these bytes moves.
    package func overlaps(_ start: [UInt8]) -> Bool {
        prefixes.contains { $0.stored.starts(with: start) || start.starts(with: $0.stored) }
            && !spared.contains { start.starts(with: $0.stored) }
    }

    package func overlaps(_ other: Move) -> Bool {
        prefixes.contains { other.overlaps($0.stored) } && other.prefixes.contains { overlaps($0.stored) }
    }

    // The encoding in the log and in an image; see docs/formats.md.

    package func encode(into writer: inout ByteWriter) {
        precondition(isWellFormed, "a malformed move cannot be encoded")
        writer.write(id)
        writer.write(run)
        writer.write(direction.rawValue)
        writer.write(stage.rawValue)
        for list in [prefixes.map(\.stored), spared.map(\.stored), peers.map { Array($0.utf8) }] {
            writer.write(UInt32(list.count))
            for bytes in list { writer.writeBytes(bytes) }
        }
        writer.write(position)
        writer.writeString(note)
        writer.write(reportedAt)
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        let (id, run) = (try reader.readInteger() as UInt32, try reader.readUInt64())
        guard let direction = Direction(rawValue: try reader.readUInt8()),
            let stage = Stage(rawValue: try reader.readUInt8())
        else { throw .invalid }
        self.init(id: id, direction, prefixes: try Move.readPrefixes(&reader, limit: MoveLimits.prefixesMax))
        self.run = run
        self.stage = stage
        spared = try Move.readPrefixes(&reader, limit: MoveLimits.sparedMax)
        for _ in 0..<(try reader.readCount(limit: MoveLimits.peersMax, bytesEach: 4)) {
            peers.append(try reader.readString(limit: MoveLimits.peerBytesMax))
        }
        position = try reader.readUInt64()
        note = try reader.readString(limit: MoveLimits.noteBytesMax)
        reportedAt = try reader.readUInt64()
        guard isWellFormed else { throw .invalid }
    }

    private static func readPrefixes(_ reader: inout ByteReader, limit: Int) throws(ByteError) -> [KeyPrefix] {
        var prefixes: [KeyPrefix] = []
        for _ in 0..<(try reader.readCount(limit: limit, bytesEach: 4)) {
            let stored = try reader.readBytes(limit: MoveLimits.prefixBytesMax)
            guard let prefix = KeyPrefix(stored: stored) else { throw .invalid }
            prefixes.append(prefix)
        }
        return prefixes
    }
}

extension LockToken {
    package init(ofMove run: UInt64) { self.init(lock: Move.lock, token: Revision(run)) }
}
