package import ConcordBytes
package import ConcordHTTP
package import ConcordLinux
package import ConcordText

/// A blocking HTTP connection to one member. Sending and receiving are separate steps, so that one thread can have
/// requests in flight on many connections.
package final class HTTPConnection {
    package let stream: BlockingStream
    package var input = ByteQueue()
    private var parser = HTTPResponseParser()

    package init(_ endpoint: HostAndPort) throws(SystemError) {
        stream = try BlockingStream.connect(to: endpoint, timeoutMilliseconds: 5000)
    }

    /// - Parameter target: a path and its query, percent-encoded.
    package static func request(_ method: String, _ target: String, body: String? = nil, token: String? = nil)
        -> [UInt8]
    {
        let bearer = token.map { "Authorization: Bearer \($0)\r\n" } ?? ""
        let length = body.map { "Content-Length: \($0.utf8.count)\r\n" } ?? ""
        return [UInt8]("\(method) \(target) HTTP/1.1\r\nHost: localhost\r\n\(bearer)\(length)\r\n\(body ?? "")".utf8)
    }

    /// Describes an unexpected response, or the lack of one.
    package static func failure(of request: [UInt8], _ response: HTTPResponse?) -> BenchFailure {
        let line = String(decoding: request.prefix { $0 != UInt8(ascii: "\r") }, as: UTF8.self)
        let answer = response.map { "\($0.status) \(String(decoding: $0.body, as: UTF8.self))" }
        return BenchFailure(description: "\(line): \(answer ?? "the connection was closed")")
    }

    package func send(_ request: [UInt8]) throws(SystemError) {
        try stream.sendAll(request, deadline: SystemClock.monotonicMilliseconds() + 5000)
    }

    /// Waits for the next response.
    /// - Returns: `nil` if the connection closes or the response is malformed.
    package func response(_ scratch: borrowing ScratchBuffer, deadline: UInt64) throws(SystemError) -> HTTPResponse? {
        while true {
            switch parser.parse(&input) {
            case .response(let response): return response
            case .failed: return nil
            case .needMore:
                do throws(SystemError) {
                    guard try stream.receive(into: &input, scratch: scratch, deadline: deadline) else { return nil }
                } catch {
                    if error.isTimeout { throw error }
                    return nil
                }
            }
        }
    }
}

/// A set of connections that sends all requests first and then reads the responses in order.
package final class HTTPConnections {
    package let all: [HTTPConnection]
    private let scratch = ScratchBuffer()

    /// - Parameter endpoints: the connections are distributed round-robin across these.
    package init(_ count: Int, to endpoints: [HostAndPort]) throws {
        all = try (0..<count).map { try HTTPConnection(endpoints[$0 % endpoints.count]) }
    }

    /// Sends `request` on every connection, with at most `inFlightMax` requests outstanding.
    package func askAll(_ request: [UInt8], inFlightMax: Int) throws {
        for first in stride(from: 0, to: all.count, by: inFlightMax) {
            _ = try ask(Array(repeating: request, count: min(inFlightMax, all.count - first)), from: first)
        }
    }

    /// Starts a watch stream on every connection, and waits until all have begun.
    /// - Parameter request: returns the request for the connection with the given index.
    package func beginWatches(_ request: (Int) -> [UInt8]) throws {
        for first in stride(from: 0, to: all.count, by: WatchLoad.setUpInFlightMax) {
            let part = first..<min(all.count, first + WatchLoad.setUpInFlightMax)
            for index in part { try all[index].send(request(index)) }
            let deadline = SystemClock.monotonicMilliseconds() + 30_000
            for connection in all[part] {
                var line = WatchScanner.next(&connection.input)
                while line == nil,
                    try connection.stream.receive(into: &connection.input, scratch: scratch, deadline: deadline)
                {
                    line = WatchScanner.next(&connection.input)
                }
                if case .ended(let text) = line { throw BenchFailure(description: "a watch has ended: \(text)") }
                guard line == .begun else { throw BenchFailure(description: "a watch did not begin") }
            }
        }
    }

    /// Sends each request on its own connection, beginning with connection `first`.
    /// - Returns: the response bodies.
    /// - Throws: if any request does not succeed within `seconds`.
    package func ask(_ requests: [[UInt8]], from first: Int = 0, seconds: UInt64 = 30) throws -> [[UInt8]] {
        let all = all[first...]
        precondition(requests.count <= all.count, "more requests than connections")
        for (connection, request) in zip(all, requests) { try connection.send(request) }
        let deadline = SystemClock.monotonicMilliseconds() + seconds * 1000
        return try zip(all, requests).map { connection, request in
            let response = try connection.response(scratch, deadline: deadline)
            guard let response, (200...299).contains(response.status) else {
                throw HTTPConnection.failure(of: request, response)
            }
            return response.body
        }
    }
}
