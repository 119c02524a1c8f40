import ConcordDrivers
import Testing

@Suite struct HandshakeQueueTests {
    @Test func `started handshakes go first, and each connection waits once`() {
        var queue = HandshakeQueue()
        for key: UInt64 in [1, 2, 3, 1, 4, 2] { queue.add(key, hasStarted: key % 2 == 0) }
        let order = (0..<5).map { _ in queue.next() }
        #expect(order == [2, 4, 1, 3, nil] && queue.isEmpty)
    }
}
