/// What a front end keeps for each channel or ticket, found by its `slot` without hashing or allocating.
@usableFromInline package struct SlotTable<Element> {
    @usableFromInline package var slots: [Element?] = []

    @inlinable package init() {}

    @inlinable package subscript(slot: Int) -> Element? { slot < slots.count ? slots[slot] : nil }

    @inlinable package var elements: [Element] { slots.compactMap { $0 } }

    @inlinable package mutating func insert(_ element: consuming Element, at slot: Int) {
        while slots.count <= slot { slots.append(nil) }
        slots[slot] = element
    }

    @discardableResult @inlinable package mutating func remove(at slot: Int) -> Element? {
        slot < slots.count ? slots[slot].take() : nil
    }
}

/// Hands out the smallest numbers that it can, so that slot tables stay dense.
struct SlotAllocator {
    private var free: [Int] = []
    private(set) var count = 0

    mutating func allocate() -> Int {
        defer { count += 1 }
        return free.popLast() ?? count
    }

    mutating func release(_ slot: Int) {
        free.append(slot)
        count -= 1
    }
}
