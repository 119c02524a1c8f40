import ConcordBytes
import ConcordText

/// Reads a large request in one pass, as strictly as `StrictJSON`. The caller names the type that must come next, so
/// reading stops at the first value that the schema does not allow and nothing is built for it.
package struct JSONCursor {
    private var scanner: JSONScanner
    /// The member whose value is being read, for messages.
    private var member: String?

    package var position: Int { scanner.position }
    private var bytes: [UInt8] { scanner.bytes }

    package init(_ bytes: [UInt8]) throws(Problem) {
        do { scanner = try JSONScanner(document: bytes) } catch { throw Problem(.invalidRequest, error.detail) }
    }

    mutating func finish() throws(Problem) {
        do { try scanner.finish() } catch { throw problem(error) }
    }

    /// Reads an object, calling `value` to read each member.
    /// - Returns: the names of the members.
    @discardableResult
    mutating func object<Name: RawRepresentable<String> & CaseIterable & Equatable>(
        _: Name.Type, _ value: (Name, inout JSONCursor) throws(Problem) -> Void
    ) throws(Problem) -> [Name] {
        guard take("{") else { throw expected("an object") }
        member = nil
        var seen: [Name] = []
        if take("}") { return seen }
        repeat {
            let name = try word(Name.self, "member")
            guard !seen.contains(name) else { throw problem(JSONError(.duplicateMember, at: position)) }
            seen.append(name)
            guard take(":") else { throw expected("a colon") }
            member = name.rawValue
            try value(name, &self)
            member = nil
        } while take(",")
        guard take("}") else { throw expected("a comma or }") }
        return seen
    }

    /// Reads an array of up to `limit` elements.
    /// - Parameter excess: the error for a longer array.
    mutating func array<Element>(
        limit: Int, excess: @autoclosure () -> Problem, _ element: (Int, inout JSONCursor) throws(Problem) -> Element
    ) throws(Problem) -> [Element] {
        guard take("[") else { throw expected("an array") }
        var elements: [Element] = []
        if take("]") { return elements }
        repeat {
            guard elements.count < limit else { throw excess() }
            elements.append(try element(elements.count, &self))
        } while take(",")
        guard take("]") else { throw expected("a comma or ]") }
        return elements
    }

    /// Reads an object whose members may have any names, and may repeat.
    package mutating func members(_ value: (_ name: [UInt8], inout JSONCursor) throws(Problem) -> Void) throws(Problem)
    {
        guard take("{") else { throw expected("an object") }
        if take("}") { return }
        repeat {
            let name = try string()
            guard take(":") else { throw expected("a colon") }
            try value(name, &self)
        } while take(",")
        guard take("}") else { throw expected("a comma or }") }
    }

    package mutating func elements(_ element: (inout JSONCursor) throws(Problem) -> Void) throws(Problem) {
        guard take("[") else { throw expected("an array") }
        if take("]") { return }
        repeat { try element(&self) } while take(",")
        guard take("]") else { throw expected("a comma or ]") }
    }

    package mutating func skipValue(depthMax: Int) throws(Problem) {
        guard depthMax > 0 else { throw expected("less nesting") }
        if peek() == UInt8(ascii: "{") {
            try members { _, cursor throws(Problem) in try cursor.skipValue(depthMax: depthMax - 1) }
        } else if peek() == UInt8(ascii: "[") {
            try elements { cursor throws(Problem) in try cursor.skipValue(depthMax: depthMax - 1) }
        } else if !take("true"), !take("false"), !take("null") {
            _ = try numberOrString()
        }
    }

    /// Returns a string, or the text of a number, which the caller must check.
    package mutating func numberOrString() throws(Problem) -> String {
        guard peek() != UInt8(ascii: "\"") else { return String(decoding: try string(), as: UTF8.self) }
        let text = bytes[position...].prefix { $0.isASCIIDigit || "+-.eE".utf8.contains($0) }
        guard !text.isEmpty else { throw expected("a number or a string") }
        scanner.position = text.endIndex
        return String(decoding: text, as: UTF8.self)
    }

    /// Reads a string that must be one of a fixed set.
    mutating func word<Word: RawRepresentable<String> & CaseIterable>(_: Word.Type, _ noun: String) throws(Problem)
        -> Word
    {
        let text = try string()
        if let word = Word(rawValue: String(decoding: text, as: UTF8.self)) { return word }
        let known = Word.allCases.map(\.rawValue).joined(separator: ", ")
        throw Problem(.invalidRequest, "unknown \(noun) \(UTF8Text.quoted(text[...])); use one of \(known)")
    }

    package mutating func string() throws(Problem) -> [UInt8] {
        guard peek() == UInt8(ascii: "\"") else { throw expected("a string in quotation marks") }
        do { return try scanner.string() } catch { throw problem(error) }
    }

    mutating func integer() throws(Problem) -> Int64 {
        guard let first = peek(), first.isASCIIDigit || first == UInt8(ascii: "-") else { throw expected("a number") }
        let range: Range<Int>
        do { range = try scanner.number() } catch { throw problem(error) }
        if let number = Int64(String(decoding: bytes[range], as: UTF8.self)) { return number }
        scanner.position = range.lowerBound
        throw expected("a whole number")
    }

    mutating func unsigned() throws(Problem) -> UInt64 {
        guard peek() != UInt8(ascii: "-") else { throw expected("a number that is not negative") }
        return try integer().magnitude
    }

    package mutating func bool() throws(Problem) -> Bool {
        if take("true") { return true }
        guard take("false") else { throw expected("true or false") }
        return false
    }

    /// Consumes a token if it comes next.
    package mutating func take(_ token: StaticString) -> Bool { scanner.take(token) }

    /// Skips white space and returns the next byte.
    package mutating func peek() -> UInt8? { scanner.peek() }

    private func expected(_ what: String) -> Problem {
        guard position < bytes.count else { return problem(JSONError(.unexpectedEnd, at: position)) }
        let subject = member.map { " for '\($0)'" } ?? ""
        let line = JSONError.line(at: position, in: bytes)
        return Problem(.invalidRequest, "expected \(what)\(subject) at byte \(position), in line \(line)")
    }

    private func problem(_ error: JSONError) -> Problem { Problem(.invalidRequest, error.detail(in: bytes)) }
}
