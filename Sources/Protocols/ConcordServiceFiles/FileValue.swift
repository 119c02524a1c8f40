import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordText

/// Why a file cannot be used.
struct FileFault: Error, Sendable {
    let line: Int
    let reason: String
}

/// A value in a file of JSON or HCL, with the line in which it begins.
struct FileValue: Sendable {
    typealias Member = (name: String, value: FileValue)

    enum Content: Sendable {
        /// A number, `true`, `false` or `null`, as JSON writes it.
        case literal(String)
        case text(String)
        case list([FileValue])
        /// A name may repeat, as the blocks of HCL do.
        case object([Member])
    }

    var content: Content
    var line = 0

    init(_ content: Content, line: Int = 0) {
        self.content = content
        self.line = line
    }

    init(_ text: String) { self.init(.text(text)) }

    var text: String? { if case .text(let text) = content { text } else { nil } }
    var members: [Member] { if case .object(let members) = content { members } else { [] } }
    var isObject: Bool { if case .object = content { true } else { false } }
    var isNull: Bool { if case .literal("null") = content { true } else { false } }

    /// The elements of a list, or else the value itself.
    var elements: [FileValue] { if case .list(let elements) = content { elements } else { isNull ? [] : [self] } }

    /// Names are compared without case and underscores, as in Consul.
    static func key(_ name: some StringProtocol) -> String {
        String(decoding: name.utf8.filter { $0 != UInt8(ascii: "_") }.map(\.asciiLowercased), as: UTF8.self)
    }

    subscript(key: String) -> FileValue? { members.last { FileValue.key($0.name) == key }?.value }

    /// Returns the elements of all members with this key.
    func all(_ key: String) -> [FileValue] {
        members.filter { FileValue.key($0.name) == key }.flatMap(\.value.elements)
    }

    /// Returns the first of these members that is not empty.
    func text(of keys: String...) throws(FileFault) -> String? {
        for key in keys {
            guard let value = self[key], !value.isNull else { continue }
            guard let text = value.text else { throw FileFault(line: value.line, reason: "\(key) must be a string") }
            if !text.isEmpty { return text }
        }
        return nil
    }

    func without(_ keys: String...) -> FileValue {
        FileValue(.object(members.filter { !keys.contains(FileValue.key($0.name)) }), line: line)
    }

    func adding(_ others: KeyValuePairs<String, FileValue?>) -> FileValue {
        FileValue(.object(members + others.compactMap { name, value in value.map { (name, $0) } }), line: line)
    }

    /// Turns a list of one object into that object, and joins the objects of one name, as Consul does in both languages.
    var joined: FileValue {
        if case .list(let elements) = content, elements.count == 1, elements[0].isObject { return elements[0].joined }
        guard isObject else { return self }
        var groups: [(name: String, values: [FileValue])] = []
        var positions: [String: Int] = [:]
        for (name, value) in members {
            let position = positions[name] ?? groups.count
            if position == groups.count { groups.append((name, [])) }
            positions[name] = position
            groups[position].values.append(value)
        }
        let unique = groups.map { name, values -> Member in
            guard values.allSatisfy(\.isObject) else { return (name, values[values.count - 1].joined) }
            return (name, FileValue(.object(values.flatMap(\.members)), line: values[0].line).joined)
        }
        return FileValue(.object(unique), line: line)
    }

    /// Places a complaint about this object at the member that it names first.
    func fault(_ complaint: String) -> FileFault {
        let prefix = "Request decode failed: "
        let reason = complaint.hasPrefix(prefix) ? String(complaint.dropFirst(prefix.count)) : complaint
        let words = reason.split { !$0.isLetter && !$0.isNumber && $0 != "_" }
        return FileFault(line: words.lazy.compactMap { self[FileValue.key($0)]?.line }.first ?? line, reason: reason)
    }

    /// Unlike in a request, an unknown member is refused even if it is empty.
    func refuseMembers(beyond known: KnownMembers) throws(FileFault) {
        guard isObject else { throw FileFault(line: line, reason: "\(known.subject) must be an object") }
        guard let unknown = members.first(where: { !known.contains($0.name) }) else { return }
        throw FileFault(line: unknown.value.line, reason: "\(unknown.name.quoted) is unknown in \(known.subject)")
    }

    // MARK: JSON

    init(json bytes: [UInt8]) throws(FileFault) {
        var lines = LineCounter(bytes)
        guard var cursor = try? JSONCursor(bytes) else { throw FileFault(line: 1, reason: "the file is no JSON") }
        do throws(Problem) {
            try self.init(&cursor, &lines, depth: 1)
            guard cursor.peek() == nil else { throw Problem(.invalidRequest, "something follows the end of the JSON") }
        } catch {
            throw FileFault(line: lines.line(at: cursor.position), reason: error.detail)
        }
    }

    private init(_ cursor: inout JSONCursor, _ lines: inout LineCounter, depth: Int) throws(Problem) {
        guard depth <= ServiceFileLimits.depthMax else { throw Problem(.invalidRequest, "this is nested too deeply") }
        let first = cursor.peek()
        line = lines.line(at: cursor.position)
        switch first {
        case UInt8(ascii: "{"):
            var members: [Member] = []
            try cursor.members { name, cursor throws(Problem) in
                let value = try FileValue(&cursor, &lines, depth: depth + 1)
                members.append((String(decoding: name, as: UTF8.self), value))
            }
            content = .object(members)
        case UInt8(ascii: "["):
            var elements: [FileValue] = []
            try cursor.elements { cursor throws(Problem) in
                elements.append(try FileValue(&cursor, &lines, depth: depth + 1))
            }
            content = .list(elements)
        case UInt8(ascii: "\""): content = .text(String(decoding: try cursor.string(), as: UTF8.self))
        case UInt8(ascii: "t"), UInt8(ascii: "f"): content = .literal("\(try cursor.bool())")
        default: content = .literal(cursor.take("null") ? "null" : try cursor.numberOrString())
        }
    }

    var json: [UInt8] {
        var writer = ByteWriter()
        write(into: &writer)
        return writer.bytes
    }

    private func write(into writer: inout ByteWriter) {
        switch content {
        case .literal(let text): writer.bytes += text.utf8
        case .text(let text): writer.writeJSONStringLossy(Array(text.utf8))
        case .list(let elements):
            writer.writeRaw("[")
            for (position, element) in elements.enumerated() {
                if position > 0 { writer.writeRaw(",") }
                element.write(into: &writer)
            }
            writer.writeRaw("]")
        case .object(let members):
            writer.writeRaw("{")
            for (position, member) in members.enumerated() {
                if position > 0 { writer.writeRaw(",") }
                writer.writeJSONStringLossy(Array(member.name.utf8))
                writer.writeRaw(":")
                member.value.write(into: &writer)
            }
            writer.writeRaw("}")
        }
    }
}

/// Finds the lines of positions that never go back.
struct LineCounter {
    private var rest: ArraySlice<UInt8>
    private var line = 1

    init(_ bytes: [UInt8]) { rest = bytes[...] }

    mutating func line(at position: Int) -> Int {
        while rest.startIndex < position, let byte = rest.popFirst() { line += byte == 0x0A ? 1 : 0 }
        return line
    }
}

extension String {
    var quoted: String { UTF8Text.quoted(ArraySlice(utf8)) }
}
