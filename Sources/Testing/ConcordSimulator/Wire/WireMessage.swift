import ConcordAPI

/// A message of a simulated client, in protobuf or in the JSON of etcd's gateway. It shares no description of the
/// messages with the product, so every use names a field both ways.
package struct WireMessage {
    package enum Value {
        case number(Int64)
        case bool
        case bytes([UInt8])
        case message(WireMessage)
        /// A string of JSON, which may be a number, a name or Base64.
        case text(String)
        /// A number that JSON spells in another way.
        case spelled(Int64, json: String)
        /// The bytes of a protobuf field, with its tag.
        case raw([UInt8])
    }

    package var fields: [(number: Int, name: String, value: Value)] = []

    package init() {}

    // MARK: Writing

    package func with(_ number: Int, _ name: String, _ value: Int64) -> WireMessage {
        value == 0 ? self : adding(number, name, .number(value))
    }

    package func with(_ number: Int, _ name: String, _ value: Bool) -> WireMessage {
        value ? adding(number, name, .bool) : self
    }

    package func with(_ number: Int, _ name: String, _ value: [UInt8]) -> WireMessage {
        value.isEmpty ? self : adding(number, name, .bytes(value))
    }

    package func with(_ number: Int, _ name: String, unsigned value: UInt64) -> WireMessage {
        value == 0 ? self : adding(number, name, .spelled(Int64(bitPattern: value), json: "\"\(value)\""))
    }

    package func with(_ number: Int, _ name: String, text: String) -> WireMessage {
        text.isEmpty ? self : adding(number, name, .text(text))
    }

    /// Adds a member of an enumeration, which JSON spells by its name if it has one.
    package func with(_ number: Int, _ name: String, _ choice: some BinaryInteger, of names: [String]) -> WireMessage {
        let json = names.indices.contains(Int(choice)) ? "\"\(names[Int(choice)])\"" : "\(choice)"
        return choice == 0 && !name.hasSuffix("[]") ? self : adding(number, name, .spelled(Int64(choice), json: json))
    }

    /// - Parameter name: ends with `[]` if the field is repeated.
    package func with(_ number: Int, _ name: String, _ messages: [WireMessage]) -> WireMessage {
        messages.reduce(self) { $0.adding(number, name, .message($1)) }
    }

    package func adding(_ number: Int, _ name: String, _ value: Value) -> WireMessage {
        var copy = self
        copy.fields.append((number, name, value))
        return copy
    }

    package var protobuf: [UInt8] {
        func varint(_ value: UInt64) -> [UInt8] {
            value < 0x80 ? [UInt8(value)] : [UInt8(value & 0x7F) | 0x80] + varint(value >> 7)
        }
        return fields.flatMap { number, _, value -> [UInt8] in
            func sized(_ bytes: [UInt8]) -> [UInt8] {
                varint(UInt64(number << 3 | 2)) + varint(UInt64(bytes.count)) + bytes
            }
            return switch value {
            case .number(let content), .spelled(let content, _):
                varint(UInt64(number << 3)) + varint(UInt64(bitPattern: content))
            case .raw(let bytes): bytes
            case .bool: varint(UInt64(number << 3)) + [1]
            case .bytes(let bytes): sized(bytes)
            case .text(let text): sized(Array(text.utf8))
            case .message(let message): sized(message.protobuf)
            }
        }
    }

    /// The message with gRPC's prefix.
    package var framed: [UInt8] {
        let body = protobuf
        return [0] + [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: body.count >> $0) } + body
    }

    package var json: String {
        var members: [(name: String, values: [String])] = []
        for (_, name, value) in fields {
            if members.last?.name != name { members.append((name, [])) }
            let text =
                switch value {
                case .number(let number): "\"\(number)\""
                case .spelled(_, let json): json
                case .raw: "null"
                case .bool: "true"
                case .bytes(let bytes): "\"\(String(decoding: Base64.encode(bytes), as: UTF8.self))\""
                case .text(let text): "\"\(text)\""
                case .message(let message): message.json
                }
            members[members.count - 1].values.append(text)
        }
        let texts = members.map { name, values in
            name.hasSuffix("[]")
                ? "\"\(name.dropLast(2))\":[\(values.joined(separator: ","))]" : "\"\(name)\":\(values[0])"
        }
        return "{\(texts.joined(separator: ","))}"
    }

    // MARK: Reading

    /// Reads as far as the bytes are well-formed.
    package init(protobuf: [UInt8]) {
        var rest = protobuf[...]
        func varint() -> UInt64 {
            var (value, shift) = (UInt64(0), UInt64(0))
            while let byte = rest.popFirst() {
                value |= UInt64(byte & 0x7F) << shift
                shift += 7
                if byte < 0x80 { break }
            }
            return value
        }
        while !rest.isEmpty {
            let (tag, content) = (varint(), varint())
            let bytes = rest.prefix(tag & 7 == 2 ? Int(clamping: content) : 0)
            rest = rest.dropFirst(bytes.count)
            fields.append(
                (Int(tag >> 3), "", tag & 7 == 2 ? .bytes(Array(bytes)) : .number(Int64(bitPattern: content))))
        }
    }

    /// Removes the complete messages at the start of a gRPC stream.
    package static func take(from stream: inout [UInt8]) -> [WireMessage] {
        var messages: [WireMessage] = []
        while stream.count >= 5, case let end = 5 + stream[1..<5].reduce(0, { $0 << 8 | Int($1) }), stream.count >= end
        {
            messages.append(WireMessage(protobuf: Array(stream[5..<end])))
            stream.removeFirst(end)
        }
        return messages
    }

    package init?(json: [UInt8]) {
        guard var cursor = try? JSONCursor(json), (try? readObject(&cursor)) != nil else { return nil }
    }

    private mutating func readObject(_ cursor: inout JSONCursor) throws(Problem) {
        try cursor.members { name, cursor throws(Problem) in
            try readValue(String(decoding: name, as: UTF8.self), &cursor)
        }
    }

    private mutating func readValue(_ name: String, _ cursor: inout JSONCursor) throws(Problem) {
        if cursor.peek() == UInt8(ascii: "[") {
            try cursor.elements { cursor throws(Problem) in try readValue(name, &cursor) }
        } else if cursor.peek() == UInt8(ascii: "{") {
            var inner = WireMessage()
            try inner.readObject(&cursor)
            fields.append((0, name, .message(inner)))
        } else if !cursor.take("null"), !cursor.take("false") {
            fields.append((0, name, cursor.take("true") ? .number(1) : .text(try cursor.numberOrString())))
        }
    }

    private func values(_ number: Int, _ name: String) -> [Value] {
        fields.filter { $0.number == number || $0.name == name }.map(\.value)
    }

    package func number(_ number: Int, _ name: String) -> Int64 {
        switch values(number, name).last {
        case .number(let content): content
        case .text(let text): Int64(text) ?? -1
        default: 0
        }
    }

    package func bytes(_ number: Int, _ name: String) -> [UInt8] {
        switch values(number, name).last {
        case .bytes(let bytes): bytes
        case .text(let text): Base64.decode(Array(text.utf8)) ?? []
        default: []
        }
    }

    package func text(_ name: String) -> String { if case .text(let text) = values(-1, name).last { text } else { "" } }

    package func messages(_ number: Int, _ name: String) -> [WireMessage] {
        values(number, name).compactMap {
            if case .bytes(let bytes) = $0 { return WireMessage(protobuf: bytes) }
            return if case .message(let message) = $0 { message } else { nil }
        }
    }
}
