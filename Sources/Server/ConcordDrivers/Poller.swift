package import ConcordLinux

/// A shared reference to the epoll instance, for all components that own sockets.
package final class Poller {
    package let loop: EventLoop

    package init() throws(SystemError) {
        loop = try EventLoop()
    }

    package var wakeup: Wakeup { loop.wakeup }
}

/// Identifies the target of an epoll event by its kind and its key in that kind's `SlotMap`.
package struct Token: Hashable {
    package enum Kind: Equatable, Sendable {
        case peerListener, signals, outbound, inbound
        /// A position in `Ingress.ports`.
        case port(Int)
    }

    package let rawValue: UInt64

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }

    package init(_ kind: Kind, key: UInt64 = 0) {
        let number =
            switch kind {
            case .peerListener: 1
            case .signals: 2
            case .outbound: 3
            case .inbound: 4
            case .port(let index): 5 + index
            }
        rawValue = UInt64(number) << 56 | key
    }

    package var kind: Kind {
        switch rawValue >> 56 {
        case 1: .peerListener
        case 2: .signals
        case 3: .outbound
        case 4: .inbound
        case let number: .port(Int(number) - 5)
        }
    }

    package var key: UInt64 { rawValue & (1 << 56 - 1) }
}

/// A table with generational keys. Keys are never reused, so a stale event cannot reach a slot's next occupant.
struct SlotMap<Element: AnyObject> {
    private struct Slot {
        var generation: UInt64 = 0
        var isTaken = false
        var element: Element?
    }

    private var slots: [Slot] = []
    private var free: [Int] = []
    private(set) var count = 0

    static var indexBits: UInt64 { 20 }

    /// Reserves a slot for an element that needs its key at initialization. The caller must then fill or remove it.
    mutating func reserve() -> UInt64 {
        let index: Int
        if let reused = free.popLast() {
            index = reused
        } else {
            index = slots.count
            slots.append(Slot())
            precondition(slots.count < 1 << Self.indexBits, "too many connections for the index bits of a token")
        }
        slots[index].generation += 1
        slots[index].isTaken = true
        count += 1
        return key(of: index)
    }

    mutating func fill(_ key: UInt64, with element: Element) {
        guard let index = index(of: key), slots[index].isTaken else {
            preconditionFailure("a slot was filled without being reserved")
        }
        slots[index].element = element
    }

    subscript(key: UInt64) -> Element? {
        index(of: key).flatMap { slots[$0].element }
    }

    mutating func remove(_ key: UInt64) {
        guard let index = index(of: key), slots[index].isTaken else { return }
        slots[index].element = nil
        slots[index].isTaken = false
        free.append(index)
        count -= 1
    }

    private func key(of index: Int) -> UInt64 {
        (slots[index].generation << Self.indexBits | UInt64(index)) & (1 << 56 - 1)
    }

    private func index(of key: UInt64) -> Int? {
        let index = Int(key & (1 << Self.indexBits - 1))
        return index < slots.count && self.key(of: index) == key ? index : nil
    }

    var elements: [Element] { slots.compactMap(\.element) }
}
