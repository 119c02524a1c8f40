import ConcordBytes

/// Reads version 1 of HCL, in which Consul's files are written. It has no expressions: `${…}` in a string is plain text.
///
///     body   = { name ( "=" value | { name } "{" body "}" ) [ "," ] }
///     name   = word | string
///     value  = string | heredoc | number | "true" | "false" | "[" [ value { "," value } [ "," ] ] "]" | "{" body "}"
struct HCLReader {
    private var rest: ArraySlice<UInt8>
    private var lines: LineCounter

    static func read(_ bytes: [UInt8]) throws(FileFault) -> FileValue {
        var reader = HCLReader(rest: bytes[...], lines: LineCounter(bytes))
        let members = try reader.body(depth: 1)
        guard reader.rest.isEmpty else { throw reader.fault("this } closes nothing") }
        return FileValue(.object(members), line: members.first?.value.line ?? 1)
    }

    private mutating func line() -> Int { lines.line(at: rest.startIndex) }
    private mutating func fault(_ reason: String) -> FileFault { FileFault(line: line(), reason: reason) }

    // MARK: Structure

    private mutating func body(depth: Int) throws(FileFault) -> [FileValue.Member] {
        var members: [FileValue.Member] = []
        var lists: [String: (position: Int, elements: [FileValue])] = [:]
        while let next = try peek(), next != "}" {
            let (name, value) = try member(depth: depth)
            if try peek() == "," { rest.removeFirst() }
            // Lists of one name are joined. Those of blocks keep their places among the other blocks.
            if case .list(let elements) = value.content, !elements.contains(where: \.isObject) {
                let isRepeated = lists[name] != nil
                lists[name, default: (members.count, [])].elements += elements
                if isRepeated { continue }
            }
            members.append((name, value))
        }
        for (position, elements) in lists.values { members[position].value.content = .list(elements) }
        return members
    }

    /// The labels of a block are the names of nested objects.
    private mutating func member(depth: Int, isLabel: Bool = false) throws(FileFault) -> FileValue.Member {
        guard depth <= ServiceFileLimits.depthMax else { throw fault("this is nested too deeply") }
        let start = line()
        let isQuoted = try peek() == "\""
        let name = isQuoted ? try string() : word()
        guard isQuoted || !name.isEmpty else { throw fault("expected a name") }
        switch try peek() {
        case "=" where !isLabel:
            rest.removeFirst()
            return (name, FileValue(try value(depth: depth + 1).content, line: start))
        case "{": return (name, FileValue(try value(depth: depth + 1).content, line: start))
        case let next? where next == "\"" || next.properties.isAlphabetic:
            guard line() == start else { break }
            return (name, FileValue(.object([try member(depth: depth + 1, isLabel: true)]), line: start))
        default: break
        }
        // A label may be a value that lacks its =, and so a secret.
        throw FileFault(line: start, reason: "expected = or { after \(isLabel ? "the first word" : name.quoted)")
    }

    private mutating func value(depth: Int) throws(FileFault) -> FileValue {
        guard depth <= ServiceFileLimits.depthMax else { throw fault("this is nested too deeply") }
        let first = try peek()
        let start = line()
        switch first {
        case "\"": return FileValue(.text(try string()), line: start)
        case "<": return FileValue(.text(try heredoc()), line: start)
        case "{":
            rest.removeFirst()
            let members = try body(depth: depth)
            guard rest.popFirst() != nil else { throw FileFault(line: start, reason: "this { is never closed") }
            return FileValue(.object(members), line: start)
        case "[":
            rest.removeFirst()
            var elements: [FileValue] = []
            while let next = try peek(), next != "]" {
                elements.append(try value(depth: depth + 1))
                guard let after = try peek(), after != "]" else { break }
                guard after == "," else { throw fault("expected a comma or ]") }
                rest.removeFirst()
            }
            guard rest.popFirst() != nil else { throw FileFault(line: start, reason: "this [ is never closed") }
            return FileValue(.list(elements), line: start)
        default: return FileValue(.literal(try literal()), line: start)
        }
    }

    // MARK: Tokens

    /// Skips white space and comments, and returns the next byte.
    private mutating func peek() throws(FileFault) -> Unicode.Scalar? {
        while true {
            rest = rest.drop { $0 == 0x20 || $0 == 0x09 || $0 == 0x0A || $0 == 0x0D }
            if rest.starts(with: "#") || rest.starts(with: "//") {
                rest = rest.drop { $0 != 0x0A && $0 != 0x0D }
            } else if rest.starts(with: "/*") {
                guard let end = rest.indices.dropFirst(2).first(where: { rest[$0...].starts(with: "*/") }) else {
                    throw fault("this comment is never closed")
                }
                rest = rest[(end + 2)...]
            } else if rest.starts(with: "\u{A0}".utf8) {
                throw fault("this line has a no-break space, as text from a web page may")
            } else {
                return rest.first.map { Unicode.Scalar($0) }
            }
        }
    }

