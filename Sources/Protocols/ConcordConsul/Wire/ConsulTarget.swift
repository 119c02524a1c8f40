import ConcordBytes

/// A request's path and query, decoded as Go does.
struct ConsulTarget: Sendable {
    let path: [UInt8]
    /// The decoded names and values. They share one buffer, because a query may have thousands.
    private var text: [UInt8] = []
    private var parameters: [(name: Range<Int>, value: Range<Int>)] = []

    init(path: ArraySlice<UInt8>, query: ArraySlice<UInt8>) throws(ConsulReply) {
        var decoded: [UInt8] = []
        decoded.reserveCapacity(path.count)
        text.reserveCapacity(query.count)
        guard decoded.append(decoding: path, plus: UInt8(ascii: "+")) != nil else {
            throw ConsulReply(400, "the path has an invalid percent-encoding")
        }
        guard ConsulTarget.isPrintable(decoded) else { throw ConsulReply(400, "the path has an unprintable character") }
        self.path = decoded
        // Go drops such a parameter, which would turn a conditional write into a plain one.
        for pair in query.split(separator: UInt8(ascii: "&")) {
            let name = pair.prefix { $0 != UInt8(ascii: "=") }
            guard let value = text.append(decoding: pair.dropFirst(name.count + 1), plus: 0x20),
                let name = text.append(decoding: name, plus: 0x20)
            else {
                throw ConsulReply(400, "the query has an invalid percent-encoding")
            }
            parameters.append((name, value))
        }
    }

    private static func isPrintable(_ path: [UInt8]) -> Bool {
        path.allSatisfy { (0x20..<0x7F).contains($0) }
            || path.text.unicodeScalars.allSatisfy { scalar in
                switch scalar.properties.generalCategory {
                case .control, .format, .privateUse, .lineSeparator, .paragraphSeparator, .spaceSeparator: scalar == " "
                default: true
                }
            }
    }

    /// The percent-encoded path without empty and dot components, if the path has any.
    var cleanedPath: [UInt8]? {
        let slash = UInt8(ascii: "/")
        guard zip(path, path.dropFirst()).contains(where: { $0 == slash && $1 | 1 == slash }) else { return nil }
        var names: [ArraySlice<UInt8>] = []
        for name in path.split(separator: slash) where !name.equals(".") {
            if name.equals("..") { _ = names.popLast() } else { names.append(name) }
        }
        let cleaned = [slash] + names.joined(separator: [slash]) + (path.last == slash && !names.isEmpty ? [slash] : [])
        guard cleaned != path else { return nil }
        return cleaned.flatMap { byte in
            let isPlain =
                byte.isASCIIDigit || (0x61...0x7A).contains(byte | 0x20) || "-_.~/$&+,:;=@".utf8.contains(byte)
            return isPlain ? [byte] : Array(((byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)).utf8)
        }
    }

    subscript(name: StaticString) -> [UInt8]? {
        parameters.first { text[$0.name].equals(name) }.map { Array(text[$0.value]) }
    }

    func has(_ name: StaticString) -> Bool { parameters.contains { text[$0.name].equals(name) } }

    func all(_ name: StaticString) -> [[UInt8]] {
        parameters.filter { text[$0.name].equals(name) }.map { Array(text[$0.value]) }
    }

    /// Consul answers 500 if the value is no number.
    func number(_ name: StaticString) throws(ConsulReply) -> UInt64? {
        guard let text = self[name] else { return nil }
        guard text.allSatisfy(\.isASCIIDigit), let number = UInt64(text.text) else {
            throw ConsulReply(500, "the parameter \(name) must be a number, not \(text.quoted)")
        }
        return number
    }

    /// Go's spellings of a boolean.
    static func flag(_ text: [UInt8]) -> Bool? {
        if ["1", "t", "T", "true", "TRUE", "True"].contains(text.text) { return true }
        return ["0", "f", "F", "false", "FALSE", "False"].contains(text.text) ? false : nil
    }

    /// Is equal for reads that get the same body. It has no token.
    var identity: [UInt8] {
        var writer = ByteWriter(capacity: path.count + 64)
        writer.writeBytes(path)
        for (name, value) in parameters where !ConsulTarget.waitingNames.contains(where: text[name].equals) {
            writer.writeBytes(slice: text[name])
            writer.writeBytes(slice: text[value])
        }
        return writer.bytes
    }

    private static let waitingNames: [StaticString] = [
        "index", "hash", "wait", "token", "stale", "consistent", "cached", "dc",
    ]
}

extension [UInt8] {
    /// - Parameter plus: what a plus sign stands for.
    /// - Returns: where the decoded bytes are, or `nil` if a percent-encoding is invalid.
    fileprivate mutating func append(decoding text: ArraySlice<UInt8>, plus: UInt8) -> Range<Int>? {
        let start = count
        var rest = text
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                append(byte == UInt8(ascii: "+") ? plus : byte)
                continue
            }
            guard let high = rest.popFirst()?.hexadecimalValue, let low = rest.popFirst()?.hexadecimalValue else {
                return nil
            }
            append(high << 4 | low)
        }
        return start..<count
    }
}
