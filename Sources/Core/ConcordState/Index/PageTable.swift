import ConcordBytes

/// Copy-on-write storage in pages of 64 elements, under a three-level page table with a fan-out of 256.
///
/// Copying the table copies one reference. A write to an unshared page happens in place; otherwise it copies that page
/// and the three small tables above it. Snapshots therefore never stall the writer, and growth never moves existing
/// elements. Each page must be filled in slot order.
package struct PageTable<Element: Sendable>: Sendable {
    private var root: [[[[Element]]]] = []

    package static var pageCount: UInt32 { 64 }
    /// The exclusive upper bound on slot numbers.
    package static var capacity: UInt32 { 1 << 30 }

    @inline(__always)
    package subscript(slot: UInt32) -> Element {
        root[Int(slot >> 22)][Int(slot >> 14 & 255)][Int(slot >> 6 & 255)][Int(slot & 63)]
    }

    @inline(__always)
    package borrowing func read<Result>(_ slot: UInt32, _ body: (borrowing Element) -> Result) -> Result {
        body(root[Int(slot >> 22)][Int(slot >> 14 & 255)][Int(slot >> 6 & 255)][Int(slot & 63)])
    }

    @inline(__always)
    package mutating func update<Result>(_ slot: UInt32, _ body: (inout Element) -> Result) -> Result {
        body(&root[Int(slot >> 22)][Int(slot >> 14 & 255)][Int(slot >> 6 & 255)][Int(slot & 63)])
    }

    /// Fills `slot`, which must be the next free slot in its page.
    package mutating func append(_ element: consuming Element, at slot: UInt32) {
        if slot & 63 == 0 { add(page: [], at: slot) }
        let count = root[Int(slot >> 22)][Int(slot >> 14 & 255)][Int(slot >> 6 & 255)].appendCounting(element)
        precondition(count == Int(slot & 63), "a page must be filled in slot order")
    }

    /// Adds the page that begins at `slot`.
    @inline(never) mutating func add(page: consuming [Element], at slot: UInt32) {
        if page.isEmpty { page.reserveCapacity(Int(Self.pageCount)) }
        precondition(slot < Self.capacity, "page table overflow: the caller did not enforce its limit")
        let (first, second, third) = (Int(slot >> 22), Int(slot >> 14 & 255), Int(slot >> 6 & 255))
        if first == root.count { root.append([]) }
        if second == root[first].count { root[first].append([]) }
        if third == root[first][second].count { root[first][second].append([]) }
        root[first][second][third] = page
    }

    /// The pages, in groups of up to 256.
    var groups: [[[Element]]] { root.flatMap { $0 } }

    /// Frees the page that ends at `slot`, along with any parent tables that end there too.
    package mutating func dropPage(endingAt slot: UInt32) {
        precondition(slot & 63 == 63, "only a whole page can be dropped")
        let (first, second, third) = (Int(slot >> 22), Int(slot >> 14 & 255), Int(slot >> 6 & 255))
        root[first][second][third] = []
        guard third == 255 else { return }
        root[first][second] = []
        guard second == 255 else { return }
        root[first] = []
    }
}

extension Array {
    /// - Returns: the position of the element.
    @inline(__always) fileprivate mutating func appendCounting(_ element: consuming Element) -> Int {
        append(element)
        return count - 1
    }
}

/// An element with an empty placeholder value, used to release the memory held by a vacated slot.
package protocol Blankable: Sendable {
    static var blank: Self { get }
}

/// A slab of elements with stable slot numbers. Freed slots are reused.
package struct PagedArray<Element: Blankable>: Sendable {
    /// The first page. Most indexes, and the branches of all but the largest, need no other, and so no walk of a table.
    private var direct: [Element] = []
    private var table = PageTable<Element>()
    @Indirect private var freeSlots = SlotStack()
    private var slotsUsed: UInt32 = 0

    @inline(__always) private static var directCount: UInt32 { PageTable<Element>.pageCount }

    package init() {}

    /// The number of occupied slots.
    package var count: Int { Int(slotsUsed - freeSlots.count) }
    var pages: [[Element]] { [direct] + table.groups.flatMap { $0 } }

    @inline(__always)
    package subscript(slot: UInt32) -> Element {
        slot < Self.directCount ? direct[Int(slot)] : table[slot - Self.directCount]
    }

    @inline(__always)
    package borrowing func read<Result>(_ slot: UInt32, _ body: (borrowing Element) -> Result) -> Result {
        slot < Self.directCount ? body(direct[Int(slot)]) : table.read(slot - Self.directCount, body)
    }

    @inline(__always)
    package mutating func update<Result>(_ slot: UInt32, _ body: (inout Element) -> Result) -> Result {
        slot < Self.directCount ? body(&direct[Int(slot)]) : table.update(slot - Self.directCount, body)
    }

    @inline(never)
    mutating func replace(_ slot: UInt32, with element: Element) {
        update(slot) { $0 = element }
    }

    @inline(never)
    package mutating func insert(_ element: Element) -> UInt32 {
        guard let slot = freeSlots.pop() else {
            if slotsUsed < Self.directCount {
                direct.append(element)
            } else {
                table.append(element, at: slotsUsed - Self.directCount)
            }
            slotsUsed += 1
            return slotsUsed - 1
        }
        replace(slot, with: element)
        return slot
    }

    package mutating func remove(_ slot: UInt32) {
        replace(slot, with: Element.blank)
        freeSlots.push(slot)
    }
}

