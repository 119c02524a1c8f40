import ConcordDrivers
import ConcordRaft
import ConcordReplica
import ConcordScripted

/// What the truth knows of one cluster: the original, or one that was restored.
final class Generation {
    /// Counts the clusters in the order in which they were made. Each keeps its own in the key `/generation`.
    let number: Int
    let id: ClusterID
    let isDrill: Bool
    /// The names of the members of older clusters that its restore could know.
    let knownNames: Set<String>
    /// When its restore began to wait.
    let begunAt: UInt64
    var secret: String
    var revisions: ClosedRange<UInt64>
    /// When its members have answered with a success.
    var servedAt: [UInt64] = []

    init(
        _ number: Int, _ id: ClusterID, isDrill: Bool = false, knownNames: Set<String> = [], begunAt: UInt64 = 0,
        secret: String, revision: UInt64
    ) {
        self.number = number
        self.id = id
        self.isDrill = isDrill
        self.knownNames = knownNames
        self.begunAt = begunAt
        self.secret = secret
        revisions = revision...revision
    }

    func succeeds(_ other: Generation) -> Bool { !isDrill && !other.isDrill && number > other.number }
}

/// A member with its directory, and what `concordd` does around it while it runs.
final class SiteMember {
    /// The attempts at one address.
    struct Link {
        var nextDial: UInt64
        var wasTried = false
        var peer: SiteMember?
    }

    let member: ScriptedMember
    let generation: Generation
    var secret: String
    var previousSecret: String?
    /// Those with which it has run.
    private(set) var secrets: Set<String> = []
    var isSuperseded = false
    /// The addresses that old members have named to it, and those that the truth expects them to have named.
    var learned: [String] = []
    var told: Set<String> = []

    /// `nil` while it is down.
    private(set) var startedAt: UInt64?
    /// For how long it was down before this run.
    private(set) var absence: UInt64 = 0
    private(set) var hold: StartHold?
    var links: [String: Link] = [:]
    private var stoppedAt: UInt64
    private var noticeTags: [[UInt8]] = []
    private var prepared: PeerCredentials?

    init(_ member: ScriptedMember, of generation: Generation, now: UInt64) {
        self.member = member
        self.generation = generation
        secret = generation.secret
        stoppedAt = now
    }

    var name: String { member.name }
    /// The members `a` to `c` are at the first site, `d` to `f` at the second, and `g` to `i` at the third.
    var site: Int { FleetCluster.position(ofName: name) / 3 }
    var isRunning: Bool { startedAt != nil }
    var presentSecrets: Set<String> { [secret, previousSecret ?? secret] }

    var credentials: PeerCredentials {
        guard var credentials = prepared else { preconditionFailure("\(name) has never run") }
        credentials.identity = member.identity
        credentials.peers = member.targets + member.ancestralTargets
        return credentials
    }

    func start(now: UInt64) {
        startedAt = now
        absence = now - stoppedAt
        hold = StartHold(absence: absence, now: now)
        secrets.formUnion(presentSecrets)
        prepared = PeerCredentials(
            identity: member.identity, secret: Array(secret.utf8),
            previousSecret: previousSecret.map { Array($0.utf8) },
            expectedCluster: member.identity.clusterID == nil ? generation.id : nil)
        prepared?.prepareNotice(from: &noticeTags)
    }

    func stop(now: UInt64) {
        startedAt = nil
        stoppedAt = now
        links = [:]
    }

    func endHoldIfOver(now: UInt64) {
        if hold?.isOver(hasTriedAll: links.values.allSatisfy(\.wasTried), now: now) == true { hold = nil }
    }
}

extension SiteMember: CustomStringConvertible {
    var description: String { "\(name) of cluster \(generation.number)" }
}
