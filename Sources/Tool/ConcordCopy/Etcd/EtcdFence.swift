internal import ConcordEtcd
internal import ConcordHTTP2
internal import ConcordModel

/// Names the programs that renew leases at an etcd, closes it, and ends those leases. See docs/internals/decisions/0080.
package final class EtcdFence: SourceFence {
    /// The member in whose name the alarms are raised. Its bytes spell "concord".
    static let alarmMember: UInt64 = 0x63_6F6E_636F_7264

    private let source: EtcdSource
    private let target: any RemoteEtcd
    private let closer: (any SourceFence)?
    private let endsLeases: Bool
    private var sightings: LeaseSightings
    private var hasRaisedAlarm = false
    private var now: UInt64 = 0
    private var revoked: [Int64] = []

    /// - Parameter closer: closes the source in place of its alarms.
    /// - Parameter endsLeases: false if the source is to stay in use.
    package init(of source: EtcdSource, target: any RemoteEtcd, closer: (any SourceFence)?, endsLeases: Bool) {
        self.source = source
        self.target = target
        self.closer = closer
        self.endsLeases = endsLeases
        sightings = LeaseSightings(source)
    }

    private var remote: any RemoteEtcd { source.remote }

    package func tend(now: UInt64) throws(CopyFailure) {
        self.now = now
        try closer?.tend(now: now)
        try sightings.lookAtNewLeases(now: now)
    }

    package func holders(now: UInt64) throws(CopyFailure) -> [Holder] { try sightings.holders(now: now) }

    package func close(now: UInt64) throws(CopyFailure) -> SourceClosure? {
        if let closer { return try closer.close(now: now) }
        if let reason = try reasonToStayOpen() { return .open(reason: reason) }
        // Either alarm would take the other's place.
        if try !hasAlarm(RemoteAlarm.corrupt), case .failure(let status) = try raise(RemoteAlarm.noSpace) {
            return .open(reason: "it refuses an alarm: \(status.message)")
        }
        hasRaisedAlarm = true
        return .closed(reopening: "etcdctl alarm disarm")
    }

    /// NOSPACE still lets keys be deleted, and CORRUPT lets no lease be revoked. So the one follows the other.
    package func seal() throws(CopyFailure) -> [Holder] {
        if endsLeases, try !hasAlarm(RemoteAlarm.corrupt) {
            let ids = try sightings.leasesOfLocks(now: now)
            revoked = Set(revoked + ids).sorted()
            try remote.revoke(Set(ids))
        }
        // The run that has raised the first alarm may have been killed since.
        if !hasRaisedAlarm, closer == nil { hasRaisedAlarm = try hasAlarm(RemoteAlarm.noSpace, isOwn: true) }
        if hasRaisedAlarm { _ = try remote.reply(in: raise(RemoteAlarm.corrupt)) }
        _ = try closer?.seal()
        return try outlast(revoked)
    }

    /// A holder may have renewed its lease until a moment ago, and trusts it for a whole TTL from then.
    private func outlast(_ ids: [Int64]) throws(CopyFailure) -> [Holder] {
        var lost: [Int64] = []
        for part in ids.parts(of: CopyLimits.leasesPerStepMax) {
            do throws(CopyFailure) {
                lost += try target.reply(to: .renew(part)).leases.filter { $0.seconds == 0 }.map(\.id)
            } catch {
                // The JSON gateway renews nothing.
                guard case .refused = error else { throw error }
            }
        }
        return lost.map {
            Holder(
                "the lease \(String($0, radix: 16)) has ended in \(target.name) before it did in \(remote.name)",
                .goesOn)
        }
    }

    private func reasonToStayOpen() throws(CopyFailure) -> String? {
        guard source.scope.isWhole else { return "only some of its keys move" }
        guard try !source.isOfConcord() else { return "it is a Concord cluster, which only export-etcd closes" }
        // Seen with etcd 3.5.16: while an alarm is raised, any user may delete keys, and list users and roles.
        return try remote.hasAccessControl() ? "it has users, and an alarm would switch off their permissions" : nil
    }

    private func raise(_ kind: UInt64) throws(CopyFailure) -> Result<RemoteReply, GRPCStatus> {
        try remote.result(of: .alarm(RemoteAlarm(member: EtcdFence.alarmMember, kind: kind)))
    }

    private func hasAlarm(_ kind: UInt64, isOwn: Bool = false) throws(CopyFailure) -> Bool {
        guard case .success(let reply) = try remote.result(of: .alarm(nil)) else { return false }
        return reply.alarms.contains { $0.kind == kind && (!isOwn || $0.member == EtcdFence.alarmMember) }
    }
}

extension RemoteEtcd {
    package func hasAccessControl() throws(CopyFailure) -> Bool {
        switch try result(of: .access(.status)) {
        case .success(let reply): return reply.succeeded
        case .failure(let status) where status.code != .unimplemented: return true
        case .failure:
            // etcd 3.4 tells only by the way in which it refuses a login.
            guard case .failure(let status) = try result(of: .authenticate(user: [], password: [])) else { return true }
            return !status.message.hasSuffix("authentication is not enabled")
        }
    }
}
