/// A member to be added, as it appears in `POST /v1/cluster/change` and in the status of a change.
package struct NewMemberDocument: Codable, Equatable, Sendable {
    /// 32 hexadecimal digits.
    package var id: String
    package var name: String
    /// `HOST:PORT` of the peer port.
    package var peer: String

    package init(id: String, name: String, peer: String) {
        self.id = id
        self.name = name
        self.peer = peer
    }

    private enum CodingKeys: String, CodingKey, CaseIterable {
        case id, name, peer
    }

    /// Rejects unknown fields, as `decodeRequest` does at the top level.
    package init(from decoder: any Decoder) throws {
        let all = try decoder.container(keyedBy: AnyName.self).allKeys
        for key in all where CodingKeys(rawValue: key.stringValue) == nil {
            throw DecodingError.dataCorrupted(
                .init(codingPath: decoder.codingPath + [key], debugDescription: "an unknown member"))
        }
        let container = try decoder.container(keyedBy: CodingKeys.self)
        id = try container.decode(String.self, forKey: .id)
        name = try container.decode(String.self, forKey: .name)
        peer = try container.decode(String.self, forKey: .peer)
    }
}

private struct AnyName: CodingKey {
    var stringValue: String
    var intValue: Int? { nil }

    init?(stringValue: String) { self.stringValue = stringValue }
    init?(intValue: Int) { nil }
}

/// The body of `POST /v1/cluster/change`.
package struct MemberChangeRequest: RequestDocument, Equatable, Sendable {
    package var add: [NewMemberDocument]?
    /// The ids of the members to remove, 32 hexadecimal digits each.
    package var remove: [String]?
    /// The ids of the members, present or added, that get these roles.
    package var voters: [String]?
    package var observers: [String]?
    /// By id.
    package var priorities: [String: Int]?

    package static var members: [String] { ["add", "remove", "voters", "observers", "priorities"] }

    package init(add: [NewMemberDocument]? = nil, remove: [String]? = nil) {
        self.add = add
        self.remove = remove
    }
}

extension MemberChangeRequest {
    /// The error detail for adding a current or former member. A joining member matches on this text to learn why it
    /// was rejected.
    package static let memberExistsDetail =
        "an id or a peer address to add belongs to a member, or the id to a former one; an id is never used again: start "
        + "the new member with an empty data directory"
}

/// The response to `POST` and `DELETE /v1/cluster/change`: the number of the change that was started or cancelled.
package struct MemberChangeReply: Codable, Equatable, Sendable {
    package var change: UInt64

    package init(change: UInt64) {
        self.change = change
    }
}

extension ClusterDocument {
    /// The membership change in progress.
    package struct Change: Codable, Equatable, Sendable {
        package var number: UInt64
        package var add: [NewMemberDocument]
        package var remove: [String]
        /// Absent if empty.
        package var voters: [String]?
        package var observers: [String]?
        package var isCancelled: Bool
        /// A human-readable description of what the change is waiting for.
        package var waitsFor: String

        package init(
            number: UInt64, add: [NewMemberDocument], remove: [String], isCancelled: Bool, waitsFor: String
        ) {
            self.number = number
            self.add = add
            self.remove = remove
            self.isCancelled = isCancelled
            self.waitsFor = waitsFor
        }

        private enum CodingKeys: String, CodingKey {
            case number, add, remove, voters, observers
            case isCancelled = "cancelled"
            case waitsFor = "waits_for"
        }
    }
}
