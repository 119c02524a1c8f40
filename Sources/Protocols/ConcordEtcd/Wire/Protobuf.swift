internal import ConcordBytes
internal import ConcordHTTP2

/// Reads the fields of a protobuf message in order. Nested messages share its buffer.
struct ProtoReader {
    struct Field {
        var number = 0
        var varint: UInt64 = 0
        /// Where the content of a field with a length is.
        var content: Range<Int>?
    }

    let bytes: [UInt8]
    private var position: Int
    private let end: Int

    init(_ bytes: [UInt8], in range: Range<Int>? = nil) {
        self.bytes = bytes
        position = range?.lowerBound ?? 0
        end = range?.upperBound ?? bytes.count
    }

    var isAtEnd: Bool { position == end }

    /// Returns the next field that `type` has, and skips unknown ones.
    mutating func next(of wireTypes: (varints: UInt64, lengths: UInt64)) throws(GRPCStatus) -> Field? {
        while position < end {
            let tag = try varint()
            guard (1...0x1FFF_FFFF).contains(tag >> 3) else { throw .malformed }
            var field = Field(number: Int(tag >> 3))
            let bit: UInt64 = field.number <= 64 ? 1 &<< field.number : 0
            var allowed: UInt64 = 0
            switch tag & 7 {
            case 0: (field.varint, allowed) = (try varint(), wireTypes.varints)
            case 2: (field.content, allowed) = (try skip(try varint()), wireTypes.lengths)
            case 1: _ = try skip(8)
            case 5: _ = try skip(4)
            default: throw .malformed
            }
            if allowed & bit != 0 { return field }
            guard (wireTypes.varints | wireTypes.lengths) & bit == 0 else { throw .malformed }
        }
        return nil
    }

    func inner(_ field: Field) -> ProtoReader { ProtoReader(bytes, in: field.content ?? 0..<0) }

    mutating func varint() throws(GRPCStatus) -> UInt64 {
        var value: UInt64 = 0
        var shift: UInt64 = 0
        while position < end, shift < 64 {
            let byte = bytes[position]
            position += 1
            value |= UInt64(byte & 0x7F) &<< shift
            if byte < 0x80 { return value }
            shift += 7
        }
        throw .malformed
    }

    private mutating func skip(_ count: UInt64) throws(GRPCStatus) -> Range<Int> {
        guard count <= end - position else { throw .malformed }
        defer { position += Int(count) }
        return position..<position + Int(count)
    }
}

/// The fields of a request by number. An absent field is zero or empty, and the last of a repeated one counts.
struct ProtoFields {
    private let storage: [UInt8]
    /// A number, or the two bounds of a content. Field 64 is at 0.
    private var values = InlineArray<16, UInt64>(repeating: 0)
    private var present: UInt16 = 0

    init(_ reader: ProtoReader, as type: MessageType) throws(GRPCStatus) {
        storage = reader.bytes
        var reader = reader
        let wireTypes = type.wireTypes
        while let field = try reader.next(of: wireTypes) {
            values[field.number & 15] =
                field.content.map { UInt64($0.lowerBound << 32 | $0.upperBound) } ?? field.varint
            present |= 1 << (field.number & 15)
        }
    }

    func has(_ number: Int) -> Bool { present >> (number & 15) & 1 == 1 }
    func signed(_ number: Int) -> Int64 { Int64(bitPattern: values[number]) }
    func bool(_ number: Int) -> Bool { values[number] != 0 }
    func reader(_ number: Int) -> ProtoReader { ProtoReader(storage, in: content(number)) }

    func bytes(_ number: Int) -> [UInt8] { [UInt8](copying: storage, in: content(number)) }
    func shared(_ number: Int) -> SharedBytes { SharedBytes(storage, in: content(number)) }

    func choice<Choice: RawRepresentable<UInt8>>(_ number: Int) -> Choice? {
        UInt8(exactly: values[number]).flatMap { Choice(rawValue: $0) }
    }

    private func content(_ number: Int) -> Range<Int> {
        Int(values[number & 15] >> 32)..<Int(values[number & 15] & 0xFFFF_FFFF)
    }
}

/// The most bytes that a field takes besides its content.
let protoFieldBytesMax = 12

func protoSize(of value: UInt64) -> Int { (70 - (value | 1).leadingZeroBitCount) / 7 }
/// The size of a field below number 16 that is left out when it is zero.
func protoSize(ofField value: UInt64) -> Int { value == 0 ? 0 : 1 + protoSize(of: value) }
func protoSize(ofContent count: Int) -> Int { 1 + protoSize(of: UInt64(count)) + count }

extension ReservedBytes {
    @inline(__always) mutating func write(varint value: UInt64) {
        var rest = value
        while rest >= 0x80 {
            write(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        write(UInt8(rest))
    }

    /// Writes nothing for zero.
    @inline(__always) mutating func write(field number: Int, _ value: UInt64) {
        guard value != 0 else { return }
        write(varint: UInt64(number << 3))
        write(varint: value)
    }

    /// The content must follow.
    @inline(__always) mutating func write(field number: Int, length: Int) {
        write(varint: UInt64(number << 3 | 2))
        write(varint: UInt64(length))
    }
}
