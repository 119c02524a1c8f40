internal import CConcordHTTP2
package import ConcordBytes

// Safe here and below: the server owns its handle until deinit, so it outlives every callback. Buffers are passed with
// their lengths, and borrowed bytes are copied before the call returns.

/// The server's end of a gRPC connection, as a state machine without I/O.
///
/// After `receive` or `send`, `nextTouched` returns the streams that have begun, received something or closed.
@safe package final class GRPCServer {
    private var handle: OpaquePointer?
    private var streams: [Int32: GRPCStream] = [:]
    /// The stream of the last event, which most events share.
    private var recent: GRPCStream?
    private var touched: ArraySlice<GRPCStream> = []
    private var hasFailed = false
    private var isGoingAway = false
    private let metadataNames: [StaticString]
    private let headerBytesMax: Int
    /// The input of all streams that is not taken yet.
    package private(set) var inputBytes = 0

    /// Returns `nil` if memory is short.
    /// - Parameter metadataNames: the headers to keep, in lower case.
    /// - Parameter headerBytesMax: bounds the decoded headers of a stream, as counted by RFC 9113 §6.5.2.
    package init?(keeping metadataNames: [StaticString], streamsMax: Int, headerBytesMax: Int) {
        self.metadataNames = metadataNames
        self.headerBytesMax = headerBytesMax
        unsafe handle = concord_http2_server_new(
            { context, event in
                guard let context = unsafe context, let event = unsafe event else { return 1 }
                let server = unsafe Unmanaged<GRPCServer>.fromOpaque(context).takeUnretainedValue()
                return unsafe server.note(event.pointee) ? 0 : 1
            },
            { context, id, _, capacity, isLast in
                guard let context = unsafe context else { return 0 }
                let server = unsafe Unmanaged<GRPCServer>.fromOpaque(context).takeUnretainedValue()
                guard let stream = server.stream(id) else { return 0 }
                let count = server.nextFrame(of: stream, capacity: capacity)
                unsafe isLast?.pointee = stream.response == .ended ? 1 : 0
                return count
            }, Unmanaged.passUnretained(self).toOpaque(), UInt32(streamsMax), UInt32(headerBytesMax))
        if unsafe handle == nil { return nil }
    }

    deinit { unsafe concord_http2_free(handle) }

    /// Whether the connection has ended, in order or by a violation of the protocol.
    package var isFinished: Bool { unsafe hasFailed || concord_http2_is_finished(handle) != 0 }
    package var hasTouched: Bool { !touched.isEmpty }
    /// The open streams, and the closed ones that `nextTouched` has yet to return.
    package var allStreams: [GRPCStream] { streams.values.sorted { $0.id < $1.id } + touched.filter(\.isClosed) }

    // MARK: Input

    /// Processes up to `limit` bytes from the client.
    package func receive(from input: inout ByteQueue, atMost limit: Int) {
        let count = min(limit, input.count)
        defer { input.consume(count) }
        guard count > 0, !hasFailed else { return }
        let (head, handle) = unsafe (input.head, handle)
        let result = unsafe input.storage.withUnsafeBufferPointer {
            unsafe concord_http2_receive(handle, $0.baseAddress?.advanced(by: head), count)
        }
        if result < 0 { hasFailed = true }
    }

    package func nextTouched() -> GRPCStream? {
        let stream = touched.popFirst()
        stream?.isTouched = false
        if touched.isEmpty { touched = [] }
        return stream
    }

    package func touch(_ stream: GRPCStream) {
        guard !stream.isTouched, stream.hasHead else { return }
        stream.isTouched = true
        touched.append(stream)
    }

    /// Returns the next message of a stream if it is complete.
    package func takeMessage(of stream: GRPCStream, bytesMax: Int) throws(GRPCStatus) -> SharedBytes? {
        let before = stream.input.count
        defer { inputBytes -= before - stream.input.count }
        return try stream.input.takeMessage(bytesMax: bytesMax)
    }

    package func discardInput(of stream: GRPCStream) {
        inputBytes -= stream.input.count
        stream.input = MessageBuffer()
    }

    private func stream(_ id: Int32) -> GRPCStream? {
        if recent?.id != id { recent = streams[id] }
        return recent
    }

    /// - Returns: false to fail the connection.
    private func note(_ event: concord_http2_event) -> Bool {
        let (id, kind) = unsafe (event.stream, Int(event.kind))
        // The library accepts streams until it has sent GOAWAY, although the frame tells the client that they had no effect.
        if kind == CONCORD_HTTP2_BEGIN, !isGoingAway { streams[id] = GRPCStream(id: id) }
        guard let stream = stream(id) else { return true }
        let value = unsafe UnsafeBufferPointer(start: event.value, count: event.value_count)
        switch kind {
        case CONCORD_HTTP2_HEADER:
            let name = unsafe UnsafeBufferPointer(start: event.name, count: event.name_count)
            stream.headerBytes += name.count + value.count + 32
            if !stream.hasHead { unsafe keep(name, value, of: stream) }
            return stream.headerBytes <= headerBytesMax
        case CONCORD_HTTP2_HEAD_END: stream.hasHead = true
        case CONCORD_HTTP2_DATA:
            unsafe stream.input.append(value)
            inputBytes += value.count
        case CONCORD_HTTP2_END: stream.hasInputEnded = true
        case CONCORD_HTTP2_CLOSED:
            streams[id] = nil
            recent = nil
            stream.isClosed = true
            discardInput(of: stream)
        default: break
        }
        touch(stream)
        return true
    }

    private func keep(_ name: UnsafeBufferPointer<UInt8>, _ value: UnsafeBufferPointer<UInt8>, of stream: GRPCStream) {
        func isNamed(_ known: StaticString) -> Bool {
            name.count == known.utf8CodeUnitCount && known.withUTF8Buffer { unsafe $0.elementsEqual(name) }
        }
        if isNamed(":path") {
            stream.path = unsafe Array(value)
        } else if isNamed(":method") {
            stream.isPost = unsafe value.elementsEqual("POST".utf8)
        } else if isNamed("content-type") {
            let type = unsafe value.prefix { $0 != UInt8(ascii: "+") && $0 != UInt8(ascii: ";") }
            stream.hasGRPCType = ("application/grpc" as StaticString).withUTF8Buffer { unsafe $0.elementsEqual(type) }
        } else if let position = metadataNames.firstIndex(where: isNamed) {
            unsafe stream.metadata.appendToFew((position, Array(value)))
        }
    }

    // MARK: Output

    /// Call this when the stream's responder has new output or a status.
    package func respond(on stream: GRPCStream) {
        guard !stream.isClosed, let responder = stream.responder else { return }
        switch stream.response {
        case .none where responder.outputCount == 0:
            if let status = responder.status { finish(stream, status) }
        case .none:
            stream.response = .sending
            unsafe check(concord_grpc_respond(handle, stream.id))
        case .deferred:
            stream.response = .sending
            unsafe check(concord_http2_resume(handle, stream.id))
        case .sending, .ended: break
        }
    }

    /// Sends the status of a stream whose output is complete, or has not begun.
    package func finish(_ stream: GRPCStream, _ status: GRPCStatus) {
        guard stream.response != .ended else { return }
        let (message, hasResponded) = (status.percentEncodedMessage, Int32(stream.response == .none ? 0 : 1))
        stream.response = .ended
        unsafe check(
            concord_grpc_finish(handle, stream.id, hasResponded, UInt32(status.code.rawValue), message, message.count))
    }

    /// Answers a request that is not gRPC. Its client would take gRPC's status 200 for a success.
    package func refuse(_ stream: GRPCStream) {
        guard stream.response == .none else { return }
        stream.response = .ended
        let message = "concord: HTTP/2 carries only gRPC; use HTTP/1.1"
        unsafe check(concord_grpc_refuse(handle, stream.id, stream.hasGRPCType ? 1 : 0, message))
    }

    /// Ends a stream without a status. Clients report an internal error, after which they may try again.
    package func reset(_ stream: GRPCStream) { unsafe check(concord_http2_reset(handle, stream.id)) }
    package func ping() { unsafe check(concord_http2_ping(handle)) }

    /// Serves the streams that have begun, and no later one. Clients send those to another server.
    package func goAway() {
        isGoingAway = true
        unsafe check(concord_http2_go_away(handle))
    }

    /// Appends frames until `output` has `limit` bytes.
    /// - Returns: whether there may be more.
    package func send(into output: inout ByteQueue, limit: Int) -> Bool {
        while !hasFailed {
            guard output.count < limit else { return true }
            var bytes: UnsafePointer<UInt8>? = nil
            var payload = concord_http2_payload()
            let count = Int(unsafe concord_grpc_output(handle, &bytes, &payload))
            if count < 0 { hasFailed = true }
            guard count > 0 else { break }
            unsafe output.storage.append(contentsOf: UnsafeBufferPointer(start: bytes, count: count))
            guard payload.count > 0 else { continue }
            guard let responder = stream(payload.stream)?.responder else {
                preconditionFailure("a stream has gone between the head and the payload of its frame")
            }
            // A buffer that doubles frame by frame would copy a long message once more.
            let wanted = output.storage.count + min(responder.outputCount, limit - output.count)
            if responder.outputCount > payload.count, wanted > output.storage.capacity {
                output.storage.reserveCapacity(max(wanted + payload.count, 2 * output.storage.count))
            }
            responder.produce(payload.count, into: &output)
        }
        return false
    }

    /// Returns the length of a stream's next DATA frame, and ends the response if that is the last.
    private func nextFrame(of stream: GRPCStream, capacity: Int) -> Int {
        let count = min(capacity, stream.responder?.outputCount ?? 0)
        guard let responder = stream.responder, count == responder.outputCount else {
            if count == 0 { stream.response = .deferred }
            return count
        }
        if let status = responder.status { finish(stream, status) } else if count == 0 { stream.response = .deferred }
        return count
    }

    private func check(_ error: Int32) { if error != 0 { hasFailed = true } }
}
