import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordText

/// The list in `If-Match` or `If-None-Match` (RFC 9110 §13.1).
enum EntityTags: Equatable, Sendable {
    /// The wildcard `*`.
    case any
    /// Valid tags that do not belong to a node (a listing's tag, for example) can never match and are dropped.
    case tags([NodeTag])

    func contains(_ tag: NodeTag) -> Bool {
        switch self {
        case .any: true
        case .tags(let tags): tags.contains(tag)
        }
    }

    /// Parses the header `name`, or returns `nil` if it is absent.
    /// - Parameter weakly: whether `W/"5"` matches `"5"`, which is true only for `If-None-Match` (§8.8.3.2).
    @inline(__always) init?(_ headers: HTTPHeaders, _ name: StaticString, weakly: Bool) throws(Problem) {
        guard let first = headers.first(name) else { return nil }
        try self.init(headers, name, first: first, weakly: weakly)
    }

    private init(_ headers: HTTPHeaders, _ name: StaticString, first: ArraySlice<UInt8>, weakly: Bool) throws(Problem) {
        let lines = headers.count(name)
        if lines == 1 && first.equals("*") {
            self = .any
            return
        }
        var tags: [NodeTag] = []
        for line in lines == 1 ? [first] : headers.all(name) {
            var reader = EntityTagReader(rest: line)
            while let tag = try reader.next(name) {
                guard !tag.isWeak || weakly, let nodeTag = NodeTag(tag.opaque) else { continue }
                tags.appendToFew(nodeTag)
            }
        }
        guard tags.count <= ModelLimits.conditionRevisionsMax else {
            throw Problem(
                .invalidRequest, "\(name) names more than \(ModelLimits.conditionRevisionsMax) revisions; send fewer")
        }
        self = .tags(tags)
    }

    /// Returns the raw tags in `If-None-Match`, for resources whose tag is not a revision. A wildcard is returned as
    /// `*`.
    static func opaque(_ headers: HTTPHeaders) throws(Problem) -> [[UInt8]] {
        var tags: [[UInt8]] = []
        for line in headers.all("if-none-match") {
            if line.equals("*") { return [Array(line)] }
            var reader = EntityTagReader(rest: line)
            while let tag = try reader.next("if-none-match") { tags.append(Array(tag.opaque)) }
        }
        return tags
    }
}

/// A node's entity tag: `17`, or `17-c20` for the JSON form of a node whose children changed after its last write.
struct NodeTag: Equatable, Sendable {
    let revision: Revision
    let childRevision: Revision?

    /// The JSON form also shows the child revision and the number of children (RFC 9110 §8.8.1). The node's revision
    /// determines both until a child is created or deleted.
    init(_ node: Node, raw: Bool) {
        revision = node.modifyRevision
        childRevision = !raw && node.childRevision > node.modifyRevision ? node.childRevision : nil
    }

    init?(_ opaque: ArraySlice<UInt8>) {
        let end = opaque.firstIndex(of: UInt8(ascii: "-")) ?? opaque.endIndex
        let suffix = opaque[end...]
        childRevision = suffix.starts(with: "-c") ? NodeTag.revision(suffix.dropFirst(2)) : nil
        guard let revision = NodeTag.revision(opaque[..<end]), suffix.isEmpty || childRevision != nil else {
            return nil
        }
        self.revision = revision
    }

    /// Parses a decimal revision without leading zeros.
    private static func revision(_ opaque: ArraySlice<UInt8>) -> Revision? {
        guard opaque.first != UInt8(ascii: "0"), let number = DecimalDigits.number(opaque), number < DecimalDigits.limit
        else { return nil }
        return Revision(number)
    }
}

/// Parses a comma-separated list of entity tags (RFC 9110 §8.8.3). Empty elements are ignored (§5.6.1.2), but a list
/// without any tag is rejected, because it usually comes from an unset variable.
private struct EntityTagReader {
    var rest: ArraySlice<UInt8>
    private var isFirst = true

    init(rest: ArraySlice<UInt8>) {
        self.rest = rest
    }

    mutating func next(_ name: StaticString) throws(Problem) -> (opaque: ArraySlice<UInt8>, isWeak: Bool)? {
        let isAfterComma = skipSeparators()
        if rest.isEmpty {
            guard !isFirst else { throw EntityTagReader.malformed(name) }
            return nil
        }
        guard isFirst || isAfterComma else { throw EntityTagReader.malformed(name) }
        isFirst = false
        let isWeak = rest.starts(with: "W/")
        if isWeak { rest.removeFirst(2) }
        guard rest.first == UInt8(ascii: "\"") else { throw EntityTagReader.malformed(name) }
        rest.removeFirst()
        guard let end = rest.firstIndex(of: UInt8(ascii: "\"")) else { throw EntityTagReader.malformed(name) }
        let opaque = rest[..<end]
        guard opaque.allSatisfy({ $0 > 0x20 }) else { throw EntityTagReader.malformed(name) }
        rest = rest[(end + 1)...]
        return (opaque, isWeak)
    }

    /// Skips whitespace and commas, and returns whether there was a comma.
    private mutating func skipSeparators() -> Bool {
        var hasComma = false
        while let byte = rest.first, byte == 0x20 || byte == 0x09 || byte == UInt8(ascii: ",") {
            if rest.removeFirst() == UInt8(ascii: ",") { hasComma = true }
        }
        return hasComma
    }

    private static func malformed(_ name: StaticString) -> Problem {
        Problem(.invalidRequest, "\(name) must be * or a list of entity tags in quotation marks, such as \"17\"")
    }
}
