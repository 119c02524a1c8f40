internal import ConcordBytes

/// The messages that a client has yet to read.
struct Outbox: Sendable {
    private static let prefixBytes = 5

    private var messages: ArraySlice<Response> = []
    /// How much of the first message and its prefix has been written.
    private var movedCount = 0
    /// The bytes that `move` has yet to write.
    private(set) var count = 0
    private(set) var heldBytes = 0

    var isEmpty: Bool { count == 0 }
    var itemsCount: Int { messages.reduce(0) { $0 + $1.itemsCount } }

    mutating func append(_ message: consuming Response) {
        heldBytes += message.heldBytes
        count += Outbox.prefixBytes + message.size
        messages.append(message)
    }

    mutating func popFirst() -> Response? {
        guard !messages.isEmpty else { return nil }
        var first = Response()
        swap(&first, &messages[messages.startIndex])
        messages = messages.count == 1 ? [] : messages.dropFirst()
        heldBytes -= first.heldBytes
        count -= Outbox.prefixBytes + first.size - movedCount
        movedCount = 0
        return first
    }

    /// Appends messages with gRPC's prefix until `output` has `end` bytes.
    mutating func move(_ end: Int, into output: inout [UInt8]) {
        while !messages.isEmpty, output.count < end {
            let (start, size) = (output.count, messages[messages.startIndex].size)
            // The prefix is a zero and four bytes of length, and a frame may end within it.
            for place in stride(from: movedCount, to: min(Outbox.prefixBytes, movedCount + end - start), by: 1) {
                output.append(UInt8(truncatingIfNeeded: size >> (32 - 8 * place)))
            }
            messages[messages.startIndex].move(end, into: &output)
            movedCount += output.count - start
            count -= output.count - start
            if movedCount == Outbox.prefixBytes + size { _ = popFirst() }
        }
    }
}
