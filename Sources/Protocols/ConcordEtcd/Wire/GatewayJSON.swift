internal import ConcordAPI
internal import ConcordBytes
internal import ConcordHTTP2

/// Translates between protobuf and the JSON of etcd's gateway, so that each call is implemented once.
enum GatewayJSON {
    // MARK: Requests

    /// Returns the messages of a body. An empty body is an empty message, and a stream may have several.
    static func messages(of type: MessageType, in body: [UInt8], isStream: Bool) -> Result<[[UInt8]], GRPCStatus> {
        guard body.contains(where: { $0 > 0x20 }) else { return .success(isStream ? [] : [[]]) }
        do throws(Problem) {
            var cursor = try JSONCursor(body)
            var messages: [[UInt8]] = []
            repeat {
                var message: [UInt8] = []
                try readObject(type, &cursor, into: &message, depth: 0)
                messages.append(message)
            } while isStream && cursor.peek() != nil
            return .success(messages)
        } catch {
            return .failure(GRPCStatus(.invalidArgument, error.detail))
        }
    }

    private static func readObject(
        _ type: MessageType, _ cursor: inout JSONCursor, into output: inout [UInt8], depth: Int
    )
        throws(Problem)
    {
        let fields = type.fields
        try cursor.members { name, cursor throws(Problem) in
            if cursor.take("null") { return }
            guard let field = fields.first(where: { $0.isNamed(name) }) else {
                return try cursor.skipValue(depthMax: CallLimits.jsonDepthMax)
            }
            guard field.isRepeated else { return try readValue(field, &cursor, into: &output, depth: depth) }
            try cursor.elements { cursor throws(Problem) in try readValue(field, &cursor, into: &output, depth: depth) }
        }
    }

    private static func readValue(
        _ field: MessageType.Field, _ cursor: inout JSONCursor, into output: inout [UInt8], depth: Int
    ) throws(Problem) {
        func wrong(_ expected: String) -> Problem {
            Problem(.invalidRequest, "'\(String(decoding: field.name, as: UTF8.self))' must be \(expected)")
        }
        switch field.kind {
        case .signed:
            guard let number = Int64(try cursor.numberOrString()) else { throw wrong("a whole number of 64 bits") }
            output.append(field, UInt64(bitPattern: number))
        case .unsigned:
            guard let number = UInt64(try cursor.numberOrString()) else { throw wrong("a whole number of 64 bits") }
            output.append(field, number)
        case .bool: output.append(field, try cursor.bool() ? 1 : 0)
        case .choice(let names):
            let text = try cursor.numberOrString()
            guard let number = names.firstIndex(of: text) ?? Int32(text).map(Int.init) else {
                throw wrong("one of \(names.joined(separator: ", "))")
            }
            output.append(field, UInt64(truncatingIfNeeded: number))
        case .text: output.append(field, try cursor.string())
        case .bytes:
            guard let bytes = decodeBase64(try cursor.string()) else { throw wrong("Base64") }
            output.append(field, bytes)
        case .message(let type):
            guard depth < CallLimits.jsonDepthMax else { throw wrong("less deeply nested") }
            // The length takes four bytes whatever it turns out to be, so that nothing is moved.
            output.append(atMost: 6) { $0.write(varint: UInt64(field.number << 3 | 2)) }
            output += [0, 0, 0, 0]
            let start = output.count
            try readObject(type, &cursor, into: &output, depth: depth + 1)
            for place in 0..<4 {
                output[start - 4 + place] = UInt8((output.count - start) >> (7 * place) & 0x7F) | (place < 3 ? 0x80 : 0)
            }
        }
    }

    /// Takes both alphabets, with or without padding, and the line ends that the `base64` command inserts.
    private static func decodeBase64(_ text: consuming [UInt8]) -> [UInt8]? {
        text.removeAll { $0 == 0x0A || $0 == 0x0D }
        for index in text.indices {
            if text[index] == UInt8(ascii: "-") { text[index] = UInt8(ascii: "+") }
            if text[index] == UInt8(ascii: "_") { text[index] = UInt8(ascii: "/") }
        }
        text += repeatElement(UInt8(ascii: "="), count: -text.count & 3)
        return Base64.decode(text)
    }

    // MARK: Responses

