import ConcordBytes

/// The name of a node: an arbitrary byte string, ordered bytewise. `/` separates a node from its parent. The root is
/// the empty key, `/a` is a child of the root, and `/a/b` is a child of `/a`.
///
/// Keys are not validated here. Each front end has its own naming rules (`ConcordAPI` for HTTP).
@usableFromInline package struct Key: Comparable, Hashable, Sendable {
    /// The key's bytes, which other bytes may follow. The key of a write shares one buffer with its value.
    @usableFromInline package let storage: [UInt8]
    @usableFromInline package let count: Int

    @inlinable package init(_ bytes: [UInt8]) {
        self.init(bytes, count: bytes.count)
    }

    /// Creates the key that consists of the first `count` bytes of `storage`.
    @inlinable package init(_ storage: [UInt8], count: Int) {
        precondition(count >= 0 && count <= storage.count, "a key is longer than its storage")
        self.storage = storage
        self.count = count
    }

    /// The key's bytes alone, which are a copy if the storage holds more.
    @inlinable package var bytes: [UInt8] { count == storage.count ? storage : copiedBytes }

    @usableFromInline var copiedBytes: [UInt8] { Array(storage[..<count]) }

    /// Creates a key from text such as `"/a/b"`; `"/"` is the root.
    package init(text: String) {
        self.init(text == "/" ? [] : [UInt8](text.utf8))
    }

    @inlinable package static var root: Key { Key([]) }

    @inlinable package var isRoot: Bool { count == 0 }

    @usableFromInline package static func < (left: Key, right: Key) -> Bool {
        ByteOrder.compare(left.storage, left.count, right.storage, right.count) < 0
    }

    @usableFromInline package static func == (left: Key, right: Key) -> Bool {
        left.count == right.count && ByteOrder.compare(left.storage, left.count, right.storage, right.count) == 0
    }

    @usableFromInline package func hash(into hasher: inout Hasher) { hasher.combine(storage, count: count) }

    /// Everything before the last `/`; `nil` for the root and for a key without `/`.
    package var parent: Key? {
        guard let slash = ByteOrder.lastIndex(of: Key.separator, in: storage, count) else { return nil }
        return Key([UInt8](storage[..<slash]))
    }

    /// The bytes after the last `/`.
    package var name: ArraySlice<UInt8> {
        guard let slash = storage[..<count].lastIndex(of: Key.separator) else { return storage[..<count] }
        return storage[slash + 1..<count]
    }

    /// Whether this key lies strictly below `ancestor`.
    package func isBelow(_ ancestor: Key) -> Bool {
        count > ancestor.count && storage[ancestor.count] == Key.separator
            && ByteOrder.compare(storage, ancestor.count, ancestor.storage, ancestor.count) == 0
    }

    /// The key as display text, with replacement characters for invalid UTF-8.
    package var text: String {
        isRoot ? "/" : String(decoding: bytes, as: UTF8.self)
    }

    /// Whether a key belongs to etcd or Consul, whose nodes have no parents.
    @inlinable package static func isFlat(_ bytes: [UInt8]) -> Bool {
        bytes.first == etcdMark || bytes.first == consulMark
    }

    @inlinable package static var separator: UInt8 { UInt8(ascii: "/") }
}
