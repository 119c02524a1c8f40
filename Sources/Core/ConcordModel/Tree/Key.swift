/// The name of a node: an arbitrary byte string, ordered bytewise. `/` separates a node from its parent. The root is
/// the empty key, `/a` is a child of the root, and `/a/b` is a child of `/a`.
///
/// Keys are not validated here. Each front end has its own naming rules (`ConcordAPI` for HTTP).
@usableFromInline package struct Key: Comparable, Hashable, Sendable {
    @usableFromInline package let bytes: [UInt8]

    @inlinable package init(_ bytes: [UInt8]) {
        self.bytes = bytes
    }

    /// Creates a key from text such as `"/a/b"`; `"/"` is the root.
    package init(text: String) {
        self.bytes = text == "/" ? [] : [UInt8](text.utf8)
    }

    @inlinable package static var root: Key { Key([]) }

    @inlinable package var isRoot: Bool { bytes.isEmpty }

    @inlinable package static func < (left: Key, right: Key) -> Bool {
        let count = Swift.min(left.bytes.count, right.bytes.count)
        var index = 0
        while index < count {
            let (a, b) = (left.bytes[index], right.bytes[index])
            if a != b { return a < b }
            index += 1
        }
        return left.bytes.count < right.bytes.count
    }

    /// Everything before the last `/`; `nil` for the root and for a key without `/`.
    package var parent: Key? {
        guard let slash = bytes.lastIndex(of: Key.separator) else { return nil }
        return Key([UInt8](bytes[..<slash]))
    }

    /// The bytes after the last `/`.
    package var name: ArraySlice<UInt8> {
        guard let slash = bytes.lastIndex(of: Key.separator) else { return bytes[...] }
        return bytes[(slash + 1)...]
    }

    /// Whether this key lies strictly below `ancestor`.
    package func isBelow(_ ancestor: Key) -> Bool {
        bytes.count > ancestor.bytes.count
            && bytes[ancestor.bytes.count] == Key.separator
            && bytes.starts(with: ancestor.bytes)
    }

    /// The key as display text, with replacement characters for invalid UTF-8.
    package var text: String {
        isRoot ? "/" : String(decoding: bytes, as: UTF8.self)
    }

    package static let separator = UInt8(ascii: "/")
}