/// The free slots of a `PagedArray`. This type is not generic, so its code exists only once.
private struct SlotStack: Sendable {
    private var table = PageTable<UInt32>()
    private var slotsUsed: UInt32 = 0
    private(set) var count: UInt32 = 0

    @inline(never)
    mutating func push(_ slot: UInt32) {
        if count < slotsUsed {
            table.update(count) { $0 = slot }
        } else {
            table.append(slot, at: count)
            slotsUsed += 1
        }
        count += 1
    }

    @inline(never)
    mutating func pop() -> UInt32? {
        guard count > 0 else { return nil }
        count -= 1
        return table[count]
    }
}

/// A FIFO ring buffer whose elements have ever-increasing numbers, starting at 1.
package struct PagedQueue<Element: Blankable>: Sendable {
    private var table = PageTable<Element>()
    /// The page that is being filled, which enters the table once it is full, and the number of its first element.
    private var tail: [Element] = []
    private var tailStart: UInt64 = 1
    /// The number of the oldest element; equal to `next` when the queue is empty.
    package private(set) var first: UInt64 = 1
    /// The number assigned to the next appended element.
    package private(set) var next: UInt64 = 1

    package init() {}

    package var count: UInt64 { next - first }
    package var isEmpty: Bool { first == next }
    /// See `StateMachine.pieces`.
    var pieces: [any Sendable] { table.groups.filter { !$0.isEmpty } + (tail.isEmpty ? [] : [[tail]]) }
    /// The capacity is one page less than the ring, so that the tail never wraps around into the head's page.
    package static var countMax: UInt64 { (pagesCount - 1) * perPage }
    @inline(__always) private static var pagesCount: UInt64 {
        UInt64(PageTable<Element>.capacity / PageTable<Element>.pageCount)
    }

    /// A page stays within 8 KiB, including its array's header. The allocator would round a larger one up to 10 KiB.
    @inline(__always) private static var perPage: UInt64 { UInt64(min(64, (8192 - 32) / MemoryLayout<Element>.stride)) }

    @inline(__always)
    package func contains(_ number: UInt64) -> Bool { number >= first && number < next }

    @inline(__always)
    package subscript(number: UInt64) -> Element {
        precondition(contains(number), "accessed an element that is not in the queue")
        return number >= tailStart ? tail[Int(number - tailStart)] : table[PagedQueue.slot(number)]
    }

    @inline(__always)
    package borrowing func read<Result>(_ number: UInt64, _ body: (borrowing Element) -> Result) -> Result {
        precondition(contains(number), "read an element that is not in the queue")
        return number >= tailStart ? body(tail[Int(number - tailStart)]) : table.read(PagedQueue.slot(number), body)
    }

    @inline(__always)
    package mutating func update<Result>(_ number: UInt64, _ body: (inout Element) -> Result) -> Result {
        precondition(contains(number), "updated an element that is not in the queue")
        return number >= tailStart ? body(&tail[Int(number - tailStart)]) : table.update(PagedQueue.slot(number), body)
    }

    @inline(__always) package mutating func append(_ element: consuming Element) {
        precondition(count < PagedQueue.countMax, "queue overflow: the caller did not enforce its limit")
        if tail.capacity < PagedQueue.perPage { tail.reserveCapacity(Int(PagedQueue.perPage)) }
        tail.append(element)
        next += 1
        guard next - tailStart == PagedQueue.perPage else { return }
        table.add(page: exchange(&tail, with: []), at: PagedQueue.slot(tailStart))
        tailStart = next
    }

    package mutating func removeFirst() {
        precondition(!isEmpty, "an element was taken from an empty queue")
        if first % PagedQueue.perPage == 0 {
            table.dropPage(endingAt: PagedQueue.slot(first) | 63)
        } else {
            update(first) { $0 = Element.blank }
        }
        first += 1
    }

    /// Like `removeFirst`, but releases elements only a page at a time, so that it never copies a shared page.
    mutating func skipFirst() {
        if first % PagedQueue.perPage == 0 { removeFirst() } else { first += 1 }
    }

    @inline(__always) private static func slot(_ number: UInt64) -> UInt32 {
        let (page, offset) = (number - 1).quotientAndRemainder(dividingBy: perPage)
        return UInt32(truncatingIfNeeded: (page % pagesCount) << 6 | offset)
    }
}
