/// Reads the protobuf of a response while it is being encoded, so that a large one never exists whole.
struct ResponseScanner {
    private static let pieceBytes = 64 << 10

    private var response: Response
    private var piece: [UInt8] = []
    private var position = 0
    /// How many bytes have been read.
    private(set) var offset = 0

    init(_ response: Response) { self.response = response }

    /// Reads a field up to its content. A response has only numbers and fields with a length.
    /// - Returns: its number, and its value or length.
    mutating func field() -> (number: Int, varint: UInt64, hasContent: Bool) {
        let tag = varint()
        return (Int(tag >> 3), varint(), tag & 7 == 2)
    }

    mutating func take(_ count: Int) -> ArraySlice<UInt8> {
        let start = advance(by: count)
        return piece[start..<position]
    }

    private mutating func varint() -> UInt64 {
        var value: UInt64 = 0
        for shift in stride(from: 0, to: 64, by: 7) {
            let place = advance(by: 1)
            value |= UInt64(piece[place] & 0x7F) &<< shift
            if piece[place] < 0x80 { break }
        }
        return value
    }

    /// - Returns: where these bytes begin in `piece`.
    private mutating func advance(by count: Int) -> Int {
        if piece.count - position < count {
            piece.removeFirst(position)
            position = 0
            response.move(max(count, ResponseScanner.pieceBytes), into: &piece)
            precondition(piece.count >= count, "a response is shorter than its fields say")
        }
        position += count
        offset += count
        return position - count
    }
}
