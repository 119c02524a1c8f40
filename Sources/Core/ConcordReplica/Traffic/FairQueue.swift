/// Requests that wait for something that all callers share (docs/internals/decisions/0059).
///
/// Small requests pass large ones, until they have taken as many bytes as the last large one did. Within each size, the
/// callers take turns, and each caller's requests stay in order.
package struct FairQueue<Element: Sendable>: Sendable {
    private struct Waiting: Sendable {
        let element: Element
        let bytes: Int
    }

    private struct Rotation: Sendable {
        /// The callers that have a line, which is never empty.
        private var callers = Fifo<[UInt8]>()
        private var lines: [[UInt8]: Fifo<Waiting>] = [:]

        var isEmpty: Bool { callers.isEmpty }
        var first: Waiting? { callers.first.flatMap { lines[$0]?.first } }

        mutating func append(_ waiting: Waiting, of caller: [UInt8]) {
            if lines[caller] == nil { callers.append(caller) }
            lines[caller, default: Fifo()].append(waiting)
        }

        mutating func popFirst() -> Waiting? {
            guard let caller = callers.popFirst() else { return nil }
            defer { requeue(caller) }
            return lines[caller]?.popFirst()
        }

        mutating func remove(where leaves: (Element) -> Bool) -> [Element] {
            var removed: [Element] = []
            for caller in callers.remove(where: { _ in true }) {
                removed += lines[caller]?.remove { leaves($0.element) }.map(\.element) ?? []
                requeue(caller)
            }
            return removed
        }

        private mutating func requeue(_ caller: [UInt8]) {
            if lines[caller]?.isEmpty == true { lines[caller] = nil } else { callers.append(caller) }
        }
    }

    private var small = Rotation()
    private var large = Rotation()
    /// What small requests may still take before a large one that waits.
    private var passingBytes = ReplicaLimits.smallRequestBytesMax
    package private(set) var count = 0

    package init() {}

    package var isEmpty: Bool { count == 0 }
    package var hasSmall: Bool { !small.isEmpty }

    package mutating func append(_ element: Element, bytes: Int, caller: [UInt8]) {
        count += 1
        if bytes > ReplicaLimits.smallRequestBytesMax {
            large.append(Waiting(element: element, bytes: bytes), of: caller)
        } else {
            small.append(Waiting(element: element, bytes: bytes), of: caller)
        }
    }

    /// Removes the request whose turn it is among the allowed sizes, unless it has more than `limit` bytes.
    package mutating func popFirst(small allowsSmall: Bool = true, large allowsLarge: Bool, atMost limit: Int = .max)
        -> (element: Element, bytes: Int)?
    {
        let (hasSmall, hasLarge) = (allowsSmall && !small.isEmpty, allowsLarge && !large.isEmpty)
        let takesLarge = hasLarge && (!hasSmall || passingBytes <= 0)
        guard hasSmall || hasLarge, let next = takesLarge ? large.first : small.first, next.bytes <= limit else {
            return nil
        }
        count -= 1
        _ = takesLarge ? large.popFirst() : small.popFirst()
        if takesLarge { passingBytes = next.bytes } else if hasLarge { passingBytes -= max(next.bytes, 1) }
        return (next.element, next.bytes)
    }

    package mutating func remove(where leaves: (Element) -> Bool) -> [Element] {
        guard !isEmpty else { return [] }
        let removed = small.remove(where: leaves) + large.remove(where: leaves)
        count -= removed.count
        return removed
    }
}

/// A queue that frees each element as it leaves, which an array's slice does not.
struct Fifo<Element: Sendable>: Sendable {
    /// The oldest elements, in reverse. It is empty only if `newer` is.
    private var older: [Element] = []
    private var newer: [Element] = []

    var isEmpty: Bool { older.isEmpty }
    var first: Element? { older.last }

    mutating func append(_ element: Element) {
        if older.isEmpty { older.append(element) } else { newer.append(element) }
    }

    mutating func popFirst() -> Element? {
        let first = older.popLast()
        if older.isEmpty {
            swap(&older, &newer)
            older.reverse()
        }
        return first
    }

    mutating func remove(where leaves: (Element) -> Bool) -> [Element] {
        let all = older.reversed() + newer
        self = Fifo()
        var removed: [Element] = []
        for element in all { if leaves(element) { removed.append(element) } else { append(element) } }
        return removed
    }
}
