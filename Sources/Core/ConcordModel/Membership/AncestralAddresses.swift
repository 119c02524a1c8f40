package import ConcordBytes

/// The peer addresses of the clusters from which one has taken over. Its members dial them to stop the old members.
package struct AncestralAddresses: Equatable, Sendable {
    package static let featureLevel: UInt16 = 7

    package private(set) var all: [String] = []

    /// Keeps the first `ModelLimits.membersMax` that differ, so give the latest first.
    package init(_ addresses: [String] = []) {
        for address in addresses where !all.contains(address) && all.count < ModelLimits.membersMax {
            if address.utf8.count <= ModelLimits.memberTextBytesMax { all.append(address) }
        }
    }

    package var isEmpty: Bool { all.isEmpty }

    /// An empty list is never encoded.
    package func encode(into writer: inout ByteWriter) {
        guard !isEmpty else { return }
        writer.write(UInt32(all.count))
        for address in all { writer.writeString(address) }
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        for _ in 0..<(try reader.readCount(limit: ModelLimits.membersMax, bytesEach: 4)) {
            all.append(try reader.readString(limit: ModelLimits.memberTextBytesMax))
        }
        guard !isEmpty, Set(all).count == all.count else { throw .invalid }
    }
}
