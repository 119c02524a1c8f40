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
        let powers = Array(sequence(first: UInt64(1)) { $0 * 10 }.prefix(20))
        // These have every value in each half of their digits.
        let halves = (0..<10_000 as Range<UInt64>).flatMap { [$0, $0 * 10_000 + 9999 - $0] }
        for number in powers + powers.map({ $0 - 1 }) + [.max] + halves {
            #expect([UInt8](atMost: ReservedBytes.digitsMax) { $0.writeDecimal(number) } == Array("\(number)".utf8))
        }
    }

    @Test(arguments: 0..<6) func `refilling a buffer leaves its copies alone`(count: Int) {
        var bytes: [UInt8] = [1, 2, 3]
        let copy = bytes
        bytes.refill(from: [4, 5, 6, 7, 8], in: 0..<count)
        #expect(copy == [1, 2, 3] && bytes == Array([4, 5, 6, 7, 8].prefix(count)))
    }

    @Test(arguments: 0...3) func `an element is moved to its place, and a copy stays as it was`(position: Int) {
        var (moved, expected) = ([[1], [2], [3]], [[1], [2], [3]])
        let copy = moved
        moved.insertByMoving([9], at: position)
        expected.insert([9], at: position)
        #expect(moved == expected && copy == [[1], [2], [3]])
    }

    @Test(arguments: 0..<5) func `draining yields the elements in order`(count: Int) {
        var (elements, drained) = (Array(0..<count), [Int]())
        elements.drain { drained.append($0) }
        #expect(elements.isEmpty && drained == Array(0..<count))
    }
}
