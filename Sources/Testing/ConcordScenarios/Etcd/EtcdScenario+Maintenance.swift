import ConcordSimulator
import ConcordAPI
import ConcordBackup
import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

// The Cluster and Maintenance services, and imports.

extension EtcdScenario {
    private static let alarmKinds = ["NONE", "NOSPACE", "CORRUPT"]

    func maintain() throws {
        switch random.below(20) {
        case ..<2: try listMembers()
        case ..<4: try showStatus()
        case ..<10:
            let action =
                facts.alarms.isEmpty ? random.draw(from: [0, 0, 1, 1, 2, 3]) : random.draw(from: [0, 1, 2, 2, 2])
            try alarm(
                action, member: random.draw(from: facts.alarms.sorted() + [7, .max]),
                kind: random.draw(from: [0, 1, 1, 1, 1, 2]))
            if !facts.alarms.isEmpty, chance(60) { try endAlarms() }
        case ..<12: try hash(withRevision: chance(50))
        case ..<14: try takeSnapshot()
        case ..<16: try moveLeader()
        case ..<17:
            try call(.maintenance("Defragment")) { _ in
                try users.requireRoot(caller)
                return header()
            }
        case ..<19: try checkHealth(isServing: true)
        default:
            let routes = ["Add", "Remove", "Update", "Promote"].map(EtcdRoute.member) + [.maintenance("Downgrade")]
            try call(random.draw(from: routes)) { _ in throw EtcdStatus(own: 12) }
        }
    }

    private var memberIDs: [UInt64] {
        EtcdCluster.ids.prefix(cluster.membersCount).map { UInt64(truncatingIfNeeded: $0) }
    }
    private var leaderID: UInt64 { UInt64(truncatingIfNeeded: cluster.status.raftStatus.leader?.rawValue ?? 0) }

    func listMembers(isLinearizable: Bool? = nil) throws {
        try call(.member("List"), WireMessage().with(1, "linearizable", isLinearizable ?? chance(50))) { _ in
            try users.require(caller)
            let members = memberIDs.enumerated().sorted { $0.element < $1.element }.map { number, id in
                WireMessage().with(1, "ID", unsigned: id).with(2, "name", text: "m\(number)")
                    .with(3, "peerURLs[]", text: "http://m\(number):2").with(
                        4, "clientURLs[]", text: "http://m\(number):1")
            }
            return header(at: 0).with(2, "members[]", members)
        }
    }

    func showStatus() throws {
        try call(.maintenance("Status")) { _ in
            try users.require(caller)
            let status = cluster.status
            return header().with(2, "version", text: "3.6.99").with(3, "dbSize", unsigned: max(status.stateBytes, 1))
                .with(4, "leader", unsigned: leaderID).with(5, "raftIndex", unsigned: status.commitIndex.rawValue)
                .with(6, "raftTerm", unsigned: status.raftStatus.term.rawValue)
                .with(7, "raftAppliedIndex", unsigned: status.appliedIndex.rawValue)
                .with(8, "errors[]", text: leaderID == 0 ? EtcdStatus.noLeader.text : "")
                .with(9, "dbSizeInUse", unsigned: max(status.stateBytes, 1))
        }
    }

    private func hash(withRevision: Bool) throws {
        try call(
            .maintenance(withRevision ? "HashKV" : "Hash"), WireMessage().with(1, "revision", withRevision ? 1 : 0)
        ) { _ in
            try users.requireRoot(caller)
            if withRevision, cluster.state.etcdRevision > 1 { throw EtcdStatus(.compacted) }
            let digest = UInt32(truncatingIfNeeded: cluster.state.nodesDigest)
            return header().with(2, "hash", digest, of: []).with(3, "compact_revision", withRevision ? floor : 0)
        }
    }

    /// A new leader starts every lease anew, as far as its logged deadline allows.
    private func moveLeader() throws {
        // The transfer may take a heartbeat, in which no lease must be due.
        func endsSoon(_ lease: (seconds: Int64, since: UInt64)) -> Bool {
            lease.seconds * 1000 < Int64(cluster.replicaTime - lease.since) + 10_000
        }
        while facts.leases.values.contains(where: endsSoon) { try ageLeases(ticksCount: 1) }
        let (target, before) = (random.draw(from: memberIDs + [9]), leaderID)
        try call(.maintenance("MoveLeader"), WireMessage().with(1, "targetID", unsigned: target)) { exchange in
            try users.requireRoot(caller)
            guard target != 9 else { throw EtcdStatus(9, etcd: "bad leader transferee") }
            for _ in 0..<3 where exchange.status == nil { try cluster.tick() }
            try require(leaderID == target, "\(leaderID) leads after a transfer to \(target)")
            audit(exchange, "ok")
            for id in facts.grants where target != before {
                let start = min(cluster.replicaTime, facts.loggedStarts[id] ?? .max)
                facts.leases[id]?.since = start
            }
            // The answer may come before the new leader's first entry.
            let term = exchange.next.messages(1, "header").first?.number(4, "raft_term") ?? 0
            return header(term: term + 1 == cluster.status.epoch.rawValue ? UInt64(term) : nil)
        }
    }