    private mutating func word() -> String {
        let word = rest.prefix {
            $0.isASCIIDigit || (0x61...0x7A).contains($0 | 0x20) || $0 >= 0x80 || "_-.".utf8.contains($0)
        }
        rest = rest[word.endIndex...]
        return String(decoding: word, as: UTF8.self)
    }

    /// Whole numbers are written as in Go, where a leading 0 means octal.
    private mutating func literal() throws(FileFault) -> String {
        let word = word()
        if word == "true" || word == "false" { return word }
        let number =
            word.lowercased().hasPrefix("0x")
            ? Int64(word.dropFirst(2), radix: 16) : Int64(word, radix: word.hasPrefix("0") ? 8 : 10)
        if let number { return "\(number)" }
        if word.contains("."), let fraction = Double(word), fraction.isFinite { return "\(fraction)" }
        throw fault("expected a value; a text needs double quotation marks, and HCL's expressions are not read")
    }

    private mutating func string() throws(FileFault) -> String {
        let start = line()
        rest.removeFirst()
        var text: [UInt8] = []
        var bracesCount = 0
        while let byte = rest.popFirst(), byte != 0x0A || bracesCount > 0 {
            switch Unicode.Scalar(byte) {
            case "\"" where bracesCount == 0: return String(decoding: text, as: UTF8.self)
            case "\\" where bracesCount == 0:
                text += try escape()
                continue
            case "$" where bracesCount == 0 && rest.starts(with: "{"):
                text += [byte, rest.removeFirst()]
                bracesCount = 1
                continue
            case "{" where bracesCount > 0: bracesCount += 1
            case "}" where bracesCount > 0: bracesCount -= 1
            default: break
            }
            text.append(byte)
        }
        throw FileFault(line: start, reason: "this string is never closed")
    }

    private mutating func escape() throws(FileFault) -> [UInt8] {
        let unknown = fault("a string has an unknown escape; write \\\\ for a backslash")
        guard let letter = rest.first else { throw unknown }
        if let plain = zip("abfnrtv\\\"".utf8, [7, 8, 12, 10, 13, 9, 11, 0x5C, 0x22]).first(where: { $0.0 == letter }) {
            rest.removeFirst()
            return [UInt8(plain.1)]
        }
        let isOctal = letter.isASCIIDigit
        if !isOctal { rest.removeFirst() }
        let counts: [Unicode.Scalar: Int] = ["x": 2, "u": 4, "U": 8]
        guard let count = isOctal ? 3 : counts[Unicode.Scalar(letter)], rest.count >= count,
            rest.prefix(count).allSatisfy({ $0.hexadecimalValue != nil }),
            let code = UInt32(String(decoding: rest.prefix(count), as: UTF8.self), radix: isOctal ? 8 : 16),
            let scalar = Unicode.Scalar(code), count > 3 || code < 256
        else { throw unknown }
        rest.removeFirst(count)
        return count > 3 ? Array(String(scalar).utf8) : [UInt8(code)]
    }

    /// Reads `<<END`, or `<<-END`, which removes the indentation of its last line from all.
    private mutating func heredoc() throws(FileFault) -> String {
        let start = line()
        func takeLine(_ rest: inout ArraySlice<UInt8>) -> ArraySlice<UInt8> {
            let line = rest.prefix { $0 != 0x0A }
            rest = rest[line.endIndex...].dropFirst()
            return line.dropLast(line.last == 0x0D ? 1 : 0)
        }
        let head = takeLine(&rest)
        let isIndented = head.starts(with: "<<-")
        let marker = head.dropFirst(isIndented ? 3 : 2)
        guard head.starts(with: "<<"), !marker.isEmpty else { throw FileFault(line: start, reason: "expected a value") }
        var found: [ArraySlice<UInt8>] = []
        while !rest.isEmpty {
            let line = takeLine(&rest)
            let indentation = line.prefix { $0 == 0x20 || $0 == 0x09 }
            guard line[indentation.endIndex...] == marker else {
                found.append(line)
                continue
            }
            let cut = isIndented && found.allSatisfy { $0.starts(with: indentation) } ? indentation.count : 0
            return String(decoding: found.flatMap { $0.dropFirst(cut) + [0x0A] }, as: UTF8.self)
        }
        throw FileFault(line: start, reason: "this heredoc is never closed")
    }
}
