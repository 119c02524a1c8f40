import ConcordAPI
import ConcordBytes
import ConcordSimulator

// The many ways to write one message, and some ways to get it wrong.

extension WireMessage {
    /// Returns a message with the same meaning, in other spellings and with fields that etcd does not have.
    func respelled(inJSON: Bool, _ random: inout SeededRandom) -> WireMessage {
        var copy = WireMessage()
        let usesCamelCase = inJSON && random.chance(percent: 50)
        for (number, name, value) in fields {
            if copy.fields.last?.number != number, random.chance(percent: 10) {
                copy.addUnknownField(like: name, &random)
            }
            let words = name.split(separator: "_")
            let camelCase = words[0] + words.dropFirst().map { $0.prefix(1).uppercased() + $0.dropFirst() }.joined()
            copy.fields.append((number, usesCamelCase ? String(camelCase) : name, value.respelled(inJSON, &random)))
        }
        if random.chance(percent: 20) { copy.addUnknownField(like: "key", &random) }
        // A name may also stand without a value.
        if inJSON, copy.fields.first?.name != "key", random.chance(percent: 10) {
            copy.fields.insert((0, "key", .raw([])), at: 0)
        }
        return copy
    }

    /// The numbers differ from known ones by multiples of 16 and 64, and the names by one letter.
    private mutating func addUnknownField(like name: String, _ random: inout SeededRandom) {
        let stem = name.prefix { $0 != "[" }
        let values: [Value] = [
            .number(-1), .bytes([1, 2, 3]), .message(WireMessage().with(1, "key[]", [WireMessage()])),
            .raw([0xF9, 0x01, 1, 2, 3, 4, 5, 6, 7, 8]), .raw([0xFD, 0x01, 1, 2, 3, 4]),
        ]
        let other = random.draw(from: ["\(stem)x", "x\(stem.dropFirst())", "\(stem.dropLast())"])
        fields.append((random.draw(from: [17, 63, 65, 66, 128, 0x1FFF_FFFF]), other, random.draw(from: values)))
    }

    /// Returns protobuf that no parser may accept.
    func brokenProtobuf(_ random: inout SeededRandom) -> [UInt8] {
        var tails: [[UInt8]] = [
            [0xF8], [0xF8, 0x01], [0xF8, 0x01, 0x80], [0xFA, 0x01, 2, 0], [0xF9, 0x01, 1, 2, 3, 4, 5, 6, 7],
            [0xFD, 0x01, 1, 2, 3], [0xFC, 0x01], [0xFE, 0x01], [0xFF, 0x01], [0, 0], [0x80, 0x80, 0x80, 0x80, 0x10, 0],
            [0xF8, 0x01] + repeatElement(0x80, count: 10) + [0],
        ]
        // A known field with another wire type.
        if fields.first?.number == 1 { tails += [[0x0D, 1, 2, 3, 4], [0x09, 1, 2, 3, 4, 5, 6, 7, 8]] }
        return protobuf + random.draw(from: tails)
    }

    /// Returns JSON that is cut short, or that has a value of the wrong type.
    func brokenJSON(_ random: inout SeededRandom) -> String {
        guard !fields.isEmpty, random.chance(percent: 70) else {
            return random.draw(from: [String(json.dropLast()), "!"])
        }
        var copy = self
        let position = Int(random.below(UInt64(fields.count)))
        let wrong: [String] =
            switch fields[position].value {
            case .number, .spelled: ["\"?\"", "1.5", "99999999999999999999", "{}"]
            case .bytes: ["\"?!\"", "1"]
            case .bool, .text, .message, .raw: ["1"]
            }
        copy.fields[position].value = .spelled(0, json: random.draw(from: wrong))
        return copy.json
    }
}

extension WireMessage.Value {
    fileprivate func respelled(_ inJSON: Bool, _ random: inout SeededRandom) -> WireMessage.Value {
        if case .message(let message) = self { return .message(message.respelled(inJSON: inJSON, &random)) }
        guard inJSON, random.chance(percent: 50) else { return self }
        switch self {
        case .number(let number): return .spelled(number, json: "\(number)")
        case .spelled(let number, _) where number >= 0: return .spelled(number, json: "\(number)")
        case .bytes(let bytes):
            let text = String(decoding: Base64URL.encode(bytes), as: UTF8.self)
            return .text(text.prefix(2) + random.draw(from: ["", "\\r\\n"]) + text.dropFirst(2))
        default: return self
        }
    }
}
