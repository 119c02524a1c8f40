/// A parsed history: its operations and its file format, which affects how some of them are interpreted.
package struct History: Equatable, Sendable {
    package enum Format: String, Sendable {
        case json = "JSON"
        case edn = "EDN"
        /// Lines of Jepsen's log.
        case log = "Jepsen's log"
    }

    package var format: Format
    /// Sorted by invocation.
    package var operations: [RecordedOperation]
    package var eventCount: Int

    /// Returns the operations as `model` interprets them. In Knossos's EDN, a register read of `nil` means that the
    /// result is unknown. The same applies to JSON if the register can never have been null, because such a history was
    /// converted from EDN.
    package func operations(for model: Model, initial: HistoryValue) -> [RecordedOperation] {
        guard model == .register || model == .casRegister, format != .log else { return operations }
        let mayBeNull =
            initial == .null || operations.contains { $0.function != "read" && $0.mayWriteNull }
        if format == .json, mayBeNull { return operations }
        return operations.map { operation in
            guard operation.function == "read", operation.outcome == .ok, operation.result == .null else {
                return operation
            }
            var operation = operation
            operation.outcome = .unknown
            operation.returned = .max
            return operation
        }
    }
}

extension RecordedOperation {
    fileprivate var mayWriteNull: Bool {
        guard function == "cas" else { return effectiveArgument == .null }
        return effectiveArgument.list?.last == .null
    }
}

/// Parses a history in any supported format, which it detects from the content.
package enum HistoryReader {
    /// - Parameter bytes: UTF-8 without a byte-order mark.
    package static func read(_ bytes: [UInt8]) throws(HistoryError) -> History {
        var scanner = ByteScanner(bytes)
        scanner.skipCommentLines()
        let format = try format(of: scanner)
        var pairing = OperationPairing(expecting: bytes.count)
        switch format {
        case .json: try scanner.readJSONEvents(into: &pairing)
        case .edn: try scanner.readEDNEvents(into: &pairing)
        case .log: try scanner.readLogEvents(into: &pairing)
        }
        guard pairing.eventCount > 0 else {
            let cause = format == .log ? "; it begins like neither JSON nor EDN, and no line is of Jepsen's log" : ""
            throw scanner.error("the file contains no events" + cause)
        }
        return History(format: format, operations: pairing.finished(), eventCount: pairing.eventCount)
    }

    /// Detects the format from the bytes that open the first event and its first field name.
    private static func format(of scanner: ByteScanner) throws(HistoryError) -> History.Format {
        var scanner = scanner
        scanner.skipSpace()
        guard !scanner.isAtEnd else { throw scanner.error("the file is empty") }
        let isList = scanner.byte == UInt8(ascii: "[")
        if isList {
            scanner.position += 1
            scanner.skipSpace()
        }
        switch scanner.byte {
        case UInt8(ascii: "("), UInt8(ascii: ";"), UInt8(ascii: "#"), UInt8(ascii: ","): return .edn
        case UInt8(ascii: "{"):
            scanner.position += 1
            scanner.skipSpace()
            return scanner.byte == UInt8(ascii: "\"") || scanner.byte == UInt8(ascii: "}") ? .json : .edn
        case UInt8(ascii: "]") where isList: return .json
        default: return .log
        }
    }
}

extension ByteScanner {
    /// Skips the lines that begin with `;`, `//` or `#`, unless the `#` begins a tag or a discarded form of EDN.
    fileprivate mutating func skipCommentLines() {
        while true {
            skipSpace()
            guard "#;/".utf8.contains(byte) else { return }
            var line = self
            line.skipLine()
            let isEDN =
                byte(after: 1) == UInt8(ascii: "_")
                || byte(after: 1) > UInt8(ascii: "#") && bytes[position..<line.position].contains(UInt8(ascii: "{"))
            guard byte == UInt8(ascii: "#") ? !isEDN : take(";") || take("//") else { return }
            position = line.position
        }
    }

    /// Parses JSON lines, or a single JSON array of events.
    fileprivate mutating func readJSONEvents(into pairing: inout OperationPairing) throws(HistoryError) {
        skipSpace()
        let isList = byte == UInt8(ascii: "[")
        if isList {
            position += 1
            skipSpace()
            if byte == UInt8(ascii: "]") {
                position += 1
                return
            }
        }
        while !isAtEnd {
            let start = position
            guard byte == UInt8(ascii: "{") else { throw error("expected an event, {…}") }
            let event = try jsonEvent()
            do { try pairing.add(event) } catch { throw HistoryError(error.message, at: start, in: bytes) }
            if isList, !takeComma() { break }
            skipSpace()
        }
        if isList { try expect(UInt8(ascii: "]"), "expected , or ] in a list") }
        skipSpace()
        guard isAtEnd else { throw error("unexpected data after the list of events") }
    }

    private mutating func jsonEvent() throws(HistoryError) -> RawEvent {
        try enter()
        position += 1
        skipSpace()
        var event = RawEvent()
        if byte != UInt8(ascii: "}") {
            repeat {
                let start = position
                guard let field = takeFieldName() else {
                    _ = try jsonName()
                    _ = try jsonValue()
                    continue
                }
                skipSpace()
                try expect(UInt8(ascii: ":"), "expected a colon")
                guard event.set(field, try jsonValue()) else {
                    throw HistoryError("the name \(field) appears twice", at: start, in: bytes)
                }
            } while takeComma()
        }
        try expect(UInt8(ascii: "}"), "expected , or } in an event")
        leave()
        return event
    }

    /// Consumes the next field name if it is a known event field.
    private mutating func takeFieldName() -> RawEvent.Field? {
        skipSpace()
        for field in RawEvent.Field.allCases {
            let name = RawEvent.Field.names[Int(field.rawValue)]
            guard byte(after: 1) == name[0], byte(after: name.count + 1) == UInt8(ascii: "\"") else { continue }
            guard byte == UInt8(ascii: "\"") else { return nil }
            if name.indices.allSatisfy({ bytes[position + 1 + $0] == name[$0] }) {
                position += name.count + 2
                return field
            }
        }
        return nil
    }

    /// Parses a vector, a list or a bare sequence of events.
    fileprivate mutating func readEDNEvents(into pairing: inout OperationPairing) throws(HistoryError) {
        try skipEDNSpace()
        let close: UInt8? =
            byte == UInt8(ascii: "[") ? UInt8(ascii: "]") : byte == UInt8(ascii: "(") ? UInt8(ascii: ")") : nil
        if close != nil { position += 1 }
        while true {
            try skipEDNSpace()
            let start = position
            guard let value = try ednValue() else { break }
            guard case .map(let fields) = value else {
                throw HistoryError("expected an event, {…}", at: start, in: bytes)
            }
            var event = RawEvent()
            for (name, value) in fields {
                if let field = RawEvent.Field.byName[name] { _ = event.set(field, value) }
            }
            do { try pairing.add(event) } catch { throw HistoryError(error.message, at: start, in: bytes) }
        }
        if let close { try expect(close, "unterminated list of events") }
        try skipEDNSpace()
        guard isAtEnd else { throw error("unexpected data after the events") }
    }
}
