import ConcordBytes
package import ConcordRaft

/// A member's state hash at an applied index.
package struct IndexedStateHash: Equatable, Sendable {
    package var index: LogIndex
    package var hash: UInt128

    package init(index: LogIndex, hash: UInt128) {
        self.index = index
        self.hash = hash
    }
}

/// The state hashes a member periodically sends to all other members.
package struct StateReport: Equatable, Sendable {
    /// Hashes in strictly increasing index order; empty if the sender's state has diverged.
    package var points: [IndexedStateHash]
    package var isStateDiverged: Bool

    package init(points: [IndexedStateHash], isStateDiverged: Bool = false) {
        self.points = points
        self.isStateDiverged = isStateDiverged
    }

    /// Returns the reported hash at `index`, if any.
    func hash(at index: LogIndex) -> UInt128? {
        points.first { $0.index == index }?.hash
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(isStateDiverged)
        writer.write(UInt32(points.count))
        for point in points {
            writer.write(point.index.rawValue)
            writer.write(point.hash)
        }
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        let isStateDiverged = try reader.readBool()
        let count = try reader.readCount(
            limit: isStateDiverged ? 0 : ReplicaLimits.stateHashesMax, bytesEach: StateReport.pointBytes)
        var points: [IndexedStateHash] = []
        for _ in 0..<count {
            let index = LogIndex(try reader.readUInt64())
            guard index > points.last?.index ?? .zero else { throw .invalid }
            points.append(IndexedStateHash(index: index, hash: try reader.readUInt128()))
        }
        self.init(points: points, isStateDiverged: isStateDiverged)
    }

    private static let pointBytes = 8 + 16
}

/// A member's recent state hashes.
///
/// Members reach an index at different times, so they all record hashes at the same fixed indices. A fine stride covers
/// normal replication lag, and a coarse stride covers members that are far behind.
package struct StateHashHistory: Sendable {
    package private(set) var points: [IndexedStateHash] = []

    package init() {}

    /// Returns whether the hash at `index` is recorded. At other indices it need not be computed.
    package static func remembers(_ index: LogIndex) -> Bool { index.rawValue % ReplicaLimits.hashStride == 0 }

    /// Records the hash after the entry at `index` is fully applied, and evicts old hashes.
    package mutating func applied(_ index: LogIndex, hash: UInt128) {
        points.append(IndexedStateHash(index: index, hash: hash))
        points.removeAll { point in
            let isCoarse = point.index.rawValue % ReplicaLimits.hashStrideCoarse == 0
            let stride = isCoarse ? ReplicaLimits.hashStrideCoarse : ReplicaLimits.hashStride
            return point.index.rawValue + stride * ReplicaLimits.hashesKept <= index.rawValue
        }
    }

    /// Returns the recorded hashes plus the current one. The current hash overrides one recorded at the same index, so
    /// that corruption of an idle state is detected.
    func report(at index: LogIndex, hash: UInt128) -> StateReport {
        guard index > .zero else { return StateReport(points: []) }
        return StateReport(points: points.filter { $0.index < index } + [IndexedStateHash(index: index, hash: hash)])
    }
}

/// The result of comparing the members' state hashes at one index.
package enum HashQuorumResult: Equatable, Sendable {
    /// Too few voters have reported, and so far they all agree.
    case open
    /// A majority has the same hash as this member.
    case agreed
    /// A majority has a different hash, so this member's state has diverged.
    case outvoted
    /// The voters disagree, but those yet to report could still produce a majority.
    case undecided
    /// The voters disagree and no hash can reach a majority.
    case divided

    /// - Parameter own: the hash of member `id`, which may be a learner.
    /// - Parameter other: returns the hash another member reported for this index.
    package init(of id: MemberID, own: UInt128, in configuration: Configuration, other: (MemberID) -> UInt128?) {
        func hash(_ member: MemberID) -> UInt128? { member == id ? own : other(member) }
        var reported: [UInt128] = []
        for member in configuration.members where member.role.votes {
            if let hash = hash(member.id), !reported.contains(hash) { reported.append(hash) }
        }
        if let right = reported.first(where: { right in configuration.hasQuorum { hash($0) == right } }) {
            self = right == own ? .agreed : .outvoted
        } else if reported.count <= 1 {
            self = .open
        } else {
            let canWin = reported.contains { right in configuration.hasQuorum { hash($0) ?? right == right } }
            self = canWin ? .undecided : .divided
        }
    }
}
