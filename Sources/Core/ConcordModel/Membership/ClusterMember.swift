/// A member as recorded in the replicated state, according to the last applied configuration.
package struct ClusterMember: Equatable, Sendable {
    /// Raw values are stored on disk and match those of `Configuration.Role`.
    package enum Role: UInt8, Sendable, CaseIterable {
        case voter = 1
        /// Receives the log but does not count towards a quorum.
        case learner = 2
        /// Votes in the new half of a joint configuration only.
        case incoming = 3
        /// Votes in the old half of a joint configuration only.
        case outgoing = 4
        /// Like a learner, but for good, and nothing waits for it. Requires feature level 6.
        case observer = 5

        package var votes: Bool { self != .learner && self != .observer }
    }

    /// 128 random bits, never used for another member.
    package var id: UInt128
    package var name: String
    /// `HOST:PORT` of the peer port.
    package var peerAddress: String
    package var role: Role
    /// `nil` until the member's self-reported information has been replicated.
    package var info: MemberInfo?
    /// A leader hands over to a voter with a higher one.
    package var priority = MemberAssignments.defaultPriority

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
    package var assignments: MemberAssignments

    package init(add: [MemberAddition] = [], remove: [UInt128] = [], assignments: MemberAssignments = .init()) {
        self.add = add
        self.remove = remove
        self.assignments = assignments
    }

    package var isEmpty: Bool { add.isEmpty && remove.isEmpty && assignments.isEmpty }

    /// Whether an address appears twice, or an id is given two fates.
    package var hasDuplicates: Bool {
        let lists = [add.map(\.id), assignments.voters + assignments.observers, assignments.priorities.map(\.member)]
        return lists.contains { Set($0 + remove).count < $0.count + remove.count }
            || Set(add.map(\.peerAddress)).count < add.count
    }
}

/// The membership change in progress. It is part of the replicated state so that a new leader can resume it.
package struct MemberChange: Equatable, Sendable {
    /// Counts from 1 over the cluster's lifetime. Every configuration entry records the number of its change.
    package var number: UInt64
    package var add: [MemberAddition]
    package var remove: [UInt128]
    package var assignments: MemberAssignments
    /// Whether the change was cancelled, in which case the only remaining step is to remove its learners.
    package var isCancelled: Bool

    package init(
        number: UInt64, add: [MemberAddition], remove: [UInt128], assignments: MemberAssignments = .init(),
        isCancelled: Bool = false
    ) {
        self.number = number
        self.add = add
        self.remove = remove
        self.assignments = assignments
        self.isCancelled = isCancelled
    }

    package var operation: ChangeMembersOperation { .init(add: add, remove: remove, assignments: assignments) }

    /// The members that the change gives a vote, once they have caught up.
    package var newVoters: [UInt128] {
        add.map(\.id).filter { !assignments.observers.contains($0) } + assignments.voters
    }
}
