import ConcordBytes
import ConcordReference

/// A modest program with a token of its own. Each of its requests must succeed in the promised time.
struct Bystander {
    private let neighbourhood: Neighbourhood

    init(in neighbourhood: Neighbourhood) { self.neighbourhood = neighbourhood }

    func start() {
        holdLock()
        holdSessions()
        doChores()
        let (writer, locker) = (neighbourhood.client("calm"), neighbourhood.client("calm"))
        keep { again in
            let header = neighbourhood.retryHeader(ofClient: neighbourhood.random.chance(percent: 10))
            let put = NeighbourRequest("PUT /v1/kv/calm/key?timeout=60s", value: [49], header: header)
            neighbourhood.demand("a small write", [put], of: writer, then: again)
        }
        keep { again in
            lock("brief", ttlSeconds: 60, with: locker) { lease in
                let revocation = NeighbourRequest("DELETE /v1/leases/\(lease)?timeout=60s")
                neighbourhood.demand("the end of a lease", [revocation], of: locker, then: again)
            }
        }
    }

    /// Repeats a routine, with pauses, until the greedy token is gone.
    private func keep(_ routine: @escaping (_ again: @escaping () -> Void) -> Void) {
        guard !neighbourhood.isRevoked else { return }
        routine { neighbourhood.after(300_000 + neighbourhood.random.below(400_000)) { keep(routine) } }
    }

    private func renewal(of lease: String) -> NeighbourRequest {
        NeighbourRequest("POST /v1/leases/\(lease)/keepalive?timeout=60s")
    }

    private func lock(
        _ name: String, ttlSeconds: Int, with client: NeighbourClient, then next: @escaping (String) -> Void
    ) {
        let grant = NeighbourRequest("POST /v1/leases?timeout=60s", ["ttl": "\(ttlSeconds)s"])
        neighbourhood.demand("a new lease", grant, of: client) { answer in
            let lease = answer.document?["lease"]?.string ?? ""
            let wait = neighbourhood.random.draw(from: ["0s", "1s"])
            let claim = NeighbourRequest("POST /v1/locks/calm/\(name)?timeout=60s", ["lease": lease, "wait": wait])
            neighbourhood.demand("a first renewal", [renewal(of: lease)], of: client) {
                neighbourhood.demand("a new lock", [claim], of: client) { next(lease) }
            }
        }
    }

    private func holdLock() {
        let (holder, reader) = (neighbourhood.client("calm"), neighbourhood.client("calm"))
        lock("held", ttlSeconds: neighbourhood.ttlSeconds, with: holder) { lease in
            keepRenewing("a lease", renewal(of: lease), with: holder)
            let instance = NeighbourRequest(
                "PUT /v1/services/calm/one", ["lease": lease, "address": "10.1.0.1", "port": 80])
            neighbourhood.demand("a registration", [instance], of: reader) {
                keep { again in
                    let path = neighbourhood.random.draw(from: ["services/calm", "locks/calm/held"])
                    neighbourhood.demand("a lookup", NeighbourRequest("GET /v1/\(path)?timeout=60s"), of: reader) {
                        let isHeld = neighbourhood.isRevoked || $0.body.contains(Array(lease.utf8))
                        if isHeld {
                            again()
                        } else {
                            neighbourhood.simulation.problem("the bystander has lost \(path)")
                        }
                    }
                }
            }
        }
    }

