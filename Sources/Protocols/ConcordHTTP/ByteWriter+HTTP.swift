package import ConcordBytes

// HTTP messages are serialized directly into the output buffer. Write the start line, then the headers, then call one
// of the `…Body` functions, which ends the head.

/// The position of a `Content-Length` placeholder, which `endBody` fills in.
package struct HTTPBodyMark: Sendable {
    package static var placeholderBytes: Int { 23 }

    let bodyStart: Int
    var digitsStart: Int { bodyStart - 7 }

    package init(bodyStart: Int) { self.bodyStart = bodyStart }
}

extension ReservedBytes {
    /// Ends a head with a length of three digits. Most bodies need that many, and then nothing must be moved.
    package mutating func writeLengthPlaceholder() { writeRaw("Content-Length: 000\r\n\r\n") }
}

extension ByteWriter {
    /// Writes a complete `100 Continue` interim response.
    package mutating func writeContinueResponse() {
        writeRaw("HTTP/1.1 100 Continue\r\n\r\n")
    }

    /// Writes the status line, followed by `Connection: close` unless `keepAlive` is set.
    package mutating func writeStatusLine(_ status: Int, keepAlive: Bool) {
        if let line = HTTPStatus.line(status) {
            write(atMost: line.utf8CodeUnitCount) { $0.writeRaw(line) }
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
        write(atMost: name.utf8CodeUnitCount + value.utf8CodeUnitCount + 4) {
            $0.writeRaw(name)
            $0.writeRaw(": ")
            $0.writeRaw(value)
            $0.writeRaw("\r\n")
        }
    }

    package mutating func writeHeader(_ name: StaticString, _ value: [UInt8]) {
        writeRaw(name)
        writeRaw(": ")
        writeHeaderText(value)
        writeRaw("\r\n")
    }

    package mutating func writeHeader(_ name: StaticString, decimal value: UInt64) {
        write(atMost: name.utf8CodeUnitCount + ReservedBytes.digitsMax + 4) {
            $0.writeRaw(name)
            $0.writeRaw(": ")
            $0.writeDecimal(value)
            $0.writeRaw("\r\n")
        }
    }

    /// Writes text in a start line or header, replacing control characters with `?` to prevent response splitting.
    package mutating func writeHeaderText(_ text: [UInt8]) {
        for byte in text {
            write(byte < 0x20 || byte == 0x7F ? UInt8(ascii: "?") : byte)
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
        write(atMost: HTTPBodyMark.placeholderBytes) { $0.writeLengthPlaceholder() }
        return HTTPBodyMark(bodyStart: count)
    }

    /// Fills in the `Content-Length` placeholder.
    /// - Parameter keepingBody: false for a response to HEAD, which reports the length but omits the body.
    package mutating func endBody(_ mark: HTTPBodyMark, keepingBody: Bool = true) {
        precondition(mark.bodyStart <= bytes.count, "a body ends before it began")
        let length = bytes.count - mark.bodyStart
        if !keepingBody { bytes.removeLast(length) }
        guard !(100...999).contains(length) else {
            return bytes.overwrite(at: mark.digitsStart) {
                $0.write(UInt8(truncatingIfNeeded: length / 100) | 0x30)
                $0.write(UInt8(truncatingIfNeeded: length / 10 % 10) | 0x30)
                $0.write(UInt8(truncatingIfNeeded: length % 10) | 0x30)
            }
        }
        let reserved = 3
        let digits = ReservedBytes.digitsCount(of: UInt64(length))
        if digits < reserved {
            bytes.removeSubrange(mark.digitsStart + digits..<mark.digitsStart + reserved)
        } else {
            bytes.insert(contentsOf: repeatElement(0x30, count: digits - reserved), at: mark.digitsStart)
        }
        bytes.overwrite(at: mark.digitsStart) { $0.writeDecimal(UInt64(length)) }
    }

    /// Ends the head of a chunked message (RFC 9112 §7.1). Continue with `writeChunk` and `endChunkedBody`.
    package mutating func beginChunkedBody() {
        writeRaw("Transfer-Encoding: chunked\r\n\r\n")
    }

    /// Ends the head of a response that is streamed, and tells nginx not to buffer it.
    /// - Parameter isChunked: false for HTTP/1.0, in which the body ends with the connection (RFC 9112 §6.3).
    package mutating func beginStream(isChunked: Bool) {
        writeHeader("X-Accel-Buffering", "no")
        if isChunked { beginChunkedBody() } else { writeNoBody() }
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
