package import ConcordChecker

/// A streaming response with one JSON document per line.
package final class EventStream {
    package enum Next: Equatable, Sendable {
        case document(HistoryValue)
        /// Nothing arrived in time, but the stream is still open.
        case quiet
        /// The stream ended for the given reason.
        case ended(String)
    }

    private let socket: LoopbackSocket
    private var reader: AnswerReader
    private var failure: String?

    private init(_ socket: LoopbackSocket, _ reader: AnswerReader) {
        self.socket = socket
        self.reader = reader
    }

    package enum Opening {
        case open(EventStream)
        /// The member responded with a status other than 200.
        case refused(Answer)
        case failed(String)
    }

    package static func open(_ target: String, port: UInt16, within time: Duration) -> Opening {
        open(HTTPClient.Request("GET", target), port: port, within: time)
    }

    static func open(_ request: HTTPClient.Request, port: UInt16, within time: Duration) -> Opening {
        let deadline = ContinuousClock.now + time
        let stream: EventStream
        do { stream = try begin(request, port: port, until: deadline) } catch { return .failed("\(error)") }
        while !stream.reader.hasHeaders || (stream.reader.status != 200 && !stream.reader.isComplete) {
            guard stream.receive(until: deadline) else { return .failed(stream.failure ?? "no answer in time") }
        }
        return stream.reader.status == 200 ? .open(stream) : .refused(stream.reader.answer)
    }

    /// Sends a request on a connection of its own, and does not wait for the response.
    static func begin(_ request: HTTPClient.Request, port: UInt16, until deadline: ContinuousClock.Instant) throws
        -> EventStream
    {
        try begin(request, on: HTTPClient.connect(to: port, until: deadline).get(), until: deadline)
    }

    static func begin(_ request: HTTPClient.Request, on socket: LoopbackSocket, until deadline: ContinuousClock.Instant)
        throws -> EventStream
    {
        guard HTTPClient.write(request.bytes, to: socket, until: deadline) == nil else {
            throw RunError("the request could not be sent")
        }
        return EventStream(socket, AnswerReader())
    }

    /// Waits for the whole response.
    /// - Returns: `nil` if it may still come.
    func reply(within time: Duration) -> Reply? {
        let deadline = ContinuousClock.now + time
        while !reader.isComplete {
            guard receive(until: deadline) else { return failure.map(Reply.unanswered) }
        }
        return .answered(reader.answer)
    }

    /// The start of a complete line that was not JSON. Unlike a broken connection, no fault explains this.
    private(set) var invalidLine: String?

    package func next(within time: Duration) -> Next {
        switch nextLine(within: time) {
        case .line(let line):
            do throws(HistoryError) { return .document(try HistoryValue(json: line)) } catch {
                invalidLine = String(decoding: line.prefix(200), as: UTF8.self)
                return .ended("a line is not valid JSON: \(error)")
            }
        case .quiet: return .quiet
        case .ended(let reason): return .ended(reason)
        }
    }

    package enum NextLine: Equatable, Sendable {
        case line([UInt8])
        case quiet
        case ended(String)
    }

    /// Returns the next line unparsed, for callers that cannot afford to parse every document.
    package func nextLine(within time: Duration) -> NextLine {
        let deadline = ContinuousClock.now + time
        while true {
            if let line = reader.takeLine() { return .line(line) }
            if reader.isComplete { return .ended("the stream was ended") }
            guard receive(until: deadline) else { return failure.map { .ended($0) } ?? .quiet }
        }
    }

    /// - Returns: whether data arrived. If not, the deadline passed or `failure` is set.
    private func receive(until deadline: ContinuousClock.Instant) -> Bool {
        guard failure == nil, socket.wait(reading: true, until: deadline) else { return false }
        do throws(AnswerReader.Malformed) {
            switch socket.receive() {
            case .moved(let bytes): try reader.receive(bytes)
            case .blocked: break
            case .ended: try reader.finish()
            case .failed(let reason): throw AnswerReader.Malformed(reason: reason)
            }
            return true
        } catch {
            failure = error.reason
            return false
        }
    }
}
