package import ConcordBytes

/// A minimal HTTP response parser, kept cheap because the load generator competes with the servers for CPU. It supports
/// only the responses that Concord sends and reports anything else as malformed.
package struct HTTPResponseScanner: Sendable {
    package enum Progress: Equatable, Sendable {
        case needMore
        case response(status: Int)
        case malformed
    }

    /// The number of header bytes already searched for the blank line.
    private var searched = 0
    private let readsRevisions: Bool
    /// With `readsRevisions`, the revision in the `ETag` of the last response, or 0 if it has none.
    package private(set) var revision: UInt64 = 0

    package init(readsRevisions: Bool = false) {
        self.readsRevisions = readsRevisions
    }

    /// Consumes the next response from `input`.
    package mutating func next(_ input: inout ByteQueue) -> Progress {
        guard let headBytes = headEnd(input) else {
            return input.count > 16_384 ? .malformed : .needMore
        }
        guard let status = HTTPResponseScanner.status(input), status >= 200,
            let bodyBytes = HTTPResponseScanner.bodyBytes(input, headBytes, status)
        else { return .malformed }
        guard input.count >= headBytes + bodyBytes else { return .needMore }
        if readsRevisions {
            revision = UInt64(HTTPResponseScanner.number(after: "etag: \"", until: 0x22, input, headBytes) ?? 0)
        }
        input.consume(headBytes + bodyBytes)
        searched = 0
        return .response(status: status)
    }

    /// Returns the offset of the body, or `nil` if the headers are incomplete.
    private mutating func headEnd(_ input: ByteQueue) -> Int? {
        let bytes = input.storage
        let (start, end) = (input.head, bytes.count)
        var index = start + max(searched, 3)
        while index < end {
            if bytes[index] == 0x0A, bytes[index - 1] == 0x0D, bytes[index - 2] == 0x0A, bytes[index - 3] == 0x0D {
                return index + 1 - start
            }
            index += 1
        }
        searched = max(0, end - start)
        return nil
    }

    /// Parses the status code from a line such as `HTTP/1.1 200 OK`.
    private static func status(_ input: ByteQueue) -> Int? {
        guard input.count > 12, input[0] == 0x48, input[5] == 0x31, input[8] == 0x20 else { return nil }
        var status = 0
        for offset in 9..<12 {
            let digit = input[offset]
            guard digit >= 0x30, digit <= 0x39 else { return nil }
            status = status * 10 + Int(digit - 0x30)
        }
        return status
    }

    /// Returns the `Content-Length`, or 0 for a status that never has a body.
    private static func bodyBytes(_ input: ByteQueue, _ headBytes: Int, _ status: Int) -> Int? {
        number(after: "content-length:", until: 0x0D, input, headBytes) ?? (status == 204 || status == 304 ? 0 : nil)
    }

    /// Returns the number in the header line that begins with `prefix`, which is in lower case.
    private static func number(after prefix: StaticString, until last: UInt8, _ input: ByteQueue, _ headBytes: Int)
        -> Int?
    {
        let bytes = input.storage
        let (start, end) = (input.head, input.head + headBytes)
        var line = start
        while line < end {
            let value = line + prefix.utf8CodeUnitCount
            if value <= end, bytes.matchesIgnoringCase(prefix, in: line..<value) {
                return number(bytes, from: value, end, until: last)
            }
            while line < end, bytes[line] != 0x0A { line += 1 }
            line += 1
        }
        return nil
    }

    private static func number(_ bytes: [UInt8], from start: Int, _ end: Int, until last: UInt8) -> Int? {
        var index = start
        while index < end, bytes[index] == 0x20 { index += 1 }
        var value = 0
        var digits = 0
        while index < end, bytes[index] >= 0x30, bytes[index] <= 0x39, digits < 10 {
            value = value * 10 + Int(bytes[index] - 0x30)
            digits += 1
            index += 1
        }
        return digits > 0 && index < end && bytes[index] == last ? value : nil
    }
}
