/// Validates untrusted JSON strictly against RFC 8259 before it is decoded. Foundation's decoder accepts duplicate keys
/// and trailing commas, and recurses into deeply nested input.
///
/// The validator builds no values. It only rejects input that two parsers could interpret differently.
package struct StrictJSON: ~Copyable {
    package typealias Names = Set<[UInt8]>

    package static let depthMax = 64

    private var scanner: JSONScanner
    private let listName: [UInt8]?
    private var namesInList: Names = []

    /// Throws unless `bytes` is exactly one valid JSON document.
    package static func check(_ bytes: [UInt8]) throws(JSONError) { _ = try memberNames(of: bytes) }

    /// Checks like `check`, and returns the names of the document's members, or `nil` if it is no object.
    /// - Parameter list: a member that is an array of objects, whose names are returned too.
    package static func memberNames(of bytes: [UInt8], list: String? = nil) throws(JSONError)
        -> (own: Names, inList: Names)?
    {
        var json = StrictJSON(scanner: try JSONScanner(document: bytes), listName: list.map { Array($0.utf8) })
        let names = try json.value(depth: 0, isList: false)
        try json.scanner.finish()
        return names.map { ($0, json.namesInList) }
    }

    private init(scanner: JSONScanner, listName: [UInt8]?) {
        self.scanner = scanner
        self.listName = listName
    }

    /// - Returns: the names of the members if the value is an object.
    private mutating func value(depth: Int, isList: Bool) throws(JSONError) -> Names? {
        let first = scanner.peek()
        if first == UInt8(ascii: "{") || first == UInt8(ascii: "["), depth >= StrictJSON.depthMax {
            throw JSONError(.tooDeep, at: scanner.position)
        }
        if scanner.take("{") { return try members(depth: depth + 1) }
        if scanner.take("[") {
            try elements(depth: depth + 1, isList: isList)
        } else {
            try scanner.skipScalar()
        }
        return nil
    }

    private mutating func members(depth: Int) throws(JSONError) -> Names {
        var names: Names = []
        if scanner.take("}") { return names }
        repeat {
            _ = scanner.peek()
            let start = scanner.position
            let name = try scanner.string()
            guard names.insert(name).inserted else { throw JSONError(.duplicateMember, at: start) }
            try scanner.expect(":")
            _ = try value(depth: depth, isList: depth == 1 && name == listName)
        } while scanner.take(",")
        try scanner.expect("}")
        return names
    }

    private mutating func elements(depth: Int, isList: Bool) throws(JSONError) {
        if scanner.take("]") { return }
        repeat {
            if let names = try value(depth: depth, isList: false), isList { namesInList.formUnion(names) }
        } while scanner.take(",")
        try scanner.expect("]")
    }
}
