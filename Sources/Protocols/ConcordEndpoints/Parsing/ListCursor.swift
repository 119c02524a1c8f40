import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordText

/// The listing options that affect the response format and the cursor.
struct ListShape: Equatable, Sendable {
    var scope: ListQuery.Scope
    var detail: ListQuery.Detail
}

/// A pagination cursor: the revision at which all pages are read, and the last key of the previous page. It is opaque
/// to clients and valid on any member.
///
/// The checksum covers the path and the listing options, so a cursor cannot be used with a different listing.
struct ListCursor: Equatable {
    var revision: Revision
    var after: Key

    private static let version: UInt8 = 1
    private static let checksumBytes = 16

    func text(key: Key, shape: ListShape) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(ListCursor.version)
        writer.write(revision.rawValue)
        writer.writeRaw(after.bytes[min(key.bytes.count, after.bytes.count)...])
        writer.write(ListCursor.checksum(writer.bytes[...], key: key, shape: shape))
        return Base64URL.encode(writer.bytes)
    }

    init(revision: Revision, after: Key) {
        self.revision = revision
        self.after = after
    }

    /// - Returns: `nil` if `text` is not a valid cursor for this listing.
    init?(_ text: [UInt8], key: Key, shape: ListShape) {
        guard let bytes = Base64URL.decode(text[...]), bytes.count > ListCursor.checksumBytes + 9 else { return nil }
        let content = bytes.dropLast(ListCursor.checksumBytes)
        var reader = ByteReader(bytes)
        do throws(ByteError) {
            guard try reader.readUInt8() == ListCursor.version else { return nil }
            revision = Revision(try reader.readUInt64())
            let suffix = try reader.readBytes(count: content.count - 9)
            after = Key(key.bytes + suffix)
            guard try reader.readUInt128() == ListCursor.checksum(content, key: key, shape: shape) else { return nil }
        } catch {
            return nil
        }
        guard after.isBelow(key), revision > .zero, revision.rawValue < DecimalDigits.limit,
            after.bytes.count <= ModelLimits.keyBytesMax
        else { return nil }
    }

    private static func checksum(_ content: ArraySlice<UInt8>, key: Key, shape: ListShape) -> UInt128 {
        var writer = ByteWriter()
        writer.write(shape.scope.rawValue)
        writer.write(shape.detail.rawValue)
        writer.writeBytes(key.bytes)
        writer.writeRaw(content)
        return SipHash128.hash(writer.bytes)
    }
}
