import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordState

extension LeaseHarness {
    /// A cluster whose `/big` has so many children that listing or deleting them takes a job.
    static func withJobs(members: Int = 3, snapshots: SnapshotSettings = SnapshotSettings()) -> LeaseHarness {
        let cluster = LeaseHarness(members: members, snapshots: snapshots, jobThreshold: 20)
        for number in 0..<30 { cluster.write(.putting("/big/\(number)")) }
        return cluster
    }

    /// Sends a write, to the leader by default, and lets the cluster work on it.
    @discardableResult
    func write(_ operation: Operation, at member: Int? = nil) -> UInt64 {
        let request = request(.write(operation, .none), at: member ?? leader)
        pass(1)
        return request
    }

    func read(_ query: Query, at member: Int? = nil) -> UInt64 {
        let request = request(.read(query, .linearizable, minimum: .zero), at: member ?? leader)
        pass(1)
        return request
    }

    /// Commits the deletion of `/big`, whose job does not finish on the leader until `finishJobs`.
    @discardableResult
    func beginLongDelete() -> UInt64 {
        members[leader].held = [.jobs]
        return write(.deleting("/big"))
    }

    func finishJobs() {
        for member in members { member.held = [] }
        pass(3)
    }

    /// Sends a keep-alive through a follower, and returns whether the leader answers it promptly.
    func isAnsweredAtOnce(_ lease: LeaseID) -> Bool {
        let request = keepAlive(lease, at: (leader + 1) % replicas.count)
        pass(3)
        return reply(to: request) != nil
    }

    func page(_ request: UInt64) -> ListPage? {
        guard case .answer(.page(let page))? = reply(to: request)?.result else { return nil }
        return page
    }
}

extension Operation {
    static func putting(_ path: String, bytes: Int = 1, lease: LeaseID? = nil) -> Operation {
        let value = [UInt8](repeating: 1, count: bytes)
        let owner = lease.map(NodeOwner.lease) ?? .unspecified
        return .put(PutOperation(key: Key(text: path), value: value, createsParents: true, owner: owner))
    }

    static func deleting(_ path: String) -> Operation {
        .delete(DeleteOperation(key: Key(text: path), recursive: true))
    }
}

extension Query {
    static func listing(_ path: String, limit: Int = 1000) -> Query {
        .list(ListQuery(key: Key(text: path), scope: .children, detail: .names, nodesMax: limit, bytesMax: 1 << 20))
    }
}