    /// The lock of each other protocol is a key that goes with its lease or session.
    private func holdSessions() {
        let (ttl, ping) = (neighbourhood.ttlSeconds, NeighbourRequest.zooKeeper(type: 11, []))
        let acl = JuteCoding.int(1) + JuteCoding.int(31) + JuteCoding.text("world") + JuteCoding.text("anyone")
        let node = JuteCoding.text("/calm/znode") + JuteCoding.buffer([]) + acl + JuteCoding.int(1)
        hold("a session of ZooKeeper", ping, lookUp: NeighbourRequest("GET /v1/kv/calm/znode?timeout=60s")) { _ in
            (ping, .zooKeeper(type: 1, node), { _ in true })
        }
        let key = WireMessage().with(1, "key", Array("held".utf8))
        let grant = WireMessage().with(1, "TTL", Int64(ttl)).with(2, "ID", 7)
        hold("a lease of etcd", .etcd("Lease/LeaseGrant", grant), lookUp: .etcd("KV/Range", key)) { _ in
            let renewal = NeighbourRequest.etcd("Lease/LeaseKeepAlive", WireMessage().with(1, "ID", 7))
            return (renewal, .etcd("KV/Put", key.with(3, "lease", 7)), { $0.message?.number(4, "count") == 1 })
        }
        let session = NeighbourRequest("PUT /v1/session/create", ["TTL": "\(max(ttl, 10))s"], isConsul: true)
        hold("a session of Consul", session, lookUp: NeighbourRequest("GET /v1/kv/held", isConsul: true)) {
            let id = $0.document?["ID"]?.string ?? ""
            return (
                NeighbourRequest("PUT /v1/session/renew/\(id)", isConsul: true),
                NeighbourRequest("PUT /v1/kv/held?acquire=\(id)", isConsul: true), { $0.body.contains(Array(id.utf8)) }
            )
        }
    }

    private typealias Answer = NeighbourClient.Answer

    private func hold(
        _ what: String, _ grant: NeighbourRequest, lookUp: NeighbourRequest,
        _ steps: @escaping (Answer) -> (renewal: NeighbourRequest, lock: NeighbourRequest, isHeld: (Answer) -> Bool)
    ) {
        let (client, reader) = (neighbourhood.client("calm"), neighbourhood.client("calm"))
        neighbourhood.demand(what, grant, of: client) { answer in
            let (renewal, lock, isHeld) = steps(answer)
            neighbourhood.demand("a first renewal and a lock of \(what)", [renewal, lock], of: client) {
                keepRenewing(what, renewal, with: client)
                keep { again in
                    neighbourhood.demand("a look at the lock of \(what)", lookUp, of: reader) {
                        guard !neighbourhood.isRevoked, !isHeld($0) else { return again() }
                        neighbourhood.simulation.problem("the bystander has lost the lock of \(what)")
                    }
                }
            }
        }
    }

    /// Its own quotas are full too, and the greedy token has had time to fill the state. It then runs a scheduled job,
    /// replaces a key by another, and gives up a lock of Consul.
    private func doChores() {
        let client = neighbourhood.client("calm")
        let session = NeighbourRequest("PUT /v1/session/create", ["TTL": "1h"], isConsul: true)
        neighbourhood.demand("a session", session, of: client) { answer in
            let id = answer.document?["ID"]?.string ?? ""
            let acquisition = NeighbourRequest("PUT /v1/kv/calm?acquire=\(id)", value: [49], isConsul: true)
            let steps: [JSON] = [
                ["op": "put", "path": "/calm/pair/b", "value": "1"], ["op": "delete", "path": "/calm/pair/a"],
            ]
            let chores = [
                NeighbourRequest("POST /v1/txn?timeout=60s", ["then": steps]),
                NeighbourRequest("PUT /v1/kv/calm?release=\(id)", isConsul: true),
            ]
            runJob(with: client, and: [acquisition]) {
                neighbourhood.after(5_500_000) { runJob(with: client, and: chores) {} }
            }
        }
    }

    private func runJob(with client: NeighbourClient, and others: [NeighbourRequest], then next: @escaping () -> Void) {
        neighbourhood.demand("a new lease", NeighbourRequest("POST /v1/leases?timeout=60s", ["ttl": "1h"]), of: client)
        {
            let lease = $0.document?["lease"]?.string ?? ""
            let start = NeighbourRequest("POST /v1/schedules/calm/job?timeout=60s", ["lease": lease, "period": "1s"])
            let end = NeighbourRequest("DELETE /v1/leases/\(lease)?timeout=60s")
            neighbourhood.demand("a chore", [start] + others + [end], of: client, then: next)
        }
    }

    private func keepRenewing(_ what: String, _ renewal: NeighbourRequest, with client: NeighbourClient) {
        keep { again in
            neighbourhood.demand("a renewal of \(what)", renewal, of: client, isRenewal: true) { answer in
                // To etcd, the renewal of a lease that has ended is a success.
                guard answer.message?.number(3, "TTL") == 0 else { return again() }
                neighbourhood.simulation.problem("the bystander has lost \(what)")
            }
        }
    }
}
