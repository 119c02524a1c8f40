package import ConcordBytes

/// Reads ZooKeeper's record format: big-endian fields without tags. A length or count of -1 stands for null.
package struct JuteReader: Sendable {
    private var reader: ByteReader

    package init(_ bytes: [UInt8]) {
        reader = ByteReader(bytes)
    }

    package var remaining: Int { reader.remaining }

    package mutating func readInt() throws(ByteError) -> Int32 {
        Int32(bitPattern: try reader.readUInt32().byteSwapped)
    }

    package mutating func readLong() throws(ByteError) -> Int64 {
        Int64(bitPattern: try reader.readUInt64().byteSwapped)
    }

    package mutating func readBool() throws(ByteError) -> Bool { try reader.readUInt8() != 0 }

    /// Reads a buffer or a string.
    package mutating func readOptionalBytes() throws(ByteError) -> [UInt8]? {
        let count = try readInt()
        return count == -1 ? nil : try reader.readBytes(count: Int(count))
    }

    package mutating func readBytes() throws(ByteError) -> [UInt8] {
        guard let bytes = try readOptionalBytes() else { throw .invalid }
        return bytes
    }

    /// Reads the count of a vector whose items have at least four bytes each; 0 for null.
    package mutating func readCount() throws(ByteError) -> Int {
        let count = max(Int(try readInt()), 0)
        guard count <= remaining / 4 else { throw .truncated }
        return count
    }

    package mutating func readStrings() throws(ByteError) -> [[UInt8]] {
        var strings: [[UInt8]] = []
        for _ in 0..<(try readCount()) { strings.append(try readBytes()) }
        return strings
    }
}
