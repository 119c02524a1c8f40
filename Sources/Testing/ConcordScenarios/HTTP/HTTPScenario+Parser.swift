import ConcordBytes
import ConcordHTTP
import ConcordScripted

// The request parser on its own: malformed input, and what is left after it.
extension HTTPScenario {
    private static let start = "PUT /a HTTP/1.1\r\nHost: a\r\n"

    /// - Returns: the last request in `text`, or the failure.
    func parse(_ text: String, with parser: inout HTTPRequestParser) -> HTTPRequestProgress {
        var input = ByteQueue()
        input.append(Array(text.utf8))
        var progress = parser.parse(&input)
        while case .request = progress, !input.isEmpty { progress = parser.parse(&input) }
        return progress
    }

    /// After a failure, the parser holds nothing, and ignores further input.
    func parseMalformed() throws {
        let (start, chunked) = (Self.start, Self.start + "Transfer-Encoding: chunked\r\n\r\n")
        // These extensions have 16 KiB in all.
        let extended = chunked + String(repeating: "1;\(filler(255))\r\na\r\n", count: 64)
        let cases: [(String, HTTPParseFailure?)] = [
            ("\r\n\(start)\r\n\r\n\(start)\r\n", nil), ("\r\n\r\n\(start)\r\n", .requestLine),
            (start + " a: b\r\n\r\n", .foldedHeader), (start + "a\t: b\r\n\r\n", .spaceBeforeColon),
            (start + "a@: b\r\n\r\n", .headerName), ("GET http:///a HTTP/1.1\r\nHost: a\r\n\r\n", .target),
            (chunked + "1 ; a ; b = \"\\\"\"\r\na\r\n0\r\n\r\n", nil), (chunked + "1\r\na\r\n1;a \r\n", .chunkSize),
            (extended + "0\r\n\r\n", nil), (extended + "0;a\r\n\r\n", .chunkExtensionTooLong),
        ]
        for (text, expected) in cases {
            var parser = HTTPRequestParser()
            switch (parse(text, with: &parser), expected) {
            case (.request, nil): try require(parser.phase == .idle, "after a request, the parser is \(parser.phase)")
            case (.failed(let failure), _) where failure == expected: try expectFinished(&parser)
            case (let result, _): throw Violation("\(text.prefix(120).debugDescription) is parsed as \(result)")
            }
        }
        let unfinished: [(String, HTTPParsePhase)] = [("PUT", .readingHead), (chunked + "2\r\na", .readingBody)]
        for (text, phase) in unfinished {
            var parser = HTTPRequestParser()
            _ = parse(text, with: &parser)
            try require(parser.phase == phase, "after \(text.debugDescription), the parser is \(parser.phase)")
            parser.abandon()
            try expectFinished(&parser)
        }
    }

    private func expectFinished(_ parser: inout HTTPRequestParser) throws {
        guard parser.phase == .finished, parser.bufferedBytes == 0, parser.unfinishedRequest == nil,
            case .needMore = parse(Self.start + "\r\n", with: &parser)
        else { throw Violation("a parser that has given up is \(parser.phase), with \(parser.bufferedBytes) bytes") }
    }
}
