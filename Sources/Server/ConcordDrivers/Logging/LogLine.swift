internal import ConcordHTTP
internal import ConcordText

/// The severity of a log line.
package enum LogLevel: UInt8, Comparable, Sendable {
    case debug
    case info
    case warning
    case error

    package var name: StaticString {
        switch self {
        case .debug: "debug"
        case .info: "info"
        case .warning: "warning"
        case .error: "error"
        }
    }

    /// The line prefix that journald strips and stores as the priority (sd-daemon(3)).
    var journalPrefix: String {
        switch self {
        case .debug: "<7>"
        case .info: "<6>"
        case .warning: "<4>"
        case .error: "<3>"
        }
    }

    package static func < (left: LogLevel, right: LogLevel) -> Bool { left.rawValue < right.rawValue }
}

/// The value of a log field.
package enum LogValue: Equatable, Sendable, ExpressibleByStringLiteral, ExpressibleByIntegerLiteral,
    ExpressibleByStringInterpolation
{
    case text(String)
    case number(UInt64)

    package init(stringLiteral value: String) { self = .text(value) }
    package init(integerLiteral value: UInt64) { self = .number(value) }
}

/// One line of the log: a JSON object with `time`, `level`, `event` and the event's own fields.
///
/// The output is always a single line of printable characters, at most a few kilobytes long, so text from a client or
/// peer cannot forge a log line, control a terminal or fill the disk.
package enum LogLine {
    /// The maximum length of a text value before escaping. Longer values are truncated with `…`.
    static let textBytesMax = 1024
    static let fieldsMax = 24

    package static func encode(
        wallMilliseconds: UInt64, level: LogLevel, event: StaticString, fields: [(StaticString, LogValue)],
        isForJournal: Bool = false
    ) -> [UInt8] {
        var line: [UInt8] = []
        line.reserveCapacity(160)
        if isForJournal { line.append(contentsOf: level.journalPrefix.utf8) }
        line.append(contentsOf: "{\"time\":\"".utf8)
        appendTime(wallMilliseconds, to: &line)
        line.append(contentsOf: "\",\"level\":\"\(level.name)\",\"event\":\"\(event)\"".utf8)
        for (name, value) in fields.prefix(fieldsMax) {
            line.append(contentsOf: ",\"\(name)\":".utf8)
            switch value {
            case .number(let number): line.append(contentsOf: "\(number)".utf8)
            case .text(let text): appendText(text, to: &line)
            }
        }
        line.append(contentsOf: "}\n".utf8)
        return line
    }

    private static func appendText(_ text: String, to line: inout [UInt8]) {
        line.append(UInt8(ascii: "\""))
        var count = 0
        for scalar in text.unicodeScalars {
            count += UTF8.width(scalar)
            if count > textBytesMax {
                line.append(contentsOf: "…".utf8)
                break
            }
            switch scalar {
            case "\"": line.append(contentsOf: "\\\"".utf8)
            case "\\": line.append(contentsOf: "\\\\".utf8)
            case "\n": line.append(contentsOf: "\\n".utf8)
            case _ where scalar.value < 0x20 || (0x7F...0x9F).contains(scalar.value) || isInvisible(scalar):
                let digits = String(scalar.value, radix: 16)
                line.append(contentsOf: "\\u\(String(repeating: "0", count: 4 - digits.count))\(digits)".utf8)
            default: line.append(contentsOf: UTF8.encode(scalar) ?? UTF8.encodedReplacementCharacter)
            }
        }
        line.append(UInt8(ascii: "\""))
    }

    /// Matches zero-width characters, line separators and bidirectional control characters.
    private static func isInvisible(_ scalar: Unicode.Scalar) -> Bool {
        (0x200B...0x200F).contains(scalar.value) || (0x2028...0x202E).contains(scalar.value)
            || (0x2066...0x2069).contains(scalar.value) || scalar.value == 0xFEFF
    }

    package static func time(_ wallMilliseconds: UInt64) -> String {
        var text: [UInt8] = []
        appendTime(wallMilliseconds, to: &text)
        return String(decoding: text, as: UTF8.self)
    }

    /// Appends an RFC 3339 time such as `2026-01-31T23:59:59.999Z`, in the proleptic Gregorian calendar.
    private static func appendTime(_ wallMilliseconds: UInt64, to line: inout [UInt8]) {
        let (days, inDay) = (Int(wallMilliseconds / 86_400_000), Int(wallMilliseconds % 86_400_000))
        let date = CivilDay(daysSince1970: days)
        appendDigits(date.year, count: 4, to: &line)
        line.append(UInt8(ascii: "-"))
        appendDigits(date.month, count: 2, to: &line)
        line.append(UInt8(ascii: "-"))
        appendDigits(date.day, count: 2, to: &line)
        line.append(UInt8(ascii: "T"))
        appendDigits(inDay / 3_600_000, count: 2, to: &line)
        line.append(UInt8(ascii: ":"))
        appendDigits(inDay / 60_000 % 60, count: 2, to: &line)
        line.append(UInt8(ascii: ":"))
        appendDigits(inDay / 1000 % 60, count: 2, to: &line)
        line.append(UInt8(ascii: "."))
        appendDigits(inDay % 1000, count: 3, to: &line)
        line.append(UInt8(ascii: "Z"))
    }

    private static func appendDigits(_ value: Int, count: Int, to line: inout [UInt8]) {
        let text = "\(value)"
        line.append(contentsOf: repeatElement(UInt8(ascii: "0"), count: max(0, count - text.utf8.count)))
        line.append(contentsOf: text.utf8)
    }
}
