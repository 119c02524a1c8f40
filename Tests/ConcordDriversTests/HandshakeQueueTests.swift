import ConcordDrivers
import Testing

@Suite struct HandshakeQueueTests {
    private func drain(_ queue: inout HandshakeQueue, now: UInt64 = 0) -> [UInt64] {
        var order: [UInt64] = []
        while let key = queue.next(now: now) { order.append(key) }
        #expect(queue.isEmpty)
        return order
    }

    @Test func `started handshakes go first, and each connection waits once`() {
        var queue = HandshakeQueue()
        for key: UInt64 in [1, 2, 3, 1, 4, 2] { queue.add(key, from: "a", hasStarted: key % 2 == 0, now: 0) }
        #expect(drain(&queue) == [2, 4, 1, 3])
    }

    @Test func `addresses take turns`() {
        var queue = HandshakeQueue()
        for key: UInt64 in 1...6 { queue.add(key, from: key <= 4 ? "a" : "b", hasStarted: false, now: 0) }
        #expect(drain(&queue) == [1, 5, 2, 6, 3, 4])
    }

    @Test func `hellos that have waited long go last, the newest of them first`() {
        var queue = HandshakeQueue()
        for key: UInt64 in 1...4 { queue.add(key, from: "\(key)", hasStarted: false, now: key) }
        #expect(drain(&queue, now: 2 + ServerLimits.lateHelloMilliseconds) == [3, 4, 2, 1])
    }
}
