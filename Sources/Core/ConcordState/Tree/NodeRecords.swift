import ConcordBytes
import ConcordModel

/// One node version in a single buffer, shared by the node and its history events: the key, the value, the attributes
/// and their length (2 bytes), and the lease id. All but the key are optional.
struct Body: Sendable {
    private(set) var bytes: [UInt8]
    let keyCount16: UInt16
    let hasValue: Bool
    let hasLease: Bool
    /// These share a byte, because an event has no room for another.
    private var marks: UInt8 = 0

    private enum Mark {
        static let hasAttributes: UInt8 = 1
        static let isCondensed: UInt8 = 2
    }

    var hasAttributes: Bool { marks & Mark.hasAttributes != 0 }
    /// Whether the digest takes the value in its condensed form. A version keeps the form that it was written with, so
    /// raising the feature level rehashes nothing.
    var isCondensed: Bool { marks & Mark.isCondensed != 0 }

    static let empty = Body(bytes: [], keyCount16: 0, hasValue: false, hasLease: false)
    private static let leaseBytes = 8

    private init(bytes: [UInt8], keyCount16: UInt16, hasValue: Bool, hasLease: Bool) {
        self.bytes = bytes
        self.keyCount16 = keyCount16
        self.hasValue = hasValue
        self.hasLease = hasLease
    }

    init(key: [UInt8], value: [UInt8]?, lease: LeaseID? = nil, attributes: NodeAttributes? = nil) {
        let bytes = [UInt8](atMost: key.count + (value?.count ?? 0) + Body.size(lease: lease, attributes: attributes)) {
            $0.writeRaw(key)
            if let value { $0.writeRaw(value) }
        }
        self.init(consume bytes, keyCount: key.count, hasValue: value != nil, lease: lease, attributes: attributes)
    }

    /// Takes over the buffer of a write, unless more must be stored in it.
    @inline(__always) init(_ put: PutOperation, lease: LeaseID?, attributes: NodeAttributes?) {
        var bytes = put.joined.storage
        let extra = Body.size(lease: lease, attributes: attributes)
        if extra > 0 { bytes.reserveCapacity(bytes.count + extra) }
        self.init(
            consume bytes, keyCount: put.joined.count, hasValue: put.hasValue, lease: lease, attributes: attributes)
    }

    /// - Parameter bytes: the key and the value.
    @inline(__always) init(
        _ bytes: consuming [UInt8], keyCount: Int, hasValue: Bool, lease: LeaseID?, attributes: NodeAttributes?
    ) {
        precondition(keyCount <= Int(UInt16.max), "the key length does not fit in 16 bits")
        self.init(bytes: bytes, keyCount16: UInt16(keyCount), hasValue: hasValue, hasLease: lease != nil)
        if let attributes { append(attributes) }
        if let lease { self.bytes.append(contentsOf: lease.recordKey) }
    }

    /// Reads a key and the given parts from an image, without intermediate copies.
    init(decoding reader: inout ByteReader, hasValue: Bool, hasLease: Bool, hasAttributes: Bool, isCondensed: Bool)
        throws(ByteError)
    {
        let key = try reader.skipBytes(limit: ModelLimits.keyBytesMax)
        let value = hasValue ? try reader.skipBytes(limit: ModelLimits.valueBytesMax) : 0..<0
        let lease = hasLease ? LeaseID(try reader.readNumber()) : nil
        let attributes = hasAttributes ? try NodeAttributes(decoding: &reader) : nil
        guard key.count <= Int(UInt16.max) else { throw .tooLong }
        let bytes = [UInt8](atMost: key.count + value.count + Body.size(lease: lease, attributes: attributes)) {
            $0.writeRaw(reader.bytes, in: key)
            $0.writeRaw(reader.bytes, in: value)
        }
        self.init(consume bytes, keyCount: key.count, hasValue: hasValue, lease: lease, attributes: attributes)
        guard isCondensed else { return }
        guard isLarge else { throw .invalid }
        marks |= Mark.isCondensed
    }

    private mutating func append(_ attributes: NodeAttributes) {
        var writer = ByteWriter()
        swap(&writer.bytes, &bytes)
        attributes.encode(into: &writer)
        writer.write(UInt16(attributes.encodedCount))
        swap(&writer.bytes, &bytes)
        marks |= Mark.hasAttributes
    }

    /// Returns this body as a write at that level stores it.
    @inline(__always) func written(at featureLevel: UInt16) -> Body {
        var body = self
        if isLarge, featureLevel >= StateLimits.condensedFeatureLevel { body.marks |= Mark.isCondensed }
        return body
    }

    /// Writes the key for an image, followed by the value, lease and attributes of `contents`, if any.
    func encode(contents: Body?, into writer: inout ByteWriter) {
        writer.writeBytes(bytes, in: 0..<keyCount)
        guard let contents else { return }
        if contents.hasValue { writer.writeBytes(contents.bytes, in: contents.valueRange) }
        if let lease = contents.lease { writer.write(lease.rawValue) }
        if contents.hasAttributes { writer.writeRaw(contents.bytes[contents.attributesRange]) }
    }

    /// Returns the size of the buffer that these parts would need.
    static func size(key: Key, value: [UInt8]?, lease: LeaseID?, attributes: NodeAttributes?) -> Int {
        key.count + (value?.count ?? 0) + size(lease: lease, attributes: attributes)
    }

    @inline(__always) static func size(lease: LeaseID?, attributes: NodeAttributes?) -> Int {
        (lease == nil ? 0 : leaseBytes) + (attributes.map { $0.encodedCount + 2 } ?? 0)
    }

