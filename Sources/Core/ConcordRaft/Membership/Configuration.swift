package import ConcordBytes

/// The members of a cluster and their voting roles (dissertation §4.3).
package struct Configuration: Equatable, Sendable {
    package enum Role: UInt8, Sendable {
        /// Votes, in both halves of a joint configuration.
        case voter = 1
        /// Receives the log but does not count toward a quorum.
        case learner = 2
        /// Votes in the new half of a joint configuration only.
        case incoming = 3
        /// Votes in the old half of a joint configuration only.
        case outgoing = 4
        /// Like a learner, but for good, and nothing waits for it. Requires feature level 6.
        case observer = 5

        package var votes: Bool { self != .learner && self != .observer }
    }

    package struct Member: Equatable, Sendable {
        package var id: MemberID
        package var name: String
        /// `HOST:PORT` of the peer port.
        package var peerAddress: String
        package var role: Role

        package init(id: MemberID, name: String, peerAddress: String, role: Role = .voter) {
            self.id = id
            self.name = name
            self.peerAddress = peerAddress
            self.role = role
        }
    }

    struct Seat: Equatable, Sendable {
        let id: MemberID
        let role: Role
    }

    /// The members, sorted by id, without duplicates.
    package let members: [Member]
    /// The number of the membership change that produced this configuration, or 0 for the initial one.
    package let changeNumber: UInt64
    package let isJoint: Bool
    /// The ids and roles of `members`, for counting quorums without touching their names.
    let seats: [Seat]

    package init(members: [Member], changeNumber: UInt64 = 0) {
        let sorted = members.sorted { $0.id < $1.id }
        for index in sorted.indices.dropFirst() {
            precondition(sorted[index - 1].id != sorted[index].id, "a configuration names a member twice")
        }
        self.members = sorted
        seats = sorted.map { Seat(id: $0.id, role: $0.role) }
        isJoint = sorted.contains { $0.role == .incoming || $0.role == .outgoing }
        self.changeNumber = changeNumber
    }

    package func member(_ id: MemberID) -> Member? {
        members.first { $0.id == id }
    }

    /// Whether `id` is a voter. In a joint configuration, either half counts.
    package func isVoter(_ id: MemberID) -> Bool {
        seats.contains { $0.id == id && $0.role.votes }
    }

    /// Whether the members that satisfy `agrees` are a majority of both the old and the new voters (dissertation §4.3).
    /// An empty voter set has no majority.
    package func hasQuorum(where agrees: (MemberID) -> Bool) -> Bool {
        var (old, oldAgreeing, new, newAgreeing) = (0, 0, 0, 0)
        for member in seats {
            let agreed = member.role.votes && agrees(member.id) ? 1 : 0
            switch member.role {
            case .voter:
                (old, oldAgreeing, new, newAgreeing) = (old + 1, oldAgreeing + agreed, new + 1, newAgreeing + agreed)
            case .incoming: (new, newAgreeing) = (new + 1, newAgreeing + agreed)
            case .outgoing: (old, oldAgreeing) = (old + 1, oldAgreeing + agreed)
            case .learner, .observer: break
            }
        }
        return oldAgreeing > old / 2 && newAgreeing > new / 2
    }

    /// Whether the members that satisfy `agrees` are a majority of either the old or the new voters. Such a majority
    /// could have committed entries before or after the joint configuration.
    package func hasQuorumOfEither(where agrees: (MemberID) -> Bool) -> Bool {
        [Role.outgoing, Role.incoming].contains { half in
            let voters = members.filter { $0.role == .voter || $0.role == half }
            return 2 * voters.count { agrees($0.id) } > voters.count
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(Configuration.version)
        writer.write(changeNumber)
        writer.write(UInt32(members.count))
        for member in members {
            writer.write(member.id.rawValue)
            writer.write((member.role == .observer ? .learner : member.role).rawValue)
            writer.writeString(member.role == .observer ? "\(Configuration.observerMark)\(member.name)" : member.name)
            writer.writeString(member.peerAddress)
        }
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        guard try reader.readUInt8() == Configuration.version else { throw .invalid }
        let changeNumber = try reader.readUInt64()
        let count = try reader.readCount(limit: RaftLimits.membersMax, bytesEach: 25)
        var members: [Member] = []
        for _ in 0..<count {
            let id = MemberID(try reader.readUInt128())
            guard var role = Role(rawValue: try reader.readUInt8()), role != .observer else { throw .invalid }
            var name = try reader.readString(limit: RaftLimits.memberTextBytesMax)
            if role == .learner, name.first == Configuration.observerMark {
                role = .observer
                name.removeFirst()
            }
            let address = try reader.readString(limit: RaftLimits.memberTextBytesMax)
            if let last = members.last, last.id >= id { throw .invalid }
            members.append(Member(id: id, name: name, peerAddress: address, role: role))
        }
        self.init(members: members, changeNumber: changeNumber)
    }

    private static let version: UInt8 = 1
    /// An observer is encoded as a learner with this before its name, in which it cannot occur. An older build reads the
    /// configurations in its log before it finds out that it is too old, and would crash on a new role.
    private static let observerMark: Character = "~"
}
