package import ConcordModel
import ConcordReplica
import ConcordState

/// What this member has seen and has yet to tell the cluster. It looks at a connection's token when that or the tokens
/// change, and once in a round, so a request costs nothing.
struct PendingSightings {
    struct Shower: Hashable {
        let token: [UInt8]
        let principal: Principal
        let address: String
    }

    var round: UInt32 = 0
    var hasSentBackup = false
    /// The latest of each, with its place in the order in which they came.
    var seen: [Shower: (standing: TokenSighting.Standing, at: UInt64, number: Int)] = [:]
    var count = 0
    var departures: [SightingOperation.Shown] = []
}

extension StateMachine {
    /// The old and refused secrets of machines that have left since, and the refusals of those that have got in since.
    /// This decodes every machine, so it should run beside the event loop.
    func outdatedSightings() -> [SightingOperation.Shown] {
        let troubled = sightings.troubledTokens(limit: DiagnosisLimits.troubledTokensMax)
        guard !troubled.isEmpty else { return [] }
        let latest = Dictionary(machines.map { ($0.machine.address, $0) }) { $0.changedAt < $1.changedAt ? $1 : $0 }
        return troubled.flatMap { id in
            sightings.users(of: id).sightings.compactMap { seen -> SightingOperation.Shown? in
                guard seen.isTrouble, let stored = latest[seen.address], seen.at <= stored.changedAt,
                    stored.lease == nil ? stored.departure == .left : seen.standing == .refused
                else { return nil }
                return .init(id, TokenSighting(from: seen.address, digest: [UInt8](), .gone, at: stored.changedAt))
            }
        }
    }
}

extension Gateway {
    /// - Parameter token: the one that the principal has proved.
    package func sight(_ principal: Principal, proving token: AccessToken?, on channel: Channel) {
        var id = token?.id ?? (principal.kind == .token ? Array(principal.name) : nil)
        if principal.kind == .certificate { id = tokenID(ofCertificate: Array(principal.name), now: id) }
        guard let id, !channel.origin.isAdmin else { return }
        let isOld = principal.kind == .token && token?.proof != .digest(Array(principal.digest))
        let shower = PendingSightings.Shower(
            token: id, principal: principal, address: channel.origin.address ?? "")
        // Made-up secrets cannot take the room of those that work.
        let room = token == nil ? DiagnosisLimits.pendingSightingsMax / 2 : DiagnosisLimits.pendingSightingsMax
        guard sightings.seen.count < room || sightings.seen[shower] != nil else { return }
        sightings.count += 1
        sightings.seen[shower] = (
            token == nil ? .refused : isOld ? .old : .current, member.access.clock, sightings.count
        )
    }

    /// A certificate does not name its token, so one that has ended is known only from before.
    private func tokenID(ofCertificate name: [UInt8], now id: [UInt8]?) -> [UInt8]? {
        guard let id else { return certifiedTokens[name] }
        if certifiedTokens.count >= SightingLimits.recordsMax { certifiedTokens = [:] }
        certifiedTokens[name] = id
        return id
    }

    /// A front end calls this when it stops sending a backup.
    /// - Parameter abortReason: `nil` if it has sent all of it.
    package func endBackup(bytes: UInt64, begunAt: UInt64, abortReason: String?) {
        if abortReason == nil { sightings.hasSentBackup = true }
        notices.append(.backupEnded(bytes: bytes, milliseconds: now - begunAt, abortReason: abortReason))
    }

    /// Begins the next round, and logs what the state does not know yet. What is lost on the way is seen again.
    func logSightings(to state: StateMachine) {
        guard member.isReady else { return }
        let pending = exchange(&sightings, with: PendingSightings(round: sightings.round &+ 1))
        guard state.featureLevel >= SightingLimits.featureLevel else { return }
        var (known, news) = (
            [[UInt8]: TokenUsers](), Array(pending.departures.prefix(SightingLimits.perCommandMax / 2))
        )
        for (shower, seen) in pending.seen.sorted(by: { $0.value.number < $1.value.number })
        where news.count < SightingLimits.perCommandMax {
            let id = shower.token
            guard state.access.token(named: id) != nil || state.sightings.knows(id),
                // This member may have been behind when it first saw a new secret.
                seen.standing != .refused || member.access.token(of: shower.principal, asEtcd: true) == nil
            else { continue }
            let sighting = TokenSighting(
                from: Array(shower.address.utf8), digest: shower.principal.digest, seen.standing, at: seen.at)
            if known[id, default: state.sightings.users(of: id)].add(sighting) { news.append(.init(id, sighting)) }
        }
        guard !news.isEmpty || pending.hasSentBackup else { return }
        requests.append(
            ReplicaRequest(
                id: tickets.issue(to: nil, cost: nil).id, timeoutMilliseconds: DiagnosisLimits.sightingMilliseconds,
                body: .write(.sighting(.ofMember(news, hasSentBackup: pending.hasSentBackup)), .none), principal: .local
            ))
    }
}
