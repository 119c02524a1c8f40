// How a request is written (RFC 9112).

extension APIRequest {
    /// A piece of the message that a client may write differently.
    enum Part {
        /// What precedes the request line.
        case prefix
        case requestLine
        /// The `Host` line.
        case host
        /// The lines of `headers`.
        case fields
        /// The line that says where the body ends.
        case length
        /// The first line of the first chunk, and what follows its data.
        case chunkSize, chunkEnd
        case trailers
    }

    var content: [UInt8] { document?.text(isReversed: isReversed).bytes ?? value }
    var hasChunks: Bool { isChunked && !isHTTP10 }
    var expectsContinue: Bool { header("Expect") != nil && !isHTTP10 }
    package var bytes: [UInt8] { head + framedContent }

    var head: [UInt8] { ([.prefix, .requestLine, .host, .fields, .length].map(text).joined() + "\r\n").bytes }

    var framedContent: [UInt8] {
        guard hasChunks else { return content }
        let rest = content.dropFirst(firstChunk.count)
        let second = rest.isEmpty ? [] : "\(String(rest.count, radix: 16))\r\n".bytes + rest + [0x0D, 0x0A]
        let first = text(.chunkSize).bytes + firstChunk + text(.chunkEnd).bytes
        return first + second + "0\r\n\(text(.trailers))\r\n".bytes
    }

    private var firstChunk: ArraySlice<UInt8> { content.prefix((content.count + 1) / 2) }

    func text(_ part: Part) -> String {
        if let text = parts[part] { return text }
        switch part {
        case .prefix, .trailers: return ""
        case .requestLine: return "\(method) \(target) HTTP/1.\(isHTTP10 ? 0 : 1)\r\n"
        case .host: return header("Host") == nil ? line("Host", "10.0.0.2:7400") : ""
        case .fields: return headers.map(line).joined()
        case .length where hasChunks: return line("Transfer-Encoding", "chunked")
        case .length:
            let count = content.count
            return count == 0 && ["GET", "HEAD", "DELETE"].contains(method) ? "" : line("Content-Length", "\(count)")
        case .chunkSize: return "\(String(firstChunk.count, radix: 16))\r\n"
        case .chunkEnd: return "\r\n"
        }
    }

    private func line(_ name: String, _ value: String) -> String {
        isReversed ? "\(name.lowercased()):\t \(value) \t\r\n" : "\(name): \(value)\r\n"
    }
}