    var keyCount: Int { Int(keyCount16) }
    var valueCount: Int { (hasAttributes ? attributesRange.lowerBound : leaseOffset) - keyCount }
    var valueRange: Range<Int> { keyCount..<keyCount + valueCount }
    var key: Key { Key(Array(bytes[..<keyCount])) }
    var value: [UInt8]? { hasValue ? Array(bytes[keyCount..<keyCount + valueCount]) : nil }
    var valueSlice: ArraySlice<UInt8>? { hasValue ? bytes[keyCount..<keyCount + valueCount] : nil }
    /// The owning lease; `nil` for a persistent node.
    var lease: LeaseID? { hasLease ? LeaseID(recordKey: bytes[leaseOffset...]) : nil }

    var attributes: NodeAttributes? {
        guard hasAttributes else { return nil }
        var reader = ByteReader(bytes, in: attributesRange)
        return try? NodeAttributes(decoding: &reader)
    }

    var lifetime: NodeLifetime? { @inline(never) get { attributes?.lifetime } }

    /// Whether a write of this node needs no look at leases, deadlines or services.
    var isPlain: Bool { !hasLease && !hasAttributes && !mayBeInstance }

    var isLarge: Bool { bytes.count >= StateLimits.largeBodyBytes }

    /// A checksum of the key, the lengths and the flags.
    var outline: UInt64 {
        let flags: UInt32 = (hasValue ? 1 : 0) | (hasLease ? 2 : 0) | UInt32(marks) << 2
        let key = CRC32C.checksum(bytes, in: 0..<keyCount, seed: flags << 16 | UInt32(keyCount16))
        return UInt64(bytes.count) << 32 | UInt64(key)
    }

    /// Valid if `hasAttributes` is set. It stays within the buffer even if memory is corrupt, so that a scrub can report.
    var attributesRange: Range<Int> {
        let end = leaseOffset - 2
        return Swift.max(end - (Int(bytes[end]) | Int(bytes[end + 1]) << 8), keyCount)..<end
    }

    private var leaseOffset: Int { bytes.count - (hasLease ? Body.leaseBytes : 0) }

    mutating func flipBit(ofByte offset: Int) {
        bytes[offset] ^= 1
    }
}

/// A node's metadata about its children.
struct ChildCounters: Equatable, Sendable {
    var childRevision: UInt64
    var childVersion: UInt64
    var childrenCount: UInt64

    /// The number of children ever created, because each creation and each deletion counts towards the version.
    var createdCount: UInt64 { (childVersion + childrenCount) / 2 }

    static let none = ChildCounters(childRevision: 0, childVersion: 0, childrenCount: 0)
}

/// A live node, stored in an index leaf.
struct NodeRecord: IndexedRecord {
    var body: Body
    /// Whether the node is included in its parent's child counters.
    let isCounted: Bool
    /// Whether a `DirectoryRecord` holds the node's child counters. If not, the node has never had children.
    var hasDirectory = false
    let createRevision: UInt64
    var modifyRevision: UInt64
    var version: UInt64
    /// The number of the key's latest event, which may already have been evicted from the history.
    var lastEvent: UInt64
    var digest: UInt128 = 0

    @inline(__always) var keyBytes: [UInt8] { body.bytes }
    @inline(__always) var keyCount: Int { body.keyCount }

    /// Returns the position of the key's first separator from `start` on.
    @inline(__always) func firstSeparator(from start: Int) -> Int? {
        let position = body.bytes.skip(start..<keyCount) { $0 != Key.separator }
        return position < keyCount ? position : nil
    }

    /// The bytes this node counts towards `stateBytesMax`.
    var countedBytes: UInt64 { UInt64(body.bytes.count) + StateLimits.nodeBytes }
}

/// The bookkeeping for a key that has or had children.
struct DirectoryRecord: IndexedRecord {
    let key: [UInt8]
    /// Whether a node exists at this key. If not, only `lastChildChange` is meaningful.
    var nodeExists: Bool
    var counters = ChildCounters.none
    /// The last number used for a sequential child.
    var sequence: UInt64 = 0
    /// The number of the newest event that created or deleted a child.
    var lastChildChange: UInt64 = 0
    var digest: UInt128 = 0

    @inline(__always) var keyBytes: [UInt8] { key }
    @inline(__always) var keyCount: Int { key.count }
}

/// A deleted key whose deletion event is still in the history.
struct TombstoneRecord: IndexedRecord {
    let body: Body
    let lastEvent: UInt64

    @inline(__always) var keyBytes: [UInt8] { body.bytes }
    @inline(__always) var keyCount: Int { body.keyCount }
}

/// A node and its child counters as of some revision.
struct NodeVersion: Sendable {
    var body: Body
    var createRevision: UInt64
    var modifyRevision: UInt64
    var version: UInt64
    var children: ChildCounters

    func node(withValue: Bool) -> Node {
        node(key: body.key, withValue: withValue)
    }

    /// Builds the `Node` with a key the caller already has, which avoids copying it.
    @inline(__always) func node(key: Key, withValue: Bool) -> Node {
        let lifetime = body.hasAttributes ? body.lifetime : nil
        return Node(
            key, withValue && body.hasValue ? SharedBytes(body.bytes, in: body.valueRange) : nil,
            kind: lifetime?.nodeKind ?? (body.hasLease ? .ephemeral : .persistent),
            ttlMilliseconds: lifetime?.milliseconds ?? 0, createRevision: Revision(createRevision),
            modifyRevision: Revision(modifyRevision), version: version, lease: body.lease,
            childRevision: Revision(children.childRevision), childVersion: children.childVersion,
            childrenCount: children.childrenCount)
    }
}
