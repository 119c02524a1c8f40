package import ConcordBytes

/// One version of an etcd key. It shares its buffer with the state.
package struct EtcdKeyValue: Equatable, Sendable {
    /// The mark, the key, and somewhere after them the value.
    package let storage: [UInt8]
    private let keyEnd: UInt32
    private let valueStart: UInt32
    private var valueEnd: UInt32
    package let created: UInt64
    package let modified: UInt64
    package let version: UInt64
    package let lease: Int64

    package init(
        storage: [UInt8], keyEnd: Int, value: Range<Int>, created: UInt64, modified: UInt64, version: UInt64,
        lease: Int64
    ) {
        self.storage = storage
        self.keyEnd = UInt32(keyEnd)
        valueStart = UInt32(value.lowerBound)
        valueEnd = UInt32(value.upperBound)
        self.created = created
        self.modified = modified
        self.version = version
        self.lease = lease
    }

    package init(key: [UInt8], value: [UInt8], created: UInt64, modified: UInt64, version: UInt64, lease: Int64) {
        self.init(
            storage: EtcdRange.stored(key) + value, keyEnd: 1 + key.count,
            value: 1 + key.count..<1 + key.count + value.count,
            created: created, modified: modified, version: version, lease: lease)
    }

    package var keyRange: Range<Int> { 1..<Int(keyEnd) }
    package var valueRange: Range<Int> { Int(valueStart)..<Int(valueEnd) }
    package var key: [UInt8] { Array(storage[keyRange]) }
    package var value: ArraySlice<UInt8> { storage[valueRange] }
    package var content: SharedBytes { SharedBytes(storage, in: valueRange) }
    /// The key of the node.
    package var stored: Key { Key(storage, count: Int(keyEnd)) }

    package mutating func dropValue() { valueEnd = valueStart }

    package static func == (left: EtcdKeyValue, right: EtcdKeyValue) -> Bool {
        left.stored == right.stored && left.value == right.value && left.lease == right.lease
            && (left.created, left.modified, left.version) == (right.created, right.modified, right.version)
    }
}

/// The result of a step. Each revision is the one that the step's header shows.
package enum EtcdResponse: Equatable, Sendable {
    case read(revision: UInt64, [EtcdKeyValue], count: UInt64, hasMore: Bool)
    case put(revision: UInt64, previous: [EtcdKeyValue])
    case delete(revision: UInt64, count: UInt64, previous: [EtcdKeyValue])
    case transaction(succeeded: Bool, [EtcdResponse])
    /// The transaction has run, but its reads would return more keys than a member holds for one request.
    case tooLarge
}

/// A change as an etcd watcher sees it.
package struct EtcdEvent: Equatable, Sendable {
    /// For a deletion, only the key and `modified` are set.
    package var current: EtcdKeyValue
    /// The key as it was before this revision.
    package var previous: EtcdKeyValue?

    package init(_ current: EtcdKeyValue, previous: EtcdKeyValue?) {
        self.current = current
        self.previous = previous
    }

    package var isDeletion: Bool { current.version == 0 }
}
