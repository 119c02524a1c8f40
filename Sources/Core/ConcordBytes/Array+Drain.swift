extension Array {
    /// Moves the elements out in order, and leaves the array empty with its capacity. A `for` loop would copy each
    /// element with all its references.
    @inlinable @inline(__always) package mutating func drain(_ body: (consuming Element) -> Void) {
        guard !isEmpty else { return }
        reverseByMoving()
        while !isEmpty { body(removeLast()) }
    }

    /// Like `removeFirst`, whose general path costs more than all else when a short queue is emptied.
    @inlinable @inline(__always) package mutating func discardFirst(_ removed: Int) {
        if removed == 1, count == 1 { removeLast() } else if removed > 0 { removeFirst(removed) }
    }

    /// Like `reverse`, which copies the elements instead.
    @inlinable package mutating func reverseByMoving() {
        guard count > 1 else { return }
        // Safe: both positions are within the buffer.
        unsafe withUnsafeMutableBufferPointer { buffer in
            for position in 0..<buffer.count / 2 { unsafe buffer.swapAt(position, buffer.count - 1 - position) }
        }
    }
}
