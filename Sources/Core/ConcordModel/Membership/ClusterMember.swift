/// A member as recorded in the replicated state, according to the last applied configuration.
package struct ClusterMember: Equatable, Sendable {
    /// Raw values are stored on disk and match those in a Raft configuration.
    package enum Role: UInt8, Sendable, CaseIterable {
        case voter = 1
        /// Receives the log but does not count towards a quorum.
        case learner = 2
        /// Votes in the new half of a joint configuration only.
        case incoming = 3
        /// Votes in the old half of a joint configuration only.
        case outgoing = 4
    }

    /// 128 random bits, never used for another member.
    package var id: UInt128
    package var name: String
    /// `HOST:PORT` of the peer port.
    package var peerAddress: String
    package var role: Role
    /// `nil` until the member's self-reported information has been replicated.
    package var info: MemberInfo?

    package init(id: UInt128, name: String, peerAddress: String, role: Role = .voter, info: MemberInfo? = nil) {
        self.id = id
        self.name = name
        self.peerAddress = peerAddress
        self.role = role
        self.info = info
    }
}

/// A member to be added.
package struct MemberAddition: Equatable, Sendable {
    package var id: UInt128
    package var name: String
    /// `HOST:PORT` of the peer port.
    package var peerAddress: String

    package init(id: UInt128, name: String, peerAddress: String) {
        self.id = id
        self.name = name
        self.peerAddress = peerAddress
    }
}

/// A requested membership change. It is applied atomically through a single joint configuration.
package struct ChangeMembersOperation: Equatable, Sendable {
    package var add: [MemberAddition]
    /// The ids of the members to remove.
    package var remove: [UInt128]

    package init(add: [MemberAddition] = [], remove: [UInt128] = []) {
        self.add = add
        self.remove = remove
    }
}

/// The membership change in progress. It is part of the replicated state so that a new leader can resume it.
package struct MemberChange: Equatable, Sendable {
    /// Counts from 1 over the cluster's lifetime. Every configuration entry records the number of its change.
    package var number: UInt64
    package var add: [MemberAddition]
    package var remove: [UInt128]
    /// Whether the change was cancelled, in which case the only remaining step is to remove its learners.
    package var isCancelled: Bool

    package init(number: UInt64, add: [MemberAddition], remove: [UInt128], isCancelled: Bool = false) {
        self.number = number
        self.add = add
        self.remove = remove
        self.isCancelled = isCancelled
    }
}
