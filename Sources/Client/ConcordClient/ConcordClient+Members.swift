import ConcordAPI

/// A member to be added to the cluster.
public struct NewMember: Hashable, Sendable {
    /// The member's id, 32 hex digits, as shown in its log output and stored in its data directory.
    public var id: String
    /// The member's name.
    public var name: String
    /// The `HOST:PORT` that other members connect to.
    public var peerAddress: String

    /// Creates a description of a member to add.
    public init(id: String, name: String, peerAddress: String) {
        self.id = id
        self.name = name
        self.peerAddress = peerAddress
    }
}

extension ClusterStatus {
    /// A membership change in progress.
    public struct Change: Hashable, Sendable {
        /// The change's sequence number, counted from 1 over the cluster's lifetime.
        public let number: UInt64
        /// The members being added.
        public let adding: [NewMember]
        /// The ids of the members being removed.
        public let removing: [String]
        /// Whether the change is being rolled back.
        public let isCancelled: Bool
        /// A human-readable description of what the change is waiting for.
        public let waitsFor: String

        init(_ document: ClusterDocument.Change) {
            number = document.number
            adding = document.add.map { NewMember(id: $0.id, name: $0.name, peerAddress: $0.peer) }
            removing = document.remove
            isCancelled = document.isCancelled
            waitsFor = document.waitsFor
        }
    }
}

extension ConcordClient {
    /// Starts an atomic membership change. The change has finished when `cluster()` no longer reports its number.
    /// - Parameters:
    ///   - adding: members that are already running and waiting to join.
    ///   - removing: the ids of the members to remove.
    /// - Returns: the number of the change.
    /// - Throws: `conflict` if another change is in progress, an id or address is already in use, or no voter would
    ///   remain; `notFound` for an unknown id; or a common error.
    @discardableResult
    public func changeMembers(
        adding: [NewMember] = [], removing: [String] = []
    ) async throws(ConcordError) -> UInt64 {
        let document = MemberChangeRequest(
            add: adding.map { NewMemberDocument(id: $0.id, name: $0.name, peer: $0.peerAddress) }, remove: removing)
        return try await memberChange("POST", body: JSONDocument.encode(document))
    }

    /// Starts an atomic change of the members' roles and priorities. It has finished when `cluster()` no longer reports
    /// its number.
    /// - Parameters:
    ///   - voters: the ids of the observers that get a vote, once they have caught up.
    ///   - observers: the ids of the voters that become observers.
    ///   - priorities: by id, from 0 to 100. A leader hands over to a voter with a higher one.
    /// - Returns: the number of the change.
    /// - Throws: `conflict` if another change is in progress or no voter would remain; `notFound` for an unknown id; or a
    ///   common error.
    @discardableResult
    public func assignMembers(
        voters: [String] = [], observers: [String] = [], priorities: [String: Int] = [:]
    ) async throws(ConcordError) -> UInt64 {
        var document = MemberChangeRequest()
        document.voters = voters
        document.observers = observers
        document.priorities = priorities
        return try await memberChange("POST", body: JSONDocument.encode(document))
    }

    /// Cancels the membership change in progress, if that is still possible.
    /// - Returns: the number of the change.
    /// - Throws: `conflict` if no change is in progress or it is too late to cancel; or a common error.
    @discardableResult
    public func cancelMemberChange() async throws(ConcordError) -> UInt64 {
        try await memberChange("DELETE", body: nil)
    }

    private func memberChange(_ method: String, body: [UInt8]?) async throws(ConcordError) -> UInt64 {
        var request = TransportRequest(method: method, target: "/v1/cluster/change", body: body)
        if body != nil { request.headers.append((name: "Content-Type", value: "application/json")) }
        let reply = try await executor.run(RequestExecutor.Call(request: request, isWrite: true))
        do throws(ConcordError) {
            return try reply.decode(MemberChangeReply.self).change
        } catch {
            // The status indicates success but the body cannot be decoded, so the request may have taken effect.
            throw error.withUnknownOutcome(true)
        }
    }
}
