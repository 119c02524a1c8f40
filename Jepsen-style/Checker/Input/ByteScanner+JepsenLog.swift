/// Parses Jepsen's log: lines that contain `PROCESS :invoke :read nil` after an arbitrary logger prefix. Other lines
/// are skipped.
///
/// Two kinds of `:fail` have a special meaning in this format. `:fail :cas [a b]` with no reason after it means that
/// the comparison was false, and `:fail :read :timed-out` means that the outcome is unknown.
extension ByteScanner {
    mutating func readLogEvents(into pairing: inout OperationPairing) throws(HistoryError) {
        let endOfAll = end
        while position < endOfAll {
            let start = position
            skipLine()
            end = position
            if let event = try logEvent(from: start) {
                do { try pairing.add(event) } catch { throw HistoryError(error.message, at: start, in: bytes) }
            }
            position = end + 1
            end = endOfAll
        }
    }

    /// Parses the event in the line from `start` to `end`, if there is one.
    private mutating func logEvent(from start: Int) throws(HistoryError) -> RawEvent? {
        guard let (process, kind) = try findKind(from: start) else { return nil }
        skipBlanks()
        guard byte == UInt8(ascii: ":") else { return nil }
        position += 1
        let functionStart = position
        while position < end, !isBlank(bytes[position]) { position += 1 }
        var event = RawEvent()
        event.type = .text(kind.rawValue)
        event.process = process
        event.function = .text(try text(from: functionStart))
        // The values of nemesis events are free-form and need not be valid EDN.
        if process == .text("nemesis") { return event }
        let value = try ednValue()
        if value == nil, kind == .ok { throw error("expected a result") }
        event.value = value ?? .null
        skipBlanks()
        if kind == .fail { Self.understandFailure(&event, hasReason: !isAtEnd) }
        return event
    }

    /// - Parameter hasReason: whether text follows the value, which means a failure other than a false comparison.
    private static func understandFailure(_ event: inout RawEvent, hasReason: Bool) {
        if event.function == .text("cas"), event.value?.list?.count == 2, !hasReason {
            event.type = .text(HistoryEvent.Kind.ok.rawValue)
            event.value = .bool(false)
        } else if event.value == .text("timed-out"), event.function == .text("read") {
            event.type = .text(HistoryEvent.Kind.info.rawValue)
        }
    }

    /// Finds `PROCESS :kind` in the line and moves the position past it.
    private mutating func findKind(
        from start: Int
    ) throws(HistoryError) -> (process: HistoryValue, kind: HistoryEvent.Kind)? {
        var stranger: Int?
        for index in start..<end where bytes[index] == UInt8(ascii: ":") && index > start && isBlank(bytes[index - 1]) {
            position = index + 1
            guard let kind = takeKind() else { continue }
            if let process = process(before: index, lineStart: start) { return (process, kind) }
            skipBlanks()
            if byte == UInt8(ascii: ":"), stranger == nil { stranger = index }
        }
        if let stranger {
            throw HistoryError("expected a process (a number or nemesis) before the type", at: stranger, in: bytes)
        }
        position = end
        return nil
    }

    private mutating func takeKind() -> HistoryEvent.Kind? {
        for kind in [HistoryEvent.Kind.invoke, .ok, .fail, .info] {
            let before = position
            if take(kind.rawValue), isAtEnd || isBlank(byte) { return kind }
            position = before
        }
        return nil
    }

    private func process(before index: Int, lineStart: Int) -> HistoryValue? {
        var last = index
        while last > lineStart, isBlank(bytes[last - 1]) { last -= 1 }
        var first = last
        while first > lineStart, !isBlank(bytes[first - 1]), last - first < 20 { first -= 1 }
        let word = String(decoding: bytes[first..<last], as: UTF8.self)
        if word == ":nemesis" || word == "nemesis" { return .text("nemesis") }
        return Int64(word).map { .int($0) }
    }

    private mutating func skipBlanks() {
        while position < end, isBlank(bytes[position]) { position += 1 }
    }

    private func isBlank(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t")
    }
}
