package import ConcordBytes

/// The bytes of a gRPC stream that have arrived and are not taken yet.
///
/// A backlog is kept in blocks of one size, so it takes the memory that it is charged with. One buffer that doubles
/// would take up to four times as much, with those that it has outgrown.
package struct MessageBuffer {
    private static let prefixBytes = 5
    /// With the header of its array, a block fills one of the allocator's size classes.
    private static let blockBytes = 16_384 - 32

    private var front = ByteQueue()
    private var blocks: [[UInt8]] = []
    package private(set) var count = 0

    package init() {}

    package mutating func append(_ bytes: some RandomAccessCollection<UInt8>) {
        count += bytes.count
        if blocks.isEmpty, front.storage.count + bytes.count <= MessageBuffer.blockBytes {
            return front.storage.append(contentsOf: bytes)
        }
        var rest = bytes[...]
        while !rest.isEmpty {
            if blocks.isEmpty || blocks[blocks.count - 1].count == MessageBuffer.blockBytes {
                blocks.append([UInt8](atMost: MessageBuffer.blockBytes) { _ in })
            }
            let room = MessageBuffer.blockBytes - blocks[blocks.count - 1].count
            blocks[blocks.count - 1].append(contentsOf: rest.prefix(room))
            rest = rest.dropFirst(room)
        }
    }

    /// Returns the next message if it is complete. One that ends its buffer takes that with it.
    package mutating func takeMessage(bytesMax: Int) throws(GRPCStatus) -> SharedBytes? {
        guard count >= MessageBuffer.prefixBytes else { return nil }
        if front.count < MessageBuffer.prefixBytes { fillFront(to: MessageBuffer.prefixBytes) }
        guard front[0] == 0 else { throw GRPCStatus(.unimplemented, "grpc: compression is not supported") }
        let length = (1...4).reduce(0) { $0 << 8 | Int(front[$1]) }
        guard length <= bytesMax else {
            throw GRPCStatus(.resourceExhausted, "grpc: received message larger than max (\(length) vs. \(bytesMax))")
        }
        let size = MessageBuffer.prefixBytes + length
        guard count >= size else { return nil }
        if front.count < size { fillFront(to: size) }
        count -= size
        guard front.count == size else {
            front.consume(MessageBuffer.prefixBytes)
            return SharedBytes(front.take(length))
        }
        let whole = exchange(&front, with: ByteQueue())
        return SharedBytes(whole.storage, in: whole.head + MessageBuffer.prefixBytes..<whole.storage.count)
    }

    /// Moves whole blocks to the front, until that has at least `size` bytes.
    private mutating func fillFront(to size: Int) {
        let needed = (size - front.count + MessageBuffer.blockBytes - 1) / MessageBuffer.blockBytes
        var joined = ByteQueue()
        joined.storage.reserveCapacity(min(count, front.count + needed * MessageBuffer.blockBytes))
        joined.append(front.storage[front.head...])
        for block in blocks.prefix(needed) { joined.append(block) }
        blocks.removeFirst(needed)
        front = joined
    }
}
