package import ConcordBytes

// HTTP messages are serialized directly into the output buffer. Write the start line, then the headers, then call one
// of the `…Body` functions, which ends the head.

/// The position of a `Content-Length` placeholder, which `endBody` fills in.
package struct HTTPBodyMark: Sendable {
    let digitsStart: Int
    let bodyStart: Int
}

extension ByteWriter {
    /// Writes a complete `100 Continue` interim response.
    package mutating func writeContinueResponse() {
        writeRaw("HTTP/1.1 100 Continue\r\n\r\n")
    }

    /// Writes the status line, followed by `Connection: close` unless `keepAlive` is set.
    package mutating func writeStatusLine(_ status: Int, keepAlive: Bool) {
        if let line = HTTPStatus.line(status) {
            writeRaw(line)
        } else {
            writeRaw("HTTP/1.1 ")
            writeDecimal(UInt64(clamping: max(100, min(status, 599))))
            writeRaw(" \r\n")
        }
        if !keepAlive { writeRaw("Connection: close\r\n") }
    }

    /// Writes the request line and the `Host` header. `target` must already be percent-encoded.
    package mutating func writeRequestLine(_ method: HTTPMethod, target: [UInt8], host: [UInt8]) {
        precondition(method != .other, "cannot write a request with an unknown method")
        writeRaw(method.name)
        write(0x20 as UInt8)
        writeHeaderText(target)
        writeRaw(" HTTP/1.1\r\nHost: ")
        writeHeaderText(host)
        writeRaw("\r\n")
    }

    /// Writes a header with a constant value, which needs no sanitizing.
    package mutating func writeHeader(_ name: StaticString, _ value: StaticString) {
        writeRaw(name)
        writeRaw(": ")
        writeRaw(value)
        writeRaw("\r\n")
    }

    package mutating func writeHeader(_ name: StaticString, _ value: [UInt8]) {
        writeRaw(name)
        writeRaw(": ")
        writeHeaderText(value)
        writeRaw("\r\n")
    }

    package mutating func writeHeader(_ name: StaticString, decimal value: UInt64) {
        writeRaw(name)
        writeRaw(": ")
        writeDecimal(value)
        writeRaw("\r\n")
    }

    /// Writes text in a start line or header, replacing control characters with `?` to prevent response splitting.
    package mutating func writeHeaderText(_ text: [UInt8]) {
        for byte in text {
            write(byte < 0x20 || byte == 0x7F ? UInt8(ascii: "?") : byte)
        }
    }

    package mutating func writeDecimal(_ value: UInt64) {
        let digits = decimalDigits(value)
        let start = bytes.count
        bytes.append(contentsOf: repeatElement(0x30, count: digits))
        setDecimal(value, digits: digits, at: start)
    }

    private func decimalDigits(_ value: UInt64) -> Int {
        var digits = 1
        var rest = value / 10
        while rest > 0 {
            digits += 1
            rest /= 10
        }
        return digits
    }

    private mutating func setDecimal(_ value: UInt64, digits: Int, at start: Int) {
        var rest = value
        var index = start + digits
        while index > start {
            index -= 1
            bytes[index] = UInt8(truncatingIfNeeded: rest % 10) + 0x30
            rest /= 10
        }
    }

    // MARK: Bodies

    /// Writes `Content-Length`, ends the head and appends the body.
    package mutating func writeBody(_ body: [UInt8]) {
        writeBodyLength(body.count)
        writeRaw(body)
    }

    /// Writes `Content-Length` and ends the head. Exactly `count` bytes must follow, except in a response to HEAD.
    package mutating func writeBodyLength(_ count: Int) {
        writeHeader("Content-Length", decimal: UInt64(count))
        writeRaw("\r\n")
    }

    /// Ends the head of a message that has no body, such as a 204 or 304 response.
    package mutating func writeNoBody() {
        writeRaw("\r\n")
    }

    /// Ends the head with a placeholder length. Everything written until `endBody` is the body.
    package mutating func beginBody() -> HTTPBodyMark {
        writeRaw("Content-Length: ")
        let digitsStart = bytes.count
        writeRaw("0000000\r\n\r\n")
        return HTTPBodyMark(digitsStart: digitsStart, bodyStart: bytes.count)
    }

    /// Fills in the `Content-Length` placeholder.
    /// - Parameter keepingBody: false for a response to HEAD, which reports the length but omits the body.
    package mutating func endBody(_ mark: HTTPBodyMark, keepingBody: Bool = true) {
        precondition(mark.bodyStart <= bytes.count, "a body ends before it began")
        let length = bytes.count - mark.bodyStart
        if !keepingBody { bytes.removeLast(length) }
        let reserved = mark.bodyStart - 4 - mark.digitsStart
        let digits = decimalDigits(UInt64(length))
        if digits <= reserved {
            bytes.removeSubrange(mark.digitsStart + digits..<mark.digitsStart + reserved)
        } else {
            bytes.insert(contentsOf: repeatElement(0x30, count: digits - reserved), at: mark.digitsStart)
        }
        setDecimal(UInt64(length), digits: digits, at: mark.digitsStart)
    }

    /// Ends the head of a chunked message (RFC 9112 §7.1). Continue with `writeChunk` and `endChunkedBody`.
    package mutating func beginChunkedBody() {
        writeRaw("Transfer-Encoding: chunked\r\n\r\n")
    }

    /// Writes one chunk. Empty input is skipped, because an empty chunk would end the body.
    package mutating func writeChunk(_ bytes: [UInt8]) {
        guard !bytes.isEmpty else { return }
        writeRaw([UInt8](String(bytes.count, radix: 16).utf8))
        writeRaw("\r\n")
        writeRaw(bytes)
        writeRaw("\r\n")
    }

    package mutating func endChunkedBody() {
        writeRaw("0\r\n\r\n")
    }
}
