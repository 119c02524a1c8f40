internal import ConcordAPI
internal import ConcordModel
package import ConcordRaft

/// The place that a joining member asks for.
package struct JoinPlace: Equatable, Sendable {
    package var isObserver: Bool
    /// The member whose role and priority it takes, and which the same change removes. An id is never used again, so a
    /// flag that stays in a configuration removes no other member later.
    package var predecessor: MemberID?

    package init(isObserver: Bool = false, predecessor: MemberID? = nil) {
        self.isObserver = isObserver
        self.predecessor = predecessor
    }

    func replaced(in cluster: ClusterDocument) -> ClusterDocument.Member? {
        cluster.members.first { $0.id == predecessor?.description }
    }

    /// Says why the place cannot be had now.
    func obstacle(in cluster: ClusterDocument) -> (reason: String, advice: String)? {
        guard let predecessor else { return nil }
        guard let replaced = replaced(in: cluster) else {
            return (
                "the member \(predecessor) of --replace is not in the cluster",
                "'concord member list' shows the ids; if that member was removed, start this one without --replace"
            )
        }
        guard isObserver, replaced.observer != true else { return nil }
        return (
            "\(replaced.name) is a voter, and --observer would cost the cluster that vote",
            "start this member without --observer, or run 'concord member demote \(predecessor)'"
        )
    }

    func request(adding addition: NewMemberDocument, to cluster: ClusterDocument) -> MemberChangeRequest {
        let replaced = replaced(in: cluster)
        var request = MemberChangeRequest(add: [addition], remove: replaced.map { [$0.id] })
        if isObserver || replaced?.observer == true { request.observers = [addition.id] }
        request.priorities = replaced?.priority.map { [addition.id: $0] }
        return request
    }

    /// Says what to do about a member that has the joiner's name or address.
    func advice(toReplace member: ClusterDocument.Member) -> String {
        guard predecessor == nil else {
            return "run 'concord member remove \(member.id)', and start this one without --replace"
        }
        return "start this one with --replace \(member.id), or run 'concord member remove \(member.id)', and this one "
            + "then joins by itself"
    }
}
