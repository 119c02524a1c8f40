/// Parses EDN as Jepsen and Knossos print it. Keywords and symbols become strings, sequences become lists, sets become
/// sorted lists and records become maps. Tags are dropped. Ratios and numbers beyond 64 bits are kept as strings.
extension ByteScanner {
    /// Returns the next value, or `nil` at a closing `)`, `]` or `}` or at the end of the input.
    mutating func ednValue() throws(HistoryError) -> HistoryValue? {
        while true {
            try skipEDNSpace()
            switch byte {
            case UInt8(ascii: "#"):
                if let value = try ednDispatch() { return value }
            case UInt8(ascii: "^"):
                position += 1
                try ednIgnored()
            case UInt8(ascii: "'"), UInt8(ascii: "@"), UInt8(ascii: "`"): position += 1
            case UInt8(ascii: ")"), UInt8(ascii: "]"), UInt8(ascii: "}"): return nil
            default: return isAtEnd ? nil : try ednPlainValue()
            }
        }
    }

    private mutating func ednPlainValue() throws(HistoryError) -> HistoryValue {
        switch byte {
        case UInt8(ascii: "("): return .list(try ednSequence(until: UInt8(ascii: ")")))
        case UInt8(ascii: "["): return .list(try ednSequence(until: UInt8(ascii: "]")))
        case UInt8(ascii: "{"): return .map(try ednMap())
        case UInt8(ascii: "\""): return .text(try ednText())
        case UInt8(ascii: "\\"): return .text(try ednCharacter())
        case UInt8(ascii: "0")...UInt8(ascii: "9"): return try ednNumber()
        case UInt8(ascii: "-") where byte(after: 1).isDigit: return try ednNumber()
        case UInt8(ascii: "+") where byte(after: 1).isDigit: return try ednNumber()
        case UInt8(ascii: ":"):
            position += 1
            if byte == UInt8(ascii: ":") { position += 1 }
            return .text(try ednWord())
        default:
            switch try ednWord() {
            case "nil": return .null
            case "true": return .bool(true)
            case "false": return .bool(false)
            case let symbol: return .text(symbol)
            }
        }
    }

    mutating func skipEDNSpace() throws(HistoryError) {
        while position < end {
            switch bytes[position] {
            case UInt8(ascii: " "), UInt8(ascii: "\n"), UInt8(ascii: "\r"), UInt8(ascii: "\t"), 0x0C,
                UInt8(ascii: ","):
                position += 1
            case UInt8(ascii: ";"): skipLine()
            default: return
            }
        }
    }

    mutating func skipLine() {
        while position < end, bytes[position] != UInt8(ascii: "\n"), bytes[position] != UInt8(ascii: "\r") {
            position += 1
        }
    }

    private mutating func ednSequence(until close: UInt8) throws(HistoryError) -> [HistoryValue] {
        try enter()
        position += 1
        var values: [HistoryValue] = []
        while let value = try ednValue() { values.append(value) }
        try expect(close, "unterminated sequence")
        leave()
        return values
    }

    private mutating func ednMap() throws(HistoryError) -> [HistoryValue: HistoryValue] {
        try enter()
        position += 1
        var fields: [HistoryValue: HistoryValue] = [:]
        while true {
            let start = position
            guard let name = try ednValue() else { break }
            guard let value = try ednValue() else { throw error("map key without a value") }
            guard fields.updateValue(value, forKey: name) == nil else {
                throw HistoryError("duplicate map key", at: start, in: bytes)
            }
        }
        try expect(UInt8(ascii: "}"), "unterminated map")
        leave()
        return fields
    }

    /// Parses a form that starts with `#`: a set, a discarded value or a tag.
    /// - Returns: `nil` if the form yields no value and the caller should parse the next one.
    private mutating func ednDispatch() throws(HistoryError) -> HistoryValue? {
        position += 1
        switch byte {
        case UInt8(ascii: "{"): return .list(HistoryValue.canonicallySorted(try ednSequence(until: UInt8(ascii: "}"))))
        case UInt8(ascii: "_"):
            position += 1
            try ednIgnored()
            return nil
        case UInt8(ascii: "#"):
            position += 1
            return .text(try ednWord())
        case UInt8(ascii: "\""): return .text(try ednText())
        case UInt8(ascii: "'"):
            position += 1
            return nil
        default:
            if byte == UInt8(ascii: ":") { position += 1 }
            _ = try ednWord()
            return nil
        }
    }

