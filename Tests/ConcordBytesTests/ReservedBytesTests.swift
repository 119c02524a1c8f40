import ConcordBytes
import Testing

@Suite struct ReservedBytesTests {
    @Test func `an array grows by what was written, not by what was reserved`() {
        var bytes: [UInt8] = [9]
        bytes.append(atMost: 30) {
            $0.write(UInt16(0x0201))
            $0.writeRaw([7, 3, 7], in: 1..<2)
            $0.writeRaw("a")
        }
        #expect(bytes == [9, 1, 2, 3, 97])
    }

    @Test func `numbers of every length are written in decimal`() {
        let powers = (0..<19).reduce([UInt64(1)]) { powers, _ in powers + [powers[powers.count - 1] * 10] }
        for number in powers + powers.map({ $0 - 1 }) + [.max] {
            #expect([UInt8](atMost: ReservedBytes.digitsMax) { $0.writeDecimal(number) } == Array("\(number)".utf8))
        }
    }

    @Test(arguments: 0..<6) func `refilling a buffer leaves its copies alone`(count: Int) {
        var bytes: [UInt8] = [1, 2, 3]
        let copy = bytes
        bytes.refill(from: [4, 5, 6, 7, 8], in: 0..<count)
        #expect(copy == [1, 2, 3] && bytes == Array([4, 5, 6, 7, 8].prefix(count)))
    }

    @Test(arguments: 0..<5) func `draining yields the elements in order`(count: Int) {
        var (elements, drained) = (Array(0..<count), [Int]())
        elements.drain { drained.append($0) }
        #expect(elements.isEmpty && drained == Array(0..<count))
    }
}
