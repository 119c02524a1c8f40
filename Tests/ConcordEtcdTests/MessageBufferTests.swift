import ConcordBytes
import ConcordHTTP2
import Testing

struct MessageBufferTests {
    @Test(arguments: UInt64(1)...20) func `messages come out whole, however their bytes arrive`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let messages = (0..<12).map { (number: UInt8) in
            [UInt8](repeating: number, count: Int(random.below(3) * 16_343 + random.below(12)))
        }
        var wire = ByteQueue()
        for message in messages {
            wire.append([0, 0, 0, UInt8(message.count >> 8), UInt8(message.count & 0xFF)] + message)
        }
        var buffer = MessageBuffer()
        var taken: [[UInt8]] = []
        while !wire.isEmpty {
            buffer.append(wire.take(min(wire.count, Int(random.below(random.below(2) == 0 ? 8 : 40_000)))))
            while wire.isEmpty || random.below(2) == 0, let message = try buffer.takeMessage(bytesMax: 1 << 16) {
                taken.append(message.bytes)
            }
        }
        #expect(taken.map(\.count) == messages.map(\.count) && buffer.count == 0)
        #expect(taken.map { SipHash128.hash($0) } == messages.map { SipHash128.hash($0) })
    }
}
