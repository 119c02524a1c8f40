package import ConcordBytes

/// How many bytes of state and history the members have room for, as the leader has found. See
/// docs/internals/decisions/0057.
package struct Room: Equatable, Sendable {
    /// What the voter with the least memory can hold.
    package var memoryBytes: UInt64
    /// What the disks of a quorum can hold.
    package var diskBytes: UInt64
    /// What the smallest memory or disk of a voter can hold. It limits only the history, so that one full disk stops no
    /// write. Unlike the others, it also falls below what the state holds already.
    package var leastBytes: UInt64

    package static let unlimited = Room(
        memoryBytes: CapacityLimits.bytesMax, diskBytes: CapacityLimits.bytesMax,
        leastBytes: CapacityLimits.bytesMax)

    package init(memoryBytes: UInt64, diskBytes: UInt64, leastBytes: UInt64) {
        self.memoryBytes = memoryBytes
        self.diskBytes = diskBytes
        self.leastBytes = leastBytes
    }

    package var forState: UInt64 { min(memoryBytes, diskBytes) }
    package var forHistory: UInt64 { min(forState, leastBytes) }

    package func encode(into writer: inout ByteWriter) {
        for bytes in [memoryBytes, diskBytes, leastBytes] { writer.write(bytes) }
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            memoryBytes: try reader.readCapacity(), diskBytes: try reader.readCapacity(),
            leastBytes: try reader.readCapacity())
    }
}

/// The limits of one prefix. A limit of 0 is none.
package struct Quota: Equatable, Sendable {
    package var prefix: KeyPrefix
    package var bytesMax: UInt64
    package var keysMax: UInt64
    /// Every version that is written stays in the history, which all prefixes share.
    package var writtenBytesPerMinuteMax: UInt64

    package init(_ prefix: KeyPrefix, bytesMax: UInt64 = 0, keysMax: UInt64 = 0, writtenBytesPerMinuteMax: UInt64 = 0) {
        self.prefix = prefix
        self.bytesMax = bytesMax
        self.keysMax = keysMax
        self.writtenBytesPerMinuteMax = writtenBytesPerMinuteMax
    }

    package var limits: [UInt64] { [bytesMax, keysMax, writtenBytesPerMinuteMax] }
    package var isEmpty: Bool { limits == [0, 0, 0] }

    package func encode(into writer: inout ByteWriter) {
        writer.writeBytes(prefix.stored)
        for limit in limits { writer.write(limit) }
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        guard let prefix = KeyPrefix(stored: try reader.readBytes(limit: CapacityLimits.prefixBytesMax)) else {
            throw .invalid
        }
        self.init(
            prefix, bytesMax: try reader.readCapacity(), keysMax: try reader.readCapacity(),
            writtenBytesPerMinuteMax: try reader.readCapacity())
    }
}

package enum CapacityOperation: Equatable, Sendable {
    /// Never proposed by a client.
    case setRoom(Room)
    /// A quota without limits removes that of its prefix.
    case setQuota(Quota)
}

extension CapacityOperation {
    var kindByte: UInt8 {
        switch self {
        case .setRoom: 21
        case .setQuota: 22
        }
    }

    func encodeBody(into writer: inout ByteWriter) {
        writer.write(UInt16(0))
        switch self {
        case .setRoom(let room): room.encode(into: &writer)
        case .setQuota(let quota): quota.encode(into: &writer)
        }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        _ = try Operation.readFlags(&reader, known: 0)
        self = kind == 21 ? .setRoom(try Room(decoding: &reader)) : .setQuota(try Quota(decoding: &reader))
    }
}

extension ByteReader {
    fileprivate mutating func readCapacity() throws(ByteError) -> UInt64 {
        let number = try readUInt64()
        guard number <= CapacityLimits.bytesMax else { throw .tooLong }
        return number
    }
}

extension Refusal {
    /// Says which quota an `overQuota` is about, in every protocol. A replayed refusal no longer knows the prefix.
    package var quotaText: String {
        let unit =
            switch setting {
            case .stateNodesMax: "keys"
            case .historyBytesMax: "written bytes a minute"
            default: "bytes"
            }
        let prefix = lock.map { KeyPrefix.text(ofStored: $0.bytes) } ?? "this prefix"
        return "the quota of \(prefix) allows only \(number ?? 0) \(unit)"
    }
}