    /// - Parameter isStream: a message of a stream is wrapped, and ends its line.
    static func document(_ response: Response, of type: MessageType, isStream: Bool) -> [UInt8] {
        var writer = ByteWriter(capacity: expectedBytes(of: response))
        if isStream { writer.writeRaw(#"{"result":"#) }
        var reader = ResponseScanner(response)
        writeObject(&reader, count: response.size, type, into: &writer)
        if isStream { writer.writeRaw("}\n") }
        return writer.bytes
    }

    /// Base64 adds a third, and each key comes with the names of its fields.
    static func expectedBytes(of response: Response) -> Int { response.size * 3 / 2 + 64 * response.itemsCount + 128 }

    static func document(_ status: GRPCStatus, isStream: Bool) -> [UInt8] {
        var quoted = ByteWriter()
        quoted.writeJSONStringLossy(Array(status.message.utf8))
        let (message, code, http) = (
            String(decoding: quoted.bytes, as: UTF8.self), status.code.rawValue, status.httpStatus
        )
        guard isStream else { return Array(#"{"error":\#(message),"message":\#(message),"code":\#(code)}"#.utf8) }
        let numbers = #""code":\#(code),"grpc_code":\#(code),"http_code":\#(http.number)"#
        return Array(#"{"error":{\#(numbers),"message":\#(message),"http_status":"\#(http.text)"}}\#n"#.utf8)
    }

    /// The elements of a repeated field follow each other, as `Response` writes them.
    private static func writeObject(
        _ reader: inout ResponseScanner, count: Int, _ type: MessageType, into writer: inout ByteWriter
    ) {
        let (fields, end) = (type.fields, reader.offset + count)
        var previous: MessageType.Field?
        writer.write(UInt8(ascii: "{"))
        while reader.offset < end {
            let (number, varint, hasContent) = reader.field()
            guard let field = fields.first(where: { $0.number == number }) else {
                _ = reader.take(hasContent ? Int(varint) : 0)
                continue
            }
            let isNew = previous?.number != field.number
            if isNew, previous?.isRepeated == true { writer.write(UInt8(ascii: "]")) }
            if previous != nil { writer.write(UInt8(ascii: ",")) }
            if isNew {
                writer.writeJSONStringLossy(field.name)
                writer.write(UInt8(ascii: ":"))
                if field.isRepeated { writer.write(UInt8(ascii: "[")) }
            }
            writeValue(varint, field.kind, of: &reader, into: &writer)
            previous = field
        }
        if previous?.isRepeated == true { writer.write(UInt8(ascii: "]")) }
        writer.write(UInt8(ascii: "}"))
    }

    /// - Parameter varint: a number, or the length of the content that follows.
    private static func writeValue(
        _ varint: UInt64, _ kind: MessageType.Field.Kind, of reader: inout ResponseScanner,
        into writer: inout ByteWriter
    ) {
        func quoted(_ body: (inout ByteWriter) -> Void) {
            writer.write(UInt8(ascii: "\""))
            body(&writer)
            writer.write(UInt8(ascii: "\""))
        }
        switch kind {
        case .signed where varint >> 63 == 1: quoted { $0.bytes += "\(Int64(bitPattern: varint))".utf8 }
        case .signed, .unsigned: quoted { $0.writeDecimal(varint) }
        case .bool: writer.writeRaw("true")
        case .choice(let names) where varint < names.count: quoted { $0.bytes += names[Int(varint)].utf8 }
        case .choice: writer.writeDecimal(varint)
        case .text: writer.writeJSONStringLossy(Array(reader.take(Int(varint))))
        case .bytes: quoted { $0.writeBase64(ArraySlice(reader.take(Int(varint)))) }
        case .message(let type): writeObject(&reader, count: Int(varint), type, into: &writer)
        }
    }
}

extension MessageType.Field {
    /// A field may also be named in camel case, as in `rangeEnd`.
    fileprivate func isNamed(_ text: [UInt8]) -> Bool {
        var position = 0
        var followsUnderscore = false
        for byte in name {
            if byte == UInt8(ascii: "_") {
                followsUnderscore = true
                continue
            }
            guard position < text.count, text[position] == (followsUnderscore ? byte - 0x20 : byte) else {
                return name == text
            }
            position += 1
            followsUnderscore = false
        }
        return position == text.count
    }
}

extension [UInt8] {
    /// Writes zero too, which may choose the member of a union or be an element of a list.
    fileprivate mutating func append(_ field: MessageType.Field, _ value: UInt64) {
        append(atMost: protoFieldBytesMax) {
            $0.write(varint: UInt64(field.number << 3))
            $0.write(varint: value)
        }
    }

    fileprivate mutating func append(_ field: MessageType.Field, _ content: [UInt8]) {
        append(atMost: protoFieldBytesMax) { $0.write(field: field.number, length: content.count) }
        self += content
    }
}
