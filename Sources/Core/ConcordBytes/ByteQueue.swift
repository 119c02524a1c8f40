/// A FIFO byte buffer for unparsed input or unsent output.
///
/// Consuming bytes does not move the rest. Space is reclaimed when the queue empties or when the consumed prefix is
/// larger than both 64 KiB and the remaining bytes.
@usableFromInline package struct ByteQueue: Sendable {
    @usableFromInline var writer = ByteWriter()
    @usableFromInline package var head = 0
    @usableFromInline let keptBytes: Int

    /// - Parameter keptBytes: the largest capacity that the queue keeps when it empties.
    @inlinable package init(keeping keptBytes: Int = 1 << 16) { self.keptBytes = keptBytes }

    /// The consumed bytes, followed by the queued ones from `head` on.
    @inlinable package var storage: [UInt8] {
        get { writer.bytes }
        _modify { yield &writer.bytes }
    }

    @inlinable package var count: Int { storage.count - head }
    @inlinable package var isEmpty: Bool { storage.count == head }

    /// The byte at `offset` from the front.
    @inlinable package subscript(offset: Int) -> UInt8 {
        precondition(offset >= 0 && head + offset < storage.count, "the offset is outside the queue")
        return storage[head + offset]
    }

    @inlinable package mutating func append(_ bytes: [UInt8]) {
        writer.writeRaw(bytes)
    }

    @inlinable package mutating func append(_ bytes: ArraySlice<UInt8>) {
        storage.append(contentsOf: bytes)
    }

    /// Lets `body` append directly to the queue through a writer. The writer's `count` includes the queue's existing
    /// storage, and offsets for `patch` are valid only within `body`.
    @inlinable package mutating func write<Result>(_ body: (inout ByteWriter) -> Result) -> Result {
        body(&writer)
    }

    /// Removes `count` bytes at the front.
    package mutating func consume(_ count: Int) {
        precondition(count >= 0 && count <= self.count, "more bytes were consumed than are queued")
        head += count
        if head == storage.count {
            storage.removeAll(keepingCapacity: storage.capacity <= keptBytes)
            head = 0
        } else if head > 1 << 16 && head > storage.count / 2 {
            storage.removeFirst(head)
            head = 0
        }
    }

    /// Removes and returns `count` bytes at the front.
    package mutating func take(_ count: Int) -> [UInt8] {
        precondition(count >= 0 && count <= self.count, "more bytes were taken than are queued")
        let taken = [UInt8](atMost: count) { $0.writeRaw(storage, in: head..<head + count) }
        consume(count)
        return taken
    }
}

extension ByteQueue {
    /// Removes `count` bytes at the front and appends them to `target`.
    package mutating func move(_ count: Int, to target: inout [UInt8]) {
        precondition(count >= 0 && count <= self.count, "more bytes were moved than are queued")
        target.append(contentsOf: storage[head..<head + count])
        consume(count)
    }
}
