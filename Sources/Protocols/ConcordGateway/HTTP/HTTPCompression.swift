import ConcordBytes
package import ConcordHTTP

/// Compresses large JSON responses for the clients that ask for it (RFC 9110 §12.5.3).
package struct HTTPCompression: Sendable {
    /// Returns the bytes in gzip's format, or `nil` if that takes more than `bytesMax`.
    package typealias Gzip = @Sendable (_ bytes: ArraySlice<UInt8>, _ bytesMax: Int) -> [UInt8]?

    /// A smaller body fits into TCP's first window, so it would arrive no sooner.
    package static let bodyBytesMin = 16 << 10
    private static let headers: StaticString = "Content-Encoding: gzip\r\nVary: Accept-Encoding\r\n"
    private let gzip: Gzip

    package init(gzip: @escaping Gzip) { self.gzip = gzip }

    package func compressed(_ response: ServiceResponse) -> ServiceResponse {
        guard let body = compressed(body: response.body[...]) else { return response }
        var writer = ByteWriter()
        writer.writeRaw(response.headers)
        writer.writeRaw(HTTPCompression.headers)
        return ServiceResponse(status: response.status, headers: writer.bytes, body: body)
    }

    /// - Parameter message: a whole response, whose last header is `Content-Length`.
    package func compressed(message: [UInt8]) -> [UInt8] {
        guard let line = message.prefix(HTTPCompression.bodyBytesMin).firstRange(of: "Content-Length: ".utf8),
            message[..<line.lowerBound].contains("\r\nContent-Type: application/json\r\n".utf8),
            let end = message[line.upperBound...].firstRange(of: "\r\n\r\n".utf8),
            let body = compressed(body: message[end.upperBound...])
        else { return message }
        var writer = ByteWriter()
        writer.writeRaw(message, in: 0..<line.lowerBound)
        writer.writeRaw(HTTPCompression.headers)
        writer.writeBodyLength(body.count)
        writer.writeRaw(body)
        return writer.bytes
    }

    /// The less a body shrinks, the longer that takes, so its start must shrink to a third. Encrypted values do not.
    private func compressed(body: ArraySlice<UInt8>) -> [UInt8]? {
        let sample = body.prefix(HTTPCompression.bodyBytesMin)
        guard sample.count == HTTPCompression.bodyBytesMin, gzip(sample, sample.count / 3) != nil else { return nil }
        return gzip(body, body.count / 2)
    }
}

extension ServiceResponse {
    package var isWorthCompressing: Bool { body.count >= HTTPCompression.bodyBytesMin }
}

extension HTTPHeaders {
    /// Whether `Accept-Encoding` names gzip with a weight above zero.
    package var acceptsGzip: Bool {
        guard mayContain("accept-encoding"), let range = range(ofFirst: "accept-encoding") else { return false }
        if head.matches("gzip", in: range) { return true }
        return head[range].filter { $0 > 0x20 }.map(\.asciiLowercased).split(separator: UInt8(ascii: ",")).contains {
            $0.equals("gzip") || $0.starts(with: "gzip;q=") && $0.contains { (0x31...0x39).contains($0) }
        }
    }
}
