import ConcordBytes

/// The most frequent command, left where it lies in its entry: a member's write of a value, without a condition, an
/// owner, a caller or any token.
package struct PlainPut: Sendable {
    package let origin: Origin
    package let wallMilliseconds: UInt64
    package let featureLevel: UInt16
    private let key: Range<Int>
    private let value: Range<Int>

    /// The size of the key and the value.
    package var bytesCount: Int { key.count + value.count }

    /// The length of the envelope and of the operation up to its key; see docs/formats.md.
    private static var fixedBytes: Int { 64 }

    /// Returns `nil` unless the range of the reader's bytes is exactly such a command, which `Command` then decodes too.
    @inline(__always) init?(_ reader: ByteReader, in range: Range<Int>) {
        let start = range.lowerBound
        guard range.count >= PlainPut.fixedBytes + 4, reader.integer(at: start) as UInt8 == ModelLimits.envelopeVersion,
            reader.integer(at: start + 3) as UInt16 == Command.Field.origin,
            reader.integer(at: start + 53) as UInt8 == 1, reader.integer(at: start + 54) as UInt32 == range.count - 58,
            reader.integer(at: start + 58) as UInt16 == 1
        else { return nil }
        let keyCount = Int(reader.integer(at: start + 60) as UInt32)
        let valueCount = range.count - PlainPut.fixedBytes - keyCount - 4
        guard keyCount <= ModelLimits.keyBytesMax, valueCount >= 0, valueCount <= ModelLimits.valueBytesMax,
            reader.integer(at: range.upperBound - valueCount - 4) as UInt32 == valueCount
        else { return nil }
        featureLevel = reader.integer(at: start + 1)
        wallMilliseconds = reader.integer(at: start + 5)
        origin = Origin(reader, at: start + 13)
        key = start + PlainPut.fixedBytes..<start + PlainPut.fixedBytes + keyCount
        value = range.upperBound - valueCount..<range.upperBound
    }

    @inline(__always) static func encode(
        _ put: PutOperation, _ origin: Origin, featureLevel: UInt16, wallMilliseconds: UInt64
    ) -> [UInt8]? {
        guard put.hasValue, case .none = put.condition, !put.createsParents, put.needsParent,
            case .unspecified = put.owner
        else { return nil }
        let (keyCount, joinedCount) = (put.joined.count, put.joined.storage.count)
        return [UInt8](atMost: fixedBytes + joinedCount + 4) {
            $0.write(ModelLimits.envelopeVersion)
            $0.write(featureLevel)
            $0.write(Command.Field.origin)
            $0.write(wallMilliseconds)
            origin.encode(into: &$0)
            $0.write(UInt8(1))
            $0.write(UInt32(joinedCount + 10))
            $0.write(UInt16(1))
            $0.write(UInt32(keyCount))
            $0.writeRaw(put.joined.storage, in: 0..<keyCount)
            $0.write(UInt32(joinedCount - keyCount))
            $0.writeRaw(put.joined.storage, in: keyCount..<joinedCount)
        }
    }

    /// Copies the key and the value out of the entry.
    @inline(__always) package func operation(in payload: [UInt8]) -> PutOperation {
        let storage = [UInt8](atMost: bytesCount) {
            $0.writeRaw(payload, in: key)
            $0.writeRaw(payload, in: value)
        }
        return PutOperation(
            joined: Key(storage, count: key.count), hasValue: true, condition: .none, createsParents: false,
            needsParent: true, owner: .unspecified)
    }

    package func command(in payload: [UInt8]) -> Command {
        Command(
            operation: .put(operation(in: payload)), origin: origin, featureLevel: featureLevel,
            wallMilliseconds: wallMilliseconds)
    }
}
