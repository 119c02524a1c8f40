package import ConcordBytes
internal import ConcordLinux
package import ConcordRaft

/// Proves to an ancestor that a cluster has taken over, although that cluster has changed its secret since. A notice is
/// true for ever, so it needs no nonce, and a member keeps it in place of the old secret.
package struct TakeoverNotice: Equatable, Sendable {
    package let cluster: ClusterID
    /// One for each secret that the cluster has had.
    private let tags: [[UInt8]]

    package static func tag(of cluster: ClusterID, secret: [UInt8]) -> [UInt8] {
        var writer = ByteWriter()
        writer.writeRaw("concord takeover v1\n")
        writer.write(cluster.rawValue)
        return HMACSHA256.tag(of: writer.bytes, key: secret)
    }

    package init(cluster: ClusterID, tags: [[UInt8]]) {
        self.cluster = cluster
        self.tags = tags
    }

    init(decoding payload: [UInt8]) throws(ByteError) {
        var reader = ByteReader(payload)
        cluster = ClusterID(try reader.readUInt128())
        var tags: [[UInt8]] = []
        for _ in 0..<(try reader.readUInt8()) { tags.append(try reader.readBytes(count: HMACSHA256.tagBytes)) }
        try reader.finish()
        self.tags = tags
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(cluster.rawValue)
        writer.write(UInt8(tags.count))
        for tag in tags { writer.writeRaw(tag) }
    }

    func proves(_ secret: [UInt8]) -> Bool {
        let expected = TakeoverNotice.tag(of: cluster, secret: secret)
        return tags.contains { HMACSHA256.equal($0, expected) }
    }
}
