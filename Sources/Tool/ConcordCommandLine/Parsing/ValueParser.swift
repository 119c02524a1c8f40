package import ConcordText

/// Turns the text of a flag, an environment variable or a positional argument into a value.
package struct ValueParser<Value: Sendable>: Sendable {
    /// The value's name in help texts, such as `DURATION`.
    package let placeholder: String
    /// Describes valid input in error messages, for example "a duration with its unit, such as 250ms".
    package let expectation: String
    /// Whether the flag may be repeated. Repeated values are joined with `separator` before parsing.
    package let isRepeatable: Bool
    package let separator: String
    /// Returns the value, or `nil` if the text is invalid.
    package let parse: @Sendable (String) -> Value?

    package init(
        placeholder: String, expectation: String, isRepeatable: Bool = false, separator: String = ",",
        parse: @escaping @Sendable (String) -> Value?
    ) {
        self.placeholder = placeholder
        self.expectation = expectation
        self.isRepeatable = isRepeatable
        self.separator = separator
        self.parse = parse
    }

    /// Returns a copy of this parser with a different placeholder.
    package func named(_ placeholder: String) -> ValueParser<Value> {
        ValueParser(
            placeholder: placeholder, expectation: expectation, isRepeatable: isRepeatable, separator: separator,
            parse: parse)
    }
}

extension ValueParser {
    /// Returns a parser that also takes `off`, and gives this value for it.
    package func off(as value: Value) -> ValueParser<Value> {
        ValueParser(placeholder: placeholder, expectation: "\(expectation), or off") { [parse] text in
            text.lowercased() == "off" ? value : parse(text)
        }
    }
}

extension ValueParser where Value == String {
    /// Any non-empty string.
    package static var text: ValueParser<String> {
        ValueParser(placeholder: "TEXT", expectation: "a non-empty string") { $0.isEmpty ? nil : $0 }
    }

    /// Any string, including the empty one.
    package static var anyText: ValueParser<String> {
        ValueParser(placeholder: "TEXT", expectation: "a string") { $0 }
    }

    /// The name of a file or directory. `-` is refused, because it always stands for a standard stream.
    package static func path(_ placeholder: String = "FILE") -> ValueParser<String> {
        ValueParser(placeholder: placeholder, expectation: "the name of a file or directory (./- for one named '-')") {
            $0.isEmpty || $0 == "-" ? nil : $0
        }
    }

    /// The name of a file, or `-` for standard input or output.
    package static var pathOrStream: ValueParser<String> {
        ValueParser(placeholder: "FILE", expectation: "the name of a file, or '-'") { $0.isEmpty ? nil : $0 }
    }

    /// One of a fixed set of strings.
    package static func choice(of words: [String]) -> ValueParser<String> {
        let all = words.joined(separator: ", ")
        return ValueParser(placeholder: words.joined(separator: "|"), expectation: "one of \(all)") {
            text in words.first { $0.lowercased() == text.lowercased() }
        }
    }
}

extension ValueParser where Value == [String] {
    /// Non-empty strings that may contain commas, given by repeating the flag.
    package static func repeated(_ placeholder: String) -> ValueParser<[String]> {
        // No argument of a process can contain a zero byte.
        ValueParser(placeholder: placeholder, expectation: "a non-empty string", isRepeatable: true, separator: "\0") {
            let values = $0.split(separator: "\0", omittingEmptySubsequences: false).map(String.init)
            return values.contains("") ? nil : values
        }
    }
}

extension ValueParser where Value == [String: String] {
    /// `KEY=VALUE` pairs, given by repeating the flag. The last value of a key counts.
    package static var assignments: ValueParser<[String: String]> {
        ValueParser(placeholder: "KEY=VALUE", expectation: "KEY=VALUE", isRepeatable: true, separator: "\0") { text in
            var values: [String: String] = [:]
            for pair in text.split(separator: "\0", omittingEmptySubsequences: false) {
                guard let equals = pair.firstIndex(of: "="), equals > pair.startIndex else { return nil }
                values[String(pair[..<equals])] = String(pair[equals...].dropFirst())
            }
            return values
        }
    }
}

