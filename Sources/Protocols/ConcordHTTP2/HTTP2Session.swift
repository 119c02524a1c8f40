internal import CConcordHTTP2
package import ConcordBytes

// Safe here and below: the session owns its handle until deinit, so it outlives every callback. Buffers are passed with
// their lengths, and borrowed bytes are copied before the call returns.

/// What happened on one stream of an HTTP/2 connection.
package enum HTTP2Event: Equatable, Sendable {
    /// A header or a trailer. Its name is in lower case.
    case header(name: [UInt8], value: [UInt8])
    case data([UInt8])
    /// The other side has sent its whole message.
    case end
    /// The stream is gone. Without an earlier `end`, it was reset.
    case closed(errorCode: UInt32)
}

/// One end of an HTTP/2 connection, as a state machine without I/O. libnghttp2 does the framing, HPACK and flow control,
/// and checks the rules for messages (RFC 9113 §8).
///
/// After `request` or `receive`, call `send` and then `takeEvents`. The caller bounds how much it passes to `receive`.
@safe package final class HTTP2Session {
    private struct Stream {
        var unsentBody = ByteQueue()
        var headerBytes = 0
        var staysOpen = false
    }

    private var handle: OpaquePointer?
    private var streams: [Int32: Stream] = [:]
    private var events: [(stream: Int32, event: HTTP2Event)] = []
    private var hasFailed = false
    private let headerBytesMax: Int

    /// Starts a client's side. Returns `nil` if memory is short.
    /// - Parameter headerBytesMax: bounds the decoded headers and trailers of a stream, as counted by RFC 9113 §6.5.2.
    ///   HPACK can expand one byte to thousands.
    package init?(clientWithHeaderBytesMax headerBytesMax: Int) {
        self.headerBytesMax = headerBytesMax
        unsafe handle = concord_http2_client_new(
            { context, event in
                guard let context = unsafe context, let event = unsafe event else { return 1 }
                return unsafe Unmanaged<HTTP2Session>.fromOpaque(context).takeUnretainedValue().note(event.pointee)
            },
            { context, stream, bytes, capacity, isLast in
                guard let context = unsafe context else { return 0 }
                let session = unsafe Unmanaged<HTTP2Session>.fromOpaque(context).takeUnretainedValue()
                let part = session.takeBody(of: stream, atMost: capacity)
                unsafe bytes?.update(from: part.bytes, count: part.bytes.count)
                unsafe isLast?.pointee = part.isLast ? 1 : 0
                return part.bytes.count
            }, Unmanaged.passUnretained(self).toOpaque())
        if unsafe handle == nil { return nil }
    }

    deinit { unsafe concord_http2_free(handle) }

    /// Whether the connection has ended, in order or by a violation of the protocol.
    package var isFinished: Bool { unsafe hasFailed || concord_http2_is_finished(handle) != 0 }

    /// Opens a stream, or returns `nil` if the connection takes no more.
    /// - Parameter headers: in lower case, with the pseudo-headers first.
    package func request(headers: [(name: String, value: String)], body: [UInt8], staysOpen: Bool = false) -> Int32? {
        let texts = headers.flatMap { [$0.name.utf8, $0.value.utf8] }
        let stream = unsafe concord_http2_request(handle, Array(texts.joined()), texts.map(\.count), headers.count)
        guard stream > 0 else { return nil }
        streams[stream, default: Stream()].unsentBody.append(body)
        streams[stream]?.staysOpen = staysOpen
        return stream
    }

    /// Lets the other side send this many bytes ahead, instead of 64 KiB.
    func widen(to bytes: Int32) { if unsafe concord_http2_widen(handle, bytes) != 0 { hasFailed = true } }
    func reset(_ stream: Int32) { if unsafe concord_http2_reset(handle, stream) != 0 { hasFailed = true } }

    /// Processes bytes from the other side.
    package func receive(_ bytes: [UInt8]) {
        if !hasFailed, unsafe concord_http2_receive(handle, bytes, bytes.count) < 0 { hasFailed = true }
    }

    /// Appends all that can be sent now.
    package func send(into output: inout ByteQueue) {
        while !hasFailed {
            var bytes: UnsafePointer<UInt8>? = nil
            let count = Int(unsafe concord_http2_output(handle, &bytes))
            if count < 0 { hasFailed = true }
            guard count > 0 else { return }
            unsafe output.storage.append(contentsOf: UnsafeBufferPointer(start: bytes, count: count))
        }
    }

    package func takeEvents() -> [(stream: Int32, event: HTTP2Event)] {
        defer { events = [] }
        return events
    }

    /// - Returns: 0, or 1 to fail the connection.
    private func note(_ raw: concord_http2_event) -> Int32 {
        let stream = unsafe raw.stream
        let value = unsafe Array(UnsafeBufferPointer(start: raw.value, count: raw.value_count))
        switch Int(unsafe raw.kind) {
        case CONCORD_HTTP2_HEADER:
            let name = unsafe Array(UnsafeBufferPointer(start: raw.name, count: raw.name_count))
            streams[stream]?.headerBytes += name.count + value.count + 32
            guard let total = streams[stream]?.headerBytes, total <= headerBytesMax else { return 1 }
            events.append((stream, .header(name: name, value: value)))
        case CONCORD_HTTP2_DATA: events.append((stream, .data(value)))
        case CONCORD_HTTP2_END: events.append((stream, .end))
        case CONCORD_HTTP2_BEGIN, CONCORD_HTTP2_HEAD_END: return 1
        default:
            streams[stream] = nil
            events.append((stream, .closed(errorCode: unsafe raw.error_code)))
        }
        return 0
    }

    private func takeBody(of stream: Int32, atMost capacity: Int) -> (bytes: [UInt8], isLast: Bool) {
        let count = streams[stream]?.unsentBody.count ?? 0
        return (
            streams[stream]?.unsentBody.take(min(count, capacity)) ?? [],
            count <= capacity && streams[stream]?.staysOpen != true
        )
    }
}
