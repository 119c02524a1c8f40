/// The head of a response, and its body unless that is a stream.
package struct APIResponse: Sendable {
    package let status: Int
    /// By their names in lower case.
    let headers: [String: String]
    package var body: [UInt8] = []
    /// The body, if it is JSON.
    package var document: JSON?

    var revision: Int? { headers["concord-revision"].flatMap { Int($0) } }
    package var backupIndex: Int? { headers["concord-index"].flatMap { Int($0) } }
    var code: String? { status >= 400 ? document?["code"]?.string : nil }
}

extension APIResponse: CustomStringConvertible {
    package var description: String {
        let shown = headers.filter { !["date", "concord-cluster", "content-length"].contains($0.key) }
        return
            "\(status) \(shown.sorted { $0.key < $1.key }.map { "[\($0): \($1)] " }.joined())\(body.text.prefix(2000))"
    }
}

/// Reads HTTP/1.1 responses from bytes in pieces of any size. It shares no code with the product's parser.
package struct ResponseReader {
    package enum Part {
        /// A whole response, or the head of a stream.
        case response(APIResponse)
        /// `100 Continue`.
        case proceed
        case line(JSON)
        case endOfStream
        case malformed(String)
    }

    private enum Framing {
        case length(Int)
        case chunks
        case untilClosed
    }

    private var input: ArraySlice<UInt8> = []
    private var current: (response: APIResponse, framing: Framing, isStream: Bool)?
    /// The bytes of the current body that have not been reported.
    private var content: ArraySlice<UInt8> = []
    /// Set when the member has closed the connection in order.
    package var hasEnded = false

    package init() {}

    package mutating func append(_ bytes: [UInt8]) { input = input.isEmpty ? bytes[...] : input + bytes }

    /// - Parameter request: the oldest one without a complete response.
    package mutating func next(for request: APIRequest?) -> Part? {
        guard let request else { return input.isEmpty ? nil : .malformed("bytes arrive that answer no request") }
        guard case (var response, let framing, let isStream)? = current else { return readHead(of: request) }
        while true {
            if isStream, let end = content.firstIndex(of: 0x0A) {
                defer { content = content[(end + 1)...] }
                return JSON(parsing: content[..<end]).map(Part.line) ?? .malformed("a line is \(content[..<end].text)")
            }
            guard let isLast = readContent(framing) else { return nil }
            if isLast { break }
        }
        defer { (current, content) = (nil, []) }
        if isStream { return content.isEmpty ? .endOfStream : .malformed("a stream ends within a line") }
        response.body = Array(content)
        if response.headers["content-type"]?.hasSuffix("json") == true { response.document = JSON(parsing: content) }
        return .response(response)
    }

    private mutating func readHead(of request: APIRequest) -> Part? {
        guard let end = input.indices.first(where: { input[$0] == 0x0D && input[$0...].starts(with: "\r\n\r\n".utf8) })
        else { return nil }
        let lines = input[..<end].split { $0 == 0x0D || $0 == 0x0A }
        input = input[(end + 4)...]
        var headers: [String: String] = [:]
        for line in lines.dropFirst() {
            let name = line.prefix { $0 != UInt8(ascii: ":") }
            guard headers.updateValue(line.dropFirst(name.count + 2).text, forKey: name.text.lowercased()) == nil else {
                return .malformed("the header \(name.text) is repeated")
            }
        }
        guard let first = lines.first, first.starts(with: "HTTP/1.1 ".utf8),
            let status = Int(first.dropFirst(9).prefix(3).text)
        else { return .malformed("a response has no status line") }
        if status == 100 { return .proceed }
        let length =
            request.isHead || status == 204 || status == 304 ? 0 : headers["content-length"].flatMap { Int($0) }
        let isChunked = headers["transfer-encoding"] == "chunked"
        guard length != nil || isChunked != request.isHTTP10 else {
            return .malformed("a response has the wrong framing")
        }
        let (response, isStream) = (APIResponse(status: status, headers: headers), request.isStream && status == 200)
        current = (response, length.map(Framing.length) ?? (isChunked ? .chunks : .untilClosed), isStream)
        return isStream ? .response(response) : next(for: request)
    }

    /// - Returns: whether the body is complete, or `nil` if more input is needed.
    private mutating func readContent(_ framing: Framing) -> Bool? {
        switch framing {
        case .length(let count):
            guard input.count >= count else { return nil }
            (content, input) = (input.prefix(count), input.dropFirst(count))
            return true
        case .chunks:
            guard let end = input.firstIndex(of: 0x0D), let count = Int(input[..<end].text, radix: 16),
                input.endIndex >= end + count + 4
            else { return nil }
            content += input[(end + 2)...].prefix(count)
            input = input[(end + count + 4)...]
            return count == 0
        case .untilClosed:
            guard !input.isEmpty else { return hasEnded ? true : nil }
            (content, input) = (content + input, [])
            return false
        }
    }
}