    private mutating func ednIgnored() throws(HistoryError) {
        try enter()
        guard try ednValue() != nil else { throw error("expected a value") }
        leave()
    }

    private mutating func ednText() throws(HistoryError) -> String {
        position += 1
        let start = position
        while position < end {
            switch bytes[position] {
            case UInt8(ascii: "\""):
                let text = try text(from: start)
                position += 1
                return text
            case UInt8(ascii: "\\"): return try escapedText(from: start)
            default: position += 1
            }
        }
        throw error("unterminated string")
    }

    private mutating func ednCharacter() throws(HistoryError) -> String {
        position += 1
        let start = position
        // The first byte is part of the character even if it is a delimiter, as in \(.
        position += 1
        while position < end, !Self.endsWord(bytes[position]) { position += 1 }
        guard position <= end else {
            position = end
            throw error("expected a character")
        }
        switch try text(from: start) {
        case "newline": return "\n"
        case "return": return "\r"
        case "space": return " "
        case "tab": return "\t"
        case "formfeed": return "\u{C}"
        case "backspace": return "\u{8}"
        case let name where name.utf8.count == 5 && name.hasPrefix("u"):
            guard let code = UInt32(name.dropFirst(), radix: 16), let scalar = Unicode.Scalar(code) else {
                throw HistoryError("no such character", at: start, in: bytes)
            }
            return String(Character(scalar))
        case let character where character.unicodeScalars.count == 1: return character
        default: throw HistoryError("no such character", at: start, in: bytes)
        }
    }

    private mutating func ednNumber() throws(HistoryError) -> HistoryValue {
        let start = position
        if byte == UInt8(ascii: "-") || byte == UInt8(ascii: "+") { position += 1 }
        _ = skipDigits()
        switch byte {
        case UInt8(ascii: "/"):
            position += 1
            guard skipDigits() > 0 else { throw error("a ratio needs digits") }
            try expectEndOfWord()
            return .text(try text(from: start))
        case UInt8(ascii: "N"):
            let value = try number(from: start, isWhole: true)
            position += 1
            try expectEndOfWord()
            return value
        case UInt8(ascii: "."), UInt8(ascii: "e"), UInt8(ascii: "E"), UInt8(ascii: "M"):
            if byte == UInt8(ascii: ".") {
                position += 1
                _ = skipDigits()
            }
            if byte | 0x20 == UInt8(ascii: "e") {
                position += 1
                if byte == UInt8(ascii: "-") || byte == UInt8(ascii: "+") { position += 1 }
                guard skipDigits() > 0 else { throw error("an exponent needs digits") }
            }
            let value = try number(from: start, isWhole: false)
            if byte == UInt8(ascii: "M") { position += 1 }
            try expectEndOfWord()
            return value
        default:
            try expectEndOfWord()
            return try number(from: start, isWhole: true)
        }
    }

    private func expectEndOfWord() throws(HistoryError) {
        guard isAtEnd || Self.endsWord(bytes[position]) else { throw error("invalid number") }
    }

    private mutating func ednWord() throws(HistoryError) -> String {
        let start = position
        while position < end, !Self.endsWord(bytes[position]) { position += 1 }
        guard position > start else { throw error("invalid EDN value") }
        return try text(from: start)
    }

    private static func endsWord(_ byte: UInt8) -> Bool {
        switch byte {
        case 0...0x20, UInt8(ascii: ","), UInt8(ascii: ";"), UInt8(ascii: "\""), UInt8(ascii: "("),
            UInt8(ascii: ")"), UInt8(ascii: "["), UInt8(ascii: "]"), UInt8(ascii: "{"), UInt8(ascii: "}"):
            true
        default: false
        }
    }
}

extension HistoryValue {
    /// Sorts the elements of a set into a canonical order, so that equal sets become equal lists.
    fileprivate static func canonicallySorted(_ elements: [HistoryValue]) -> [HistoryValue] {
        // Fast path: most sets are large and contain only integers.
        let numbers = elements.compactMap(\.int)
        if numbers.count == elements.count { return numbers.sorted().map { .int($0) } }
        let described = elements.map { (text: $0.description, element: $0) }
        return described.sorted { $0.text.precedesByBytes($1.text) }.map(\.element)
    }
}
