/// A priority queue of events, ordered by virtual time and then by insertion order.
@usableFromInline package struct EventQueue<Event> {
    @usableFromInline struct Scheduled {
        @usableFromInline var time: UInt64
        @usableFromInline var number: UInt64
        /// The event's index in `events`. Events are stored outside the heap because they are expensive to move.
        @usableFromInline var slot: Int32

        @inlinable init(time: UInt64, number: UInt64, slot: Int32) {
            self.time = time
            self.number = number
            self.slot = slot
        }

        @inlinable func comesBefore(_ other: Scheduled) -> Bool {
            time != other.time ? time < other.time : number < other.number
        }
    }

    /// A binary heap.
    @usableFromInline var heap: [Scheduled] = []
    @usableFromInline var events: [Event?] = []
    @usableFromInline var free: [Int32] = []
    @usableFromInline var lastNumber: UInt64 = 0

    @inlinable package init() {}

    @inlinable package mutating func schedule(_ event: Event, at time: UInt64) {
        lastNumber += 1
        let scheduled = Scheduled(time: time, number: lastNumber, slot: keep(event))
        heap.append(scheduled)
        var child = heap.count - 1
        while child > 0, scheduled.comesBefore(heap[(child - 1) / 2]) {
            heap[child] = heap[(child - 1) / 2]
            child = (child - 1) / 2
        }
        heap[child] = scheduled
    }

    @inlinable package var nextTime: UInt64? { heap.first?.time }

    @inlinable package mutating func next() -> (time: UInt64, event: Event)? {
        guard let first = heap.first else { return nil }
        let last = heap.removeLast()
        if !heap.isEmpty { sink(last) }
        guard let event = events[Int(first.slot)].take() else { return nil }
        free.append(first.slot)
        return (first.time, event)
    }

    @inlinable mutating func keep(_ event: Event) -> Int32 {
        guard let slot = free.popLast() else {
            events.append(event)
            return Int32(events.count - 1)
        }
        events[Int(slot)] = event
        return slot
    }

    /// Sifts `scheduled` down from the vacant root.
    @inlinable mutating func sink(_ scheduled: Scheduled) {
        var parent = 0
        while true {
            var child = 2 * parent + 1
            guard child < heap.count else { break }
            if child + 1 < heap.count, heap[child + 1].comesBefore(heap[child]) { child += 1 }
            guard heap[child].comesBefore(scheduled) else { break }
            heap[parent] = heap[child]
            parent = child
        }
        heap[parent] = scheduled
    }
}
