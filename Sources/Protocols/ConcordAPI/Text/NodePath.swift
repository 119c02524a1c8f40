import ConcordBytes
import ConcordText

/// The reason a path is invalid.
package enum PathError: Error, Equatable, Sendable, CaseIterable {
    case notAbsolute
    case emptyComponent
    case trailingSlash
    case dotComponent
    case slashInName
    case controlCharacter
    case percentEncoding
    case notUTF8
    case tooLong
    case tooDeep
    case nameTooLong

    /// A human-readable explanation of the error and how to fix it.
    package var detail: String {
        switch self {
        case .notAbsolute: "a path must begin with /"
        case .emptyComponent: "a component of the path is empty; write /a/b, not //a//b"
        case .trailingSlash: "the path ends with /; leave it out (the root is /v1/kv itself)"
        case .dotComponent: "a component of the path is . or ..; write the path without them"
        case .slashInName: "a name cannot contain a slash, even as %2F"
        case .controlCharacter: "the path contains a control character"
        case .percentEncoding: "a % in the path is not followed by two hexadecimal digits; write %25 for % itself"
        case .notUTF8: "the path is not valid UTF-8"
        case .tooLong: "the path is longer than \(NodePath.bytesMax) bytes"
        case .tooDeep: "the path has more than \(NodePath.levelsMax) levels"
        case .nameTooLong: "the name is longer than \(NodePath.nameBytesMax) bytes"
        }
    }
}

/// A node path that is valid in the HTTP API. Its slash-separated components are UTF-8 without control characters, and
/// none is empty, `.` or `..`. Each node has exactly one path, which is percent-decoded exactly once.
package struct NodePath: Hashable, Sendable {
    package static let bytesMax = 4096
    package static let levelsMax = 64
    /// The length of a service's or an instance's name. A node's may be longer, because some ZooKeeper programs keep
    /// their data in names.
    package static let nameBytesMax = 255

    /// The decoded path, such as `/a/b`; empty for the root.
    package let bytes: [UInt8]

    package static let root = NodePath(checked: [])

    private init(checked bytes: [UInt8]) {
        self.bytes = bytes
    }

    /// Parses an unencoded path such as `/a/b`, or `/` for the root.
    package init(_ text: String) throws(PathError) {
        let bytes = [UInt8](text.utf8)
        guard bytes != [NodePath.slash] else {
            self = .root
            return
        }
        self.bytes = try NodePath.check(bytes[...], isEncoded: false)
    }

    /// Parses the percent-encoded part of a request path after `/v1/kv`, which is empty for the root. `%2F` separates
    /// components like `/`, because clients generated from OpenAPI encode the slashes in a path parameter.
    package init(percentEncoded: ArraySlice<UInt8>) throws(PathError) {
        self.bytes = percentEncoded.isEmpty ? [] : try NodePath.check(percentEncoded, isEncoded: true)
    }

    /// Whether the range is certainly a valid path that needs no decoding. It is a quick test for the usual case.
    package static func isLiteral(_ bytes: [UInt8], in range: Range<Int>) -> Bool {
        guard (2...2 * levelsMax).contains(range.count) else { return false }
        var position = range.lowerBound
        while position < range.upperBound {
            // A name must not be empty or begin with a dot, which precedes the slash in ASCII.
            guard bytes[position] == slash, position + 1 < range.upperBound, bytes[position + 1] | 1 != slash else {
                return false
            }
            position = bytes.firstUnusualOrSlash(in: position + 1..<range.upperBound)
            position = bytes.skip(position..<range.upperBound) { $0 &- 0x26 < 0x7F - 0x26 && $0 != slash }
        }
        return true
    }

    package var text: String {
        bytes.isEmpty ? "/" : String(decoding: bytes, as: UTF8.self)
    }

    /// The path as it appears after `/v1/kv` in a URL.
    package var percentEncoded: [UInt8] { NodePath.percentEncode(bytes) }

    /// Percent-encodes all bytes except slashes and the characters allowed in a path segment (RFC 3986 §3.3).
    package static func percentEncode(_ bytes: [UInt8]) -> [UInt8] { URLComponent.encode(bytes, except: isPlain) }

    /// Checks that `prefix` followed by 20 digits names a valid child of `parent`. The prefix may be empty.
    package static func checkSequential(parent: [UInt8], prefix: ArraySlice<UInt8>) throws(PathError) {
        guard !prefix.contains(slash) else { throw .slashInName }
        var child = parent
        child.append(slash)
        child += prefix
        child += [UInt8](repeating: UInt8(ascii: "0"), count: 20)
        _ = try check(child[...], isEncoded: false)
    }

    private static var slash: UInt8 { UInt8(ascii: "/") }

    private static func isPlain(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"):
            true
        case UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "~"), UInt8(ascii: "!"),
            UInt8(ascii: "$"), UInt8(ascii: "&"), UInt8(ascii: "'"), UInt8(ascii: "("), UInt8(ascii: ")"),
            UInt8(ascii: "*"), UInt8(ascii: "+"), UInt8(ascii: ","), UInt8(ascii: ";"), UInt8(ascii: "="),
            UInt8(ascii: ":"), UInt8(ascii: "@"), slash:
            true
        default:
            false
        }
    }

    /// Decodes and checks in one pass.
    private static func check(_ input: ArraySlice<UInt8>, isEncoded: Bool) throws(PathError) -> [UInt8] {
        guard input.first == slash else { throw .notAbsolute }
        var path: [UInt8] = []
        path.reserveCapacity(input.count)
        var componentStart = 1
        var levels = 1
        var isASCII = true
        var index = input.startIndex + 1
        path.append(slash)
        while index < input.endIndex {
            var byte = input[index]
            index += 1
            if byte == UInt8(ascii: "%") && isEncoded {
                guard index + 1 < input.endIndex, let high = input[index].hexadecimalValue,
                    let low = input[index + 1].hexadecimalValue
                else { throw .percentEncoding }
                byte = high << 4 | low
                index += 2
            }
            if byte == slash {
                try checkComponent(path, from: componentStart, isLast: false)
                levels += 1
                componentStart = path.count + 1
            }
            guard byte >= 0x20 && byte != 0x7F else { throw .controlCharacter }
            if byte >= 0x80 { isASCII = false }
            path.append(byte)
        }
        try checkComponent(path, from: componentStart, isLast: true)
        if !isASCII { try checkText(path) }
        guard path.count <= bytesMax else { throw .tooLong }
        guard levels <= levelsMax else { throw .tooDeep }
        return path
    }

    private static func checkComponent(_ path: [UInt8], from start: Int, isLast: Bool) throws(PathError) {
        switch path.count - start {
        case 0: throw isLast ? .trailingSlash : .emptyComponent
        case 1 where path[start] == UInt8(ascii: "."): throw .dotComponent
        case 2 where path[start] == UInt8(ascii: ".") && path[start + 1] == UInt8(ascii: "."): throw .dotComponent
        default: return
        }
    }

    /// Checks that the path is well-formed UTF-8 (no overlong forms or surrogates) and has none of the control
    /// characters U+0080 to U+009F, which are encoded as C2 80 to C2 9F.
    private static func checkText(_ path: [UInt8]) throws(PathError) {
        guard UTF8Text.isValid(path) else { throw .notUTF8 }
        for index in 1..<path.count where path[index - 1] == 0xC2 && path[index] < 0xA0 {
            throw .controlCharacter
        }
    }
}