extension ValueParser where Value == Int {
    /// A decimal number within `range`.
    package static func integer(in range: ClosedRange<Int>, _ placeholder: String = "N") -> ValueParser<Int> {
        let expectation =
            range.upperBound == Int.max
            ? "a whole number of at least \(range.lowerBound)"
            : "a whole number from \(range.lowerBound) to \(range.upperBound)"
        return ValueParser(placeholder: placeholder, expectation: expectation) { text in
            guard let value = DecimalText.integer(text), range.contains(value) else { return nil }
            return value
        }
    }

    /// A byte count with an optional binary unit.
    package static func size(in range: ClosedRange<Int> = 0...Int.max) -> ValueParser<Int> {
        let bounds = range == 0...Int.max ? "" : ", from \(range.lowerBound) to \(range.upperBound) bytes"
        return ValueParser(
            placeholder: "SIZE",
            expectation: "a number of bytes with a unit of B, KiB, MiB or GiB, such as 64KiB\(bounds)"
        ) { text in
            guard let value = DecimalText.size(text), range.contains(value) else { return nil }
            return value
        }
    }
}

extension ValueParser where Value == UInt16 {
    /// A TCP port. Port 0, which lets the kernel choose, is accepted only if `allowsZero` is set.
    package static func port(allowsZero: Bool = false) -> ValueParser<UInt16> {
        let lowest: UInt16 = allowsZero ? 0 : 1
        return ValueParser(placeholder: "PORT", expectation: "a port from \(lowest) to 65535") { text in
            guard let port = HostAndPort.port(ArraySlice(text.utf8)), port >= lowest else { return nil }
            return port
        }
    }
}

extension ValueParser where Value == Duration {
    /// A duration. The unit is required, because a bare number would be ambiguous.
    package static func duration(in range: ClosedRange<Duration>? = nil) -> ValueParser<Duration> {
        let bounds =
            range.map { ", from \(DecimalText.text($0.lowerBound)) to \(DecimalText.text($0.upperBound))" } ?? ""
        return ValueParser(
            placeholder: "DURATION",
            expectation: "a duration with its unit, such as 250ms, 2s, 5m or 1h\(bounds)"
        ) { text in
            guard let value = DecimalText.duration(text) else { return nil }
            if let range, !range.contains(value) { return nil }
            return value
        }
    }
}

extension ValueParser where Value == HostAndPort {
    /// `HOST:PORT`, with an IPv6 address in brackets.
    package static func hostPort(allowsPortZero: Bool = false) -> ValueParser<HostAndPort> {
        ValueParser(
            placeholder: "HOST:PORT", expectation: "a host and a port, such as 127.0.0.1:7400 or [::1]:7400"
        ) { text in
            guard let value = HostAndPort(text), value.port > 0 || allowsPortZero else { return nil }
            return value
        }
    }
}

extension ValueParser where Value == EndpointURL {
    /// `http://HOST:PORT`, without a path.
    package static var url: ValueParser<EndpointURL> {
        ValueParser(
            placeholder: "URL", expectation: "a URL of scheme, host and port, such as http://127.0.0.1:7400"
        ) { EndpointURL($0) }
    }
}

extension ValueParser {
    /// One or more values, separated by commas or line ends, or given by repeating the flag. Spaces around a value
    /// are ignored.
    package static func list<Element>(of element: ValueParser<Element>) -> ValueParser<[Element]>
    where Value == [Element] {
        ValueParser<[Element]>(
            placeholder: "\(element.placeholder),…",
            expectation: "values separated by commas, each \(element.expectation)",
            isRepeatable: true
        ) { text in
            var elements: [Element] = []
            for part in text.split(separator: ",", omittingEmptySubsequences: false) {
                let lines = part.split(whereSeparator: \.isNewline).map(\.withoutPadding).filter { !$0.isEmpty }
                let values = lines.compactMap(element.parse)
                guard !lines.isEmpty, values.count == lines.count else { return nil }
                elements += values
            }
            return elements
        }
    }
}
