import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordText

// Handlers for membership changes, and the document that describes a pending change.

extension Endpoints {
    func changeMembers(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        try EndpointLimits.check(documentOf: request)
        let document = try JSONDocument.decodeRequest(MemberChangeRequest.self, from: request.body)
        let (add, remove) = (document.add ?? [], document.remove ?? [])
        let assignments = try assignments(in: document)
        guard !add.isEmpty || !remove.isEmpty || !assignments.isEmpty else {
            throw Problem(
                .invalidRequest,
                "the change is empty; send {\"add\":[{\"id\",\"name\",\"peer\"}],\"remove\":[\"id\"]}, or one list")
        }
        guard max(add.count, remove.count, Set(assignments.members).count) <= ModelLimits.membersMax else {
            throw Problem(.invalidRequest, "a cluster has at most \(ModelLimits.membersMax) members")
        }
        var operation = ChangeMembersOperation(assignments: assignments)
        for addition in add { operation.add.append(try member(addition)) }
        for id in remove { operation.remove.append(try memberID(id, "remove")) }
        guard !operation.hasDuplicates else {
            throw Problem(.invalidRequest, "the change names an id or a peer address twice")
        }
        return try write(.changeMembers(operation), .memberChange, .root, request, parameters)
    }

    func cancelMemberChange(
        _ request: HTTPRequest, _ parameters: QueryParameters
    ) throws(Problem) -> EndpointDecision {
        return try write(.cancelMemberChange, .memberChange, .root, request, parameters)
    }

    private func assignments(in document: MemberChangeRequest) throws(Problem) -> MemberAssignments {
        var assignments = MemberAssignments()
        for id in document.voters ?? [] { assignments.voters.append(try memberID(id, "voters")) }
        for id in document.observers ?? [] { assignments.observers.append(try memberID(id, "observers")) }
        // A retry must be the same operation, so the order cannot be a dictionary's.
        for (id, number) in (document.priorities ?? [:]).sorted(by: <) {
            guard let priority = UInt8(exactly: number), priority <= MemberAssignments.priorityMax else {
                throw Problem(
                    .invalidRequest, "a priority is from 0 to \(MemberAssignments.priorityMax), and not \(number)")
            }
            assignments.priorities.append(.init(of: try memberID(id, "priorities"), priority))
        }
        return assignments
    }

    private func member(_ document: NewMemberDocument) throws(Problem) -> MemberAddition {
        guard MemberText.isName(document.name) else {
            throw Problem(
                .invalidRequest,
                "the name of a member has 1 to 64 letters, digits, '-', '_' and '.', and not "
                    + UTF8Text.quoted([UInt8](document.name.utf8).prefix(100)))
        }
        guard MemberText.isAddress(document.peer) else {
            throw Problem(
                .invalidRequest,
                "peer is HOST:PORT of the peer port, such as 10.0.0.4:7401, and not "
                    + UTF8Text.quoted([UInt8](document.peer.utf8).prefix(100)))
        }
        return MemberAddition(
            id: try memberID(document.id, "add"), name: document.name, peerAddress: document.peer)
    }

    private func memberID(_ text: String, _ list: String) throws(Problem) -> UInt128 {
        guard let id = HexadecimalText.number128([UInt8](text.utf8)[...]), id != 0 else {
            throw Problem(
                .invalidRequest,
                "\(list) names members by their ids of 32 hexadecimal digits, as GET /v1/cluster shows them, and not "
                    + UTF8Text.quoted([UInt8](text.utf8).prefix(100)))
        }
        return id
    }
}

/// Validates member names and addresses by the same rules as the server's command line.
private enum MemberText {
    static func isName(_ text: String) -> Bool {
        (1...64).contains(text.utf8.count) && text.utf8.allSatisfy(HostAndPort.isNameByte)
    }

    /// Addresses are compared as text, so a port has no leading zero.
    static func isAddress(_ text: String) -> Bool {
        HostAndPort(text).map { $0.port > 0 && $0.description == text } ?? false
    }
}

extension ClusterDocument.Change {
    init?(_ view: ClusterView) {
        guard let change = view.change else { return nil }
        self.init(
            number: change.number,
            add: change.add.map {
                NewMemberDocument(id: HexadecimalText.text($0.id), name: $0.name, peer: $0.peerAddress)
            },
            remove: change.remove.map { HexadecimalText.text($0) }, isCancelled: change.isCancelled,
            waitsFor: view.changeWaitsFor)
        func texts(_ ids: [UInt128]) -> [String]? { ids.isEmpty ? nil : ids.map { HexadecimalText.text($0) } }
        voters = texts(change.assignments.voters)
        observers = texts(change.assignments.observers)
    }
}
