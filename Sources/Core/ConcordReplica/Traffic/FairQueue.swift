/// Requests that wait for something that all callers share (docs/internals/decisions/0059).
///
/// Small requests pass large ones, until they have taken as many bytes as the last large one did. Within each size, the
/// callers take turns, and each caller's requests stay in order.
///
/// It is inlinable, because unspecialized code would take a tenth of an overloaded member's time.
@usableFromInline package struct FairQueue<Element: Sendable>: Sendable {
    @usableFromInline struct Waiting: Sendable {
        @usableFromInline let element: Element
        @usableFromInline let bytes: Int

        @inlinable init(element: Element, bytes: Int) {
            self.element = element
            self.bytes = bytes
        }
    }

    @usableFromInline struct Rotation: Sendable {
        /// The callers that have a line, which is never empty.
        @usableFromInline var callers = Fifo<[UInt8]>()
        @usableFromInline var lines: [[UInt8]: Fifo<Waiting>] = [:]

        @inlinable var isEmpty: Bool { callers.isEmpty }
        @inlinable var first: Waiting? { callers.first.flatMap { lines[$0]?.first } }

        @inlinable mutating func append(_ waiting: Waiting, of caller: [UInt8]) {
            if lines[caller] == nil { callers.append(caller) }
            lines[caller, default: Fifo()].append(waiting)
        }

        @inlinable mutating func popFirst() -> Waiting? {
            guard let caller = callers.popFirst() else { return nil }
            defer { requeue(caller) }
            return lines[caller]?.popFirst()
        }

        @inlinable mutating func remove(where leaves: (Element) -> Bool) -> [Element] {
            var removed: [Element] = []
            for caller in callers.remove(where: { _ in true }) {
                removed += lines[caller]?.remove { leaves($0.element) }.map(\.element) ?? []
                requeue(caller)
            }
            return removed
        }

        @inlinable mutating func requeue(_ caller: [UInt8]) {
            if lines[caller]?.isEmpty == true { lines[caller] = nil } else { callers.append(caller) }
        }
    }

    @usableFromInline var small = Rotation()
    @usableFromInline var large = Rotation()
    /// What small requests may still take before a large one that waits.
    @usableFromInline var passingBytes = ReplicaLimits.smallRequestBytesMax
    @usableFromInline var waitingCount = 0

    package init() {}

    @inlinable package var count: Int { waitingCount }
    @inlinable package var isEmpty: Bool { count == 0 }
    @inlinable package var hasSmall: Bool { !small.isEmpty }

    @inlinable package mutating func append(_ element: Element, bytes: Int, caller: [UInt8]) {
        waitingCount += 1
        if bytes > ReplicaLimits.smallRequestBytesMax {
            large.append(Waiting(element: element, bytes: bytes), of: caller)
        } else {
            small.append(Waiting(element: element, bytes: bytes), of: caller)
        }
    }

    /// Removes the request whose turn it is among the allowed sizes, unless it has more than `limit` bytes.
    @inlinable
    package mutating func popFirst(small allowsSmall: Bool = true, large allowsLarge: Bool, atMost limit: Int = .max)
        -> (element: Element, bytes: Int)?
    {
        let (hasSmall, hasLarge) = (allowsSmall && !small.isEmpty, allowsLarge && !large.isEmpty)
        let takesLarge = hasLarge && (!hasSmall || passingBytes <= 0)
        guard hasSmall || hasLarge, let next = takesLarge ? large.first : small.first, next.bytes <= limit else {
            return nil
        }
        waitingCount -= 1
        _ = takesLarge ? large.popFirst() : small.popFirst()
        if takesLarge { passingBytes = next.bytes } else if hasLarge { passingBytes -= max(next.bytes, 1) }
        return (next.element, next.bytes)
    }

    @inlinable package mutating func remove(where leaves: (Element) -> Bool) -> [Element] {
        guard !isEmpty else { return [] }
        let removed = small.remove(where: leaves) + large.remove(where: leaves)
        waitingCount -= removed.count
        return removed
    }
}

/// A queue that frees each element as it leaves, which an array's slice does not.
@usableFromInline struct Fifo<Element: Sendable>: Sendable {
    /// The oldest elements, in reverse. It is empty only if `newer` is.
    @usableFromInline var older: [Element] = []
    @usableFromInline var newer: [Element] = []

    @inlinable init() {}

    @inlinable var isEmpty: Bool { older.isEmpty }
    @inlinable var first: Element? { older.last }

    @inlinable mutating func append(_ element: Element) {
        if older.isEmpty { older.append(element) } else { newer.append(element) }
    }

    @inlinable mutating func popFirst() -> Element? {
        let first = older.popLast()
        if older.isEmpty {
            swap(&older, &newer)
            older.reverse()
        }
        return first
    }

    @inlinable mutating func remove(where leaves: (Element) -> Bool) -> [Element] {
        let all = older.reversed() + newer
        self = Fifo()
        var removed: [Element] = []
        for element in all { if leaves(element) { removed.append(element) } else { append(element) } }
        return removed
    }
}
