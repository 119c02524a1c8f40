import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted

/// Judges all clusters of a run by what the run has done to them. It takes no rule and no time from the product.
final class TakeoverJudge {
    /// A lock as its holder has seen it.
    struct Tenure: Sendable {
        let token: UInt64
        let times: Range<UInt64>
    }

    var generations: [Generation] = []
    /// What the run has shown to work.
    private(set) var reached: Set<TakeoverCase> = []
    /// The first finding of a place that cannot throw.
    private var finding: Violation?
    private let network: SiteNetwork
    /// For the address of an old member and a member of a successor: since when the latter can tell it without a break.
    private var within: [Pair: UInt64] = [:]

    private struct Pair: Hashable {
        let old: ObjectIdentifier
        let successor: ObjectIdentifier
        let successorStart: UInt64?
    }

    private static let stopMilliseconds: UInt64 = 5000
    /// A member that was down for less counts as running.
    private static let restartMilliseconds: UInt64 = 5000

    init(_ network: SiteNetwork) { self.network = network }

    private var now: UInt64 { network.cluster.now }

    func reach(_ reachedCase: TakeoverCase) { reached.insert(reachedCase) }

    // MARK: Members

    /// Call it after every change of the network, and often in between.
    func look() throws {
        if let finding { throw finding }
        var present: [Pair: UInt64] = [:]
        for old in network.members {
            for successor in network.running where canTell(successor, old) {
                present[pair(old, successor)] = within[pair(old, successor)] ?? now
            }
        }
        within = present
        for member in network.running {
            let (generation, revision) = (member.generation, member.member.status.revision.rawValue)
            generation.revisions = generation.revisions.lowerBound...max(generation.revisions.upperBound, revision)
            guard let start = member.startedAt, let since = toldSince(member) else { continue }
            if now > max(start, since) + Self.stopMilliseconds {
                throw Violation("\(member) runs on, \(now - max(start, since)) ms within reach of a successor")
            }
        }
        for later in generations {
            for earlier in generations where later.succeeds(earlier) {
                guard later.revisions.lowerBound <= earlier.revisions.upperBound else { continue }
                throw Violation("the revisions \(later.revisions) follow \(earlier.revisions)")
            }
        }
    }

    private func pair(_ old: SiteMember, _ successor: SiteMember) -> Pair {
        Pair(old: ObjectIdentifier(old), successor: ObjectIdentifier(successor), successorStart: successor.startedAt)
    }

    /// A member of a successor that has not been ready serves nobody, and need not know its past yet.
    private func canTell(_ successor: SiteMember, _ old: SiteMember) -> Bool {
        guard successor.generation.succeeds(old.generation), network.areLinked(successor, old),
            !successor.secrets.isDisjoint(with: old.presentSecrets), successor.member.gateway.member.hasBeenReady
        else { return false }
        return successor.generation.knownNames.contains(old.name) || isPeer(successor, of: old)
            || successor.told.contains(old.member.address)
    }

    private func isPeer(_ successor: SiteMember, of old: SiteMember) -> Bool {
        old.member.targets.contains(successor.member.address)
    }

    private func toldSince(_ old: SiteMember, by isCounted: (SiteMember) -> Bool = { _ in true }) -> UInt64? {
        network.running.filter { canTell($0, old) && isCounted($0) }.compactMap { within[pair(old, $0)] }.min()
    }

    func note(_ bytes: [UInt8], from member: SiteMember) {
        guard bytes.starts(with: "HTTP/1.1 2".utf8), let start = member.startedAt else { return }
        member.generation.servedAt.append(now)
        if generations.contains(where: { $0.succeeds(member.generation) }) { reach(.ancestorServed) }
        let wasAway = member.absence >= Self.restartMilliseconds
        if toldSince(member, by: { wasAway || isPeer($0, of: member) }) ?? .max < start {
            finding = finding ?? Violation("\(member) has started within reach of a successor, and serves")
        }
    }

    func note(_ member: SiteMember, givesWayTo peer: SiteMember) throws {
        guard peer.generation.succeeds(member.generation) else { throw Violation("\(member) gives way to \(peer)") }
        guard !peer.secrets.isDisjoint(with: member.presentSecrets) else {
            throw Violation("\(member) gives way to \(peer), which has never had its secret")
        }
        reach(toldSince(member) ?? .max < member.startedAt ?? 0 ? .stoppedAtStart : .stoppedWhileRunning)
        if peer.told.contains(member.member.address), !peer.generation.knownNames.contains(member.name) {
            reach(.stoppedByHearsay)
        }
        if peer.secrets.subtracting(peer.presentSecrets).isDisjoint(with: member.presentSecrets) {
            if peer.member.identity.clusterID != nil { peer.told.formUnion(member.member.targets) }
        } else {
            reach(.stoppedByNotice)
        }
        if peer.member.start.ancestors.isEmpty { reach(.stoppedByJoiner) }
        if member.generation.number > 0 { reach(.successorStopped) }
    }

    // MARK: Clients

    /// Two holders may overlap only if the older cluster has served while the newer one was restored, or since.
    func check(_ tenures: [Tenure]) throws {
        let held = try tenures.map { tenure in
            let owners = generations.filter { $0.revisions.contains(tenure.token) }
            guard owners.count == 1 else { throw Violation("\(owners.count) clusters have the token \(tenure.token)") }
            return (tenure, owners[0])
        }
        for (position, (one, first)) in held.enumerated() {
            for (other, second) in held[..<position] where one.times.overlaps(other.times) {
                let (older, newer) = first.number < second.number ? (first, second) : (second, first)
                let end = (older === first ? one : other).times.upperBound
                let wasRenewed = older.servedAt.contains { $0 > newer.begunAt && $0 <= end }
                guard older !== newer, older.isDrill || newer.isDrill || wasRenewed else {
                    throw Violation("\(other) overlaps \(one)")
                }
            }
        }
        if Set(held.map(\.1.number)).count > 1 { reach(.lockPassedToSuccessor) }
    }
}
