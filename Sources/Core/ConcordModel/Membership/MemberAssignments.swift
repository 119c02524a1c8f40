package import ConcordBytes

/// The roles and priorities that a membership change gives to members, present or added. See docs/formats.md for the byte
/// layout.
package struct MemberAssignments: Equatable, Sendable {
    package static let featureLevel: UInt16 = 6
    package static let defaultPriority: UInt8 = 50
    package static let priorityMax: UInt8 = 100

    package struct Priority: Equatable, Sendable {
        package var member: UInt128
        package var value: UInt8

        package init(of member: UInt128, _ value: UInt8) {
            self.member = member
            self.value = value
        }
    }

    package var voters: [UInt128]
    package var observers: [UInt128]
    /// They take effect when the change is done.
    package var priorities: [Priority]

    package init(voters: [UInt128] = [], observers: [UInt128] = [], priorities: [Priority] = []) {
        self.voters = voters
        self.observers = observers
        self.priorities = priorities
    }

    package var members: [UInt128] { voters + observers + priorities.map(\.member) }
    package var isEmpty: Bool { voters.isEmpty && observers.isEmpty && priorities.isEmpty }

    package func encode(into writer: inout ByteWriter) {
        precondition(
            max(voters.count, observers.count, priorities.count) <= ModelLimits.membersMax
                && priorities.allSatisfy { $0.value <= MemberAssignments.priorityMax },
            "the assignments of a membership change could not be decoded")
        for ids in [voters, observers, priorities.map(\.member)] {
            writer.write(UInt32(ids.count))
            for id in ids { writer.write(id) }
        }
        for priority in priorities { writer.write(priority.value) }
    }

    /// Empty assignments are never encoded.
    package init(decoding reader: inout ByteReader) throws(ByteError) {
        func ids() throws(ByteError) -> [UInt128] {
            var ids: [UInt128] = []
            for _ in 0..<(try reader.readCount(limit: ModelLimits.membersMax, bytesEach: 16)) {
                ids.append(try reader.readUInt128())
            }
            return ids
        }
        self.init(voters: try ids(), observers: try ids())
        for member in try ids() { priorities.append(Priority(of: member, try reader.readUInt8())) }
        guard !isEmpty, priorities.allSatisfy({ $0.value <= MemberAssignments.priorityMax }) else { throw .invalid }
    }
}
