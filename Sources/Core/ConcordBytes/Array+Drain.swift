extension Array {
    /// Moves the elements out in order, and leaves the array empty with its capacity. A `for` loop would copy each
    /// element with all its references.
    @inlinable @inline(__always) package mutating func drain(_ body: (consuming Element) -> Void) {
        guard !isEmpty else { return }
        reverseByMoving()
        while !isEmpty { body(removeLast()) }
    }

    /// Like `append`, for an array that usually gets one element. A literal takes a third of the time to allocate.
    @inlinable @inline(__always) package mutating func appendToFew(_ element: consuming Element) {
        if isEmpty { self = [element] } else { append(element) }
    }

    /// Like `removeFirst`, whose general path costs more than all else when a short queue is emptied.
    @inlinable @inline(__always) package mutating func discardFirst(_ removed: Int) {
        if removed == 1, count == 1 { removeLast() } else if removed > 0 { removeFirst(removed) }
    }

    /// Like `insert`, which copies the element several times.
    @inlinable @inline(__always) package mutating func insertByMoving(_ element: consuming Element, at position: Int) {
        precondition(position >= 0 && position <= count, "an insertion lies outside its array")
        append(element)
        guard position < count - 1 else { return }
        // Safe: all positions are within the buffer, and each is initialized again before the closure ends.
        unsafe withUnsafeMutableBufferPointer { buffer in
            let place = unsafe buffer.baseAddress.unsafelyUnwrapped + position
            let last = unsafe buffer.moveElement(from: buffer.count - 1)
            unsafe (place + 1).moveInitialize(from: place, count: buffer.count - 1 - position)
            unsafe place.initialize(to: last)
        }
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
