package import ConcordRaft

/// The metadata at the start of a snapshot file.
package struct SnapshotHeader: Equatable, Sendable {
    package var cluster: ClusterID
    /// The last entry that the snapshot includes, and the configuration at that entry.
    package var base: SnapshotMetadata

    package init(cluster: ClusterID, base: SnapshotMetadata) {
        self.cluster = cluster
        self.base = base
    }
}

/// Identifies the contents of a snapshot file. Files with the same identity are treated as identical, so a transfer
/// from one member can resume from another.
package struct SnapshotIdentity: Hashable, Sendable {
    package var index: LogIndex
    package var term: Term
    /// The size of the file.
    package var bytes: UInt64
    /// The file's final checksum. Checksums are chained, so it depends on every byte.
    package var checksum: UInt32

    package init(index: LogIndex, term: Term, bytes: UInt64, checksum: UInt32) {
        self.index = index
        self.term = term
        self.bytes = bytes
        self.checksum = checksum
    }
}

/// A complete snapshot that is durable under its final file name.
package struct StoredSnapshot: Equatable, Sendable {
    package var header: SnapshotHeader
    package var identity: SnapshotIdentity

    package init(header: SnapshotHeader, identity: SnapshotIdentity) {
        self.header = header
        self.identity = identity
    }

    package var fileName: String { SnapshotName.of(index: identity.index, term: identity.term) }
}

/// The names of snapshots: `snapshot-`, the index in 16 hexadecimal digits, `-`, the term in 16 hexadecimal digits.
package enum SnapshotName {
    private static let prefix = "snapshot-"
    /// The temporary name of a snapshot that is being received and has not been verified yet.
    static let incoming = prefix + "incoming" + temporarySuffix

    static func of(index: LogIndex, term: Term) -> String {
        prefix + hexadecimal(index.rawValue) + "-" + hexadecimal(term.rawValue)
    }

    /// Parses the index and term from a file name, or returns `nil` if it is not a snapshot name.
    package static func position(of name: String) -> (index: LogIndex, term: Term)? {
        guard name.hasPrefix(prefix) else { return nil }
        let parts = name.dropFirst(prefix.count).split(separator: "-", omittingEmptySubsequences: false)
        guard parts.count == 2, let index = UInt64(parts[0], radix: 16), let term = UInt64(parts[1], radix: 16),
            of(index: LogIndex(index), term: Term(term)) == name
        else { return nil }
        return (LogIndex(index), Term(term))
    }

    /// Whether `name` is a temporary snapshot file, as left by a crash.
    static func isLeftover(_ name: String) -> Bool {
        name == incoming
            || name.hasSuffix(temporarySuffix) && position(of: String(name.dropLast(temporarySuffix.count))) != nil
    }

    private static func hexadecimal(_ number: UInt64) -> String {
        let digits = String(number, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }
}
