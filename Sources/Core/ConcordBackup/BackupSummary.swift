import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

/// A summary of a backup's metadata and state, for text or JSON output.
package struct BackupSummary: Equatable, Sendable {
    package struct Member: Equatable, Sendable {
        package var id: String
        package var name: String
        package var peerAddress: String
        /// `voter`, `learner`, `incoming` or `outgoing`.
        package var role: String
    }

    /// Details that are available only after decoding the state.
    package struct State: Equatable, Sendable {
        package var revision: UInt64
        package var epoch: UInt64
        package var historyFloor: UInt64
        package var clusterClockMilliseconds: UInt64
        package var featureLevel: UInt16
        /// The number of nodes, excluding the root.
        package var nodes: UInt64
        /// The state hash, recomputed from all records.
        package var hash: String
    }

    package var cluster: String
    package var index: UInt64
    package var term: UInt64
    package var members: [Member]
    /// The size of the file.
    package var bytes: UInt64
    /// The file's final checksum as 8 hexadecimal digits. It depends on every byte.
    package var checksum: String
    package var state: State?
}

extension BackupContent {
    /// - Throws: `.otherHash` if the hash recomputed from the records differs from the stored state hash.
    package func summary() throws(BackupError) -> BackupSummary {
        let position = header.base.position
        let digits = String(identity.checksum, radix: 16)
        var summary = BackupSummary(
            cluster: "\(header.cluster)", index: position.index.rawValue, term: position.term.rawValue,
            members: header.base.configuration.members.map(BackupSummary.Member.init), bytes: identity.bytes,
            checksum: String(repeating: "0", count: 8 - digits.count) + digits)
        guard let state else { return summary }
        let hash = state.recomputedHash()
        guard hash == state.stateHash else { throw .image(.otherHash(hash), offset: nil) }
        summary.state = BackupSummary.State(
            revision: state.revision.rawValue, epoch: state.epoch.rawValue, historyFloor: state.historyFloor.rawValue,
            clusterClockMilliseconds: state.clock, featureLevel: state.featureLevel, nodes: state.nodesCount,
            hash: HexadecimalNumber.text(hash))
        return summary
    }
}

extension BackupSummary.Member {
    fileprivate init(_ member: Configuration.Member) {
        self.init(id: "\(member.id)", name: member.name, peerAddress: member.peerAddress, role: "\(member.role)")
    }
}
