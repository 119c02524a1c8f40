package import ConcordBytes

/// The client's end of a gRPC connection, as a state machine without I/O. A call sends all its messages at once.
package final class GRPCClient {
    /// What a call has received next.
    package enum Part: Equatable, Sendable {
        case message(SharedBytes)
        case end(GRPCStatus)
    }

    private struct Call {
        var input = MessageBuffer()
        var code: GRPCStatus.Code?
        var text = ""
        var status: GRPCStatus?
    }

    private static let headerBytesMax = 64 << 10
    /// This fills a link of 1 Gbit/s with a round trip of 60 ms.
    private static let windowBytes: Int32 = 8 << 20

    private let session: HTTP2Session
    private let head: [(name: String, value: String)]
    private let unreadBytesMax: Int
    private var calls: [Int32: Call] = [:]
    /// Whether the other side has shown that it speaks gRPC.
    package private(set) var hasAnswered = false

    /// Returns `nil` if memory is short.
    /// - Parameter unreadBytesMax: a call that holds more than this ends with `resourceExhausted`.
    package init?(scheme: String, authority: String, unreadBytesMax: Int) {
        guard let session = HTTP2Session(clientWithHeaderBytesMax: GRPCClient.headerBytesMax) else { return nil }
        session.widen(to: GRPCClient.windowBytes)
        self.session = session
        self.unreadBytesMax = unreadBytesMax
        head = [
            (":method", "POST"), (":scheme", scheme), (":authority", authority), ("content-type", "application/grpc"),
            ("te", "trailers"),
        ]
    }

    package var isFinished: Bool { session.isFinished }

    /// Returns the call, or `nil` if the connection takes no more.
    /// - Parameter staysOpen: whether the call lasts until `cancel`. etcd's proxy ends a stream when its client sends no more.
    package func start(
        _ path: String, messages: [[UInt8]], metadata: [(name: String, value: String)], staysOpen: Bool = false
    ) -> Int32? {
        var body = ByteWriter()
        for message in messages {
            body.write(false)
            body.write(UInt32(message.count).byteSwapped)
            body.writeRaw(message)
        }
        guard
            let id = session.request(
                headers: [(":path", path)] + head + metadata, body: body.bytes, staysOpen: staysOpen)
        else {
            return nil
        }
        calls[id] = Call()
        return id
    }

    package func cancel(_ id: Int32) {
        if let call = calls.removeValue(forKey: id), call.status == nil { session.reset(id) }
    }

    package func send(into output: inout ByteQueue) {
        session.send(into: &output)
        takeEvents()
    }

    package func receive(_ bytes: [UInt8]) {
        session.receive(bytes)
        takeEvents()
    }

    /// Returns `nil` until more has arrived. The call is forgotten after its end.
    package func next(of id: Int32) -> Part? {
        do throws(GRPCStatus) {
            if let message = try calls[id]?.input.takeMessage(bytesMax: unreadBytesMax) { return .message(message) }
        } catch {
            cancel(id)
            return .end(error)
        }
        guard let status = calls[id]?.status else { return nil }
        calls[id] = nil
        return .end(status)
    }

    private func takeEvents() {
        for (id, event) in session.takeEvents() where calls[id] != nil && calls[id]?.status == nil {
            switch event {
            case .header(let name, let value): note(name, value, of: id)
            case .data(let bytes):
                calls[id]?.input.append(bytes)
                guard calls[id]?.input.count ?? 0 > unreadBytesMax else { continue }
                calls[id] = Call(status: GRPCStatus(.resourceExhausted, "grpc: the response is too large"))
                session.reset(id)
            case .end, .closed:
                let status = calls[id].flatMap { call in call.code.map { GRPCStatus($0, call.text) } }
                calls[id]?.status = status ?? GRPCStatus(.unavailable, "the call has ended without a status of gRPC")
            }
        }
    }

    private func note(_ name: [UInt8], _ value: [UInt8], of id: Int32) {
        if name.elementsEqual("grpc-status".utf8) {
            calls[id]?.code = UInt8(String(decoding: value, as: UTF8.self)).flatMap(GRPCStatus.Code.init) ?? .unknown
            hasAnswered = true
        } else if name.elementsEqual("grpc-message".utf8) {
            calls[id]?.text = GRPCClient.percentDecoded(value)
        }
    }

    private static func percentDecoded(_ bytes: [UInt8]) -> String {
        var decoded: [UInt8] = []
        var rest = bytes[...]
        while let byte = rest.popFirst() {
            let digits = byte == UInt8(ascii: "%") ? rest.prefix(2).compactMap(\.hexadecimalValue) : []
            decoded.append(digits.count == 2 ? digits[0] << 4 | digits[1] : byte)
            if digits.count == 2 { rest = rest.dropFirst(2) }
        }
        return String(decoding: decoded, as: UTF8.self)
    }
}