    /// Probes need no token.
    func checkHealth(isServing: Bool) throws {
        try call(.check) { _ in WireMessage().with(1, "status", isServing ? 1 : 2, of: ["", "SERVING", "NOT_SERVING"]) }
        let (healthy, ill) = (#"{"health":"true","reason":""}"#, #"{"health":"false","reason":"RAFT NO LEADER"}"#)
        let full = facts.alarms.isEmpty ? nil : #"{"health":"false","reason":"ALARM NOSPACE"}"#
        let (target, status, body) = random.draw(from: [
            ("/version", 200, #"{"etcdserver":"3.6.99","etcdcluster":"3.6.0"}"#),
            ("/health?exclude=NOSPACE&serializable=true", 200, healthy),
            ("/livez?verbose", 200, "[+]serializable_read ok\nok\n"), ("/livez/linearizable_read", 404, "404 page"),
            ("/readyz?exclude=data_corruption&exclude=linearizable_read", 200, "ok\n"),
            ("/readyz/linearizable_read", isServing ? 200 : 503, isServing ? "ok\n" : "[-]linearizable_read failed"),
            ("/health?serializable=true", full == nil ? 200 : 503, full ?? healthy),
            ("/health", isServing && full == nil ? 200 : 503, full ?? (isServing ? healthy : ill)),
        ])
        let isHead = chance(30)
        let page = try fetch(isHead ? "HEAD" : "GET", target, status: status)
        // The reason of a failed check is prose.
        let shown = status == 200 || body.hasPrefix("{") ? page : Array(page.prefix(body.utf8.count))
        try require(shown == (isHead ? [] : Array(body.utf8)), "\(target) has \(String(decoding: page, as: UTF8.self))")
    }

    // MARK: Alarms

    /// - Parameter action: 0 lists, 1 raises and 2 disarms.
    func alarm(_ action: Int, member: UInt64 = 0, kind: Int = 1, isFull: Bool = false) throws {
        let request = WireMessage().with(1, "action", action, of: ["GET", "ACTIVATE", "DEACTIVATE"])
            .with(2, "memberID", unsigned: member).with(3, "alarm", kind, of: EtcdScenario.alarmKinds)
        try call(.maintenance("Alarm"), request) { exchange in
            guard action < 3, action != 1 || kind != 2 else { throw EtcdStatus(own: 12) }
            if action == 0 { try users.require(caller) } else { try users.requireRoot(caller) }
            var shown: [UInt64] = []
            if action == 0, kind != 2 {
                shown = facts.alarms.sorted() + (isFull && !facts.alarms.contains(memberIDs[0]) ? [memberIDs[0]] : [])
            } else if action != 0, kind == 1, action == 1 || facts.alarms.contains(member) {
                try logged(exchange) {
                    guard action == 2 || facts.alarms.union([member]).count <= 65 else { throw EtcdStatus(own: 8) }
                    if action == 1 { facts.alarms.insert(member) } else { facts.alarms.remove(member) }
                }
                shown = [member]
            }
            let alarms = shown.map {
                WireMessage().with(1, "memberID", unsigned: $0).with(2, "alarm", 1, of: EtcdScenario.alarmKinds)
            }
            return header().with(2, "alarms[]", alarms)
        }
    }

    func endAlarms() throws {
        caller = .local
        for member in facts.alarms.sorted() { try alarm(2, member: member) }
    }

    // MARK: Snapshots

    func takeSnapshot() throws {
        try call(.maintenance("Snapshot")) { exchange in
            try users.requireRoot(caller)
            audit(exchange, "ok")
            try checkSnapshot(of: exchange)
            return nil
        }
    }

    /// A snapshot is a backup of the present state, padded to 512 bytes, and then its SHA-256.
    func checkSnapshot(of exchange: EtcdExchange) throws {
        var (bytes, last) = ([UInt8](), [UInt8]())
        while !exchange.messages.isEmpty {
            bytes += last
            last = exchange.next.bytes(3, "blob")
            try expect(WireMessage().with(3, "blob", last), on: exchange)
        }
        try require(bytes.count % 512 == 0 && SHA256.digest(bytes[...]) == last, "a snapshot has a wrong ending")
        var reader = BackupReader(.state)
        try reader.take(bytes + last)
        let state = try reader.finish().state
        try require(state?.recomputedHash() == cluster.state.withoutHistory.stateHash, "a snapshot has another state")
        records.lines.append("backup ended")
        try expectEnd(.ok, of: exchange)
    }

    // MARK: Imports

    /// Runs an import to its end, if it can begin.
    func importKeys() throws {
        try closeStreams()
        if chance(50) {
            caller = .local
            for id in facts.grants where facts.grants.count < 5 { try revokeLease(id) }
            try run(EtcdTransaction(then: [.delete(EtcdRange([0], end: [0]), returnsPrevious: false)]))
        }
        let last = model.revision + random.below(30)
        var isUnderWay = false
        repeat {
            var step = drawImport(upTo: last)
            step.begins = chance(isUnderWay ? 20 : 90)
            step.finalRevision = chance(30) ? last : 0
            try send(step, isUnderWay: &isUnderWay)
            let all = EtcdTransaction(then: [.read(EtcdRead(EtcdRange([0], end: [0])))])
            try call(.importRange, WireMessage(all.success[0]), subject: [0]) { try answer(all, of: $0, floor: 0) }
            try listLeases()
            guard isUnderWay else { break }
            let refused: [EtcdRoute] = [.keys("Range"), .keys("Put"), .lease("Grant"), .election("Resign"), .watch]
            try call(random.draw(from: refused)) { _ in throw EtcdStatus(own: 14) }
        } while isUnderWay
    }

    /// A step within the limit gets as far as the log, which has no import under way.
    func meetImportedRevisions() throws {
        let (revision, field) = (1 << 48 + random.below(2), random.below(3))
        let entry = EtcdKeyValue(
            key: [1], value: [], created: 1, modified: field == 0 ? revision : 1, version: field == 1 ? revision : 1,
            lease: 0)
        let request = WireMessage().with(3, "kvs[]", [WireMessage(entry)])
        try call(.importStep, request.with(5, "final_revision", unsigned: field == 2 ? revision : 0)) { exchange in
            guard revision == 1 << 48 else { throw EtcdStatus(own: 3) }
            return try logged(exchange) { throw EtcdStatus(own: 9) }
        }
    }

    private func drawImport(upTo last: UInt64) -> EtcdImport {
        var step = EtcdImport()
        for _ in 0..<random.below(3) {
            step.leases.append(
                EtcdImport.Lease(
                    id: chance(97) ? requests.leaseID() : 0, seconds: random.draw(from: [1, 60, 9_000_000_000])))
        }
        for _ in 0..<random.below(4) {
            let modified = 1 + random.below(last)
            step.keys.append(
                EtcdKeyValue(
                    key: requests.range().key, value: value(bytes: Int(random.below(3))),
                    created: chance(97) ? 1 + random.below(modified) : modified + 1, modified: modified,
                    version: 1 + random.below(3),
                    lease: chance(30) ? step.leases.first?.id ?? drawLease() : 0))
        }
        step.deletedKeys = (0..<random.below(2)).map { _ in requests.range().key }
        return step
    }

    private func send(_ step: EtcdImport, isUnderWay: inout Bool) throws {
        var request = WireMessage().with(1, "begin", step.begins)
            .with(2, "leases[]", step.leases.map { WireMessage().with(1, "TTL", $0.seconds).with(2, "ID", $0.id) })
            .with(3, "kvs[]", step.keys.map { WireMessage($0) })
        for key in step.deletedKeys { request = request.with(4, "deleted[]", key) }
        try call(.importStep, request.with(5, "final_revision", unsigned: step.finalRevision)) { exchange in
            guard step.leases.allSatisfy({ $0.id != 0 }), step.keys.allSatisfy({ $0.created <= $0.modified }) else {
                throw EtcdStatus(own: 3)
            }
            try logged(exchange) {
                try users.requireRoot(caller)
                let isEmpty = model.leases.isEmpty && model.keys(at: .max).isEmpty
                guard isUnderWay || step.begins && isEmpty else { throw EtcdStatus(own: 9) }
                let known = model.leases.union(step.leases.map(\.id) + [0])
                guard step.keys.allSatisfy({ known.contains($0.lease) }) else { throw EtcdStatus(.leaseNotFound) }
                try apply(.importing(step))
            }
            for lease in step.leases where facts.leases[lease.id] == nil {
                facts.leases[lease.id] = (max(lease.seconds, 2), cluster.replicaTime)
                facts.grants.append(lease.id)
            }
            isUnderWay = step.finalRevision == 0
            return header()
        }
    }
}
