import ConcordModel
import ConcordRaft

/// Tracks the configurations in every member's log independently of Raft, to check quorums and membership change rules.
struct ConfigurationTracker {
    struct Mark {
        var index: UInt64
        var term: UInt64
        var configuration: Configuration
    }

    /// A newly appended configuration and its predecessor in the same log.
    struct Unchecked {
        var mark: Mark
        var before: Mark?
    }

    /// The configuration that the cluster was formed with.
    private(set) var initial: Configuration?
    private(set) var unchecked: [Unchecked] = []
    private(set) var truncatedCount = 0
    /// The configuration entries in each member's log, in order.
    private var chains: [[Mark]]
    /// Member IDs, indexed by position.
    private var ids: [MemberID?]
    private var hasChanges = false

    init(members: Int) {
        chains = Array(repeating: [], count: members)
        ids = Array(repeating: nil, count: members)
    }

    mutating func knows(_ member: Int, is id: MemberID, formedWith configuration: Configuration?) {
        ids[member] = id
        initial = initial ?? configuration
    }

    mutating func truncate(_ member: Int, after index: UInt64) {
        let before = chains[member].count
        chains[member].removeAll { $0.index > index }
        if index > 0 { truncatedCount += before - chains[member].count }
    }

    mutating func append(_ entry: Entry, of member: Int, isNew: Bool) {
        guard let configuration = Configuration(payload: entry.payload) else { return }
        let mark = Mark(index: entry.index.rawValue, term: entry.term.rawValue, configuration: configuration)
        if isNew { unchecked.append(Unchecked(mark: mark, before: chains[member].last)) }
        chains[member].append(mark)
        hasChanges = true
    }

    /// The latest configuration in a member's log, committed or not.
    func latest(of member: Int) -> Configuration? {
        chains[member].last?.configuration ?? initial
    }

    /// The configuration in effect at `index` of a member's log.
    func configuration(of member: Int, at index: UInt64) -> Configuration? {
        chains[member].last { $0.index <= index }?.configuration ?? initial
    }

    /// Returns the positions of the other voters in the member's latest configuration, or `nil` if there are none or
    /// one is unknown.
    func votersExcept(_ member: Int) -> [Int]? {
        guard let configuration = latest(of: member), let own = ids[member] else { return nil }
        let others = configuration.members.filter { $0.role.votes && $0.id != own }
        let positions = others.compactMap { ids.firstIndex(of: $0.id) }
        return positions.count == others.count && !positions.isEmpty ? positions : nil
    }

    // MARK: Counting

    /// Whether `holders` form a quorum for the entry at `index`, either in the leader's configuration at that index or
    /// in one that the leader appended later.
    func areQuorum(_ holders: [Int], at index: UInt64, leader: Int) -> Bool {
        guard hasChanges else { return holders.count > (initial?.members.count ?? chains.count) / 2 }
        guard let initial else { return false }
        let held = Set(holders.compactMap { ids[$0] })
        let chain = chains[leader]
        let first = chain.lastIndex { $0.index <= index }
        let counted = (first == nil ? [initial] : []) + chain[(first ?? 0)...].map(\.configuration)
        return counted.contains { $0.isQuorum(held) }
    }

    // MARK: Rules

    /// Checks the newly appended configurations and returns the violations.
    /// - Parameter committed: the terms of all committed entries, in order.
    mutating func brokenRules(committedTerms committed: [Term]) -> [String] {
        defer { unchecked = [] }
        guard let initial else { return [] }
        return unchecked.flatMap { new -> [String] in
            let (mark, before) = (new.mark, new.before?.configuration ?? initial)
            var broken: [String] = []
            if let previous = new.before {
                let isCommitted =
                    previous.index <= committed.count && committed[Int(previous.index) - 1].rawValue == previous.term
                if !isCommitted { broken.append("after an uncommitted configuration") }
            }
            if committed.last.map({ $0.rawValue < mark.term }) ?? true {
                broken.append("before the first entry of its term was committed")
            }
            if !mark.configuration.mayFollow(before) {
                broken.append("with different voters and no joint consensus")
            }
            return broken.map { "configuration \(mark.index) of term \(mark.term) was appended \($0)" }
        }
    }

    /// Returns the last committed configuration, and later ones in any log that contains it.
    /// - Parameter includesReplaced: false leaves out those in whose place another entry is committed.
    func possible(committed: [UInt64], includesReplaced: Bool = true) -> [Configuration] {
        func isCommitted(_ mark: Mark) -> Bool {
            mark.index <= committed.count && committed[Int(mark.index) - 1] == mark.term
        }
        var last: Mark?
        for mark in chains.joined() where isCommitted(mark) && mark.index > last?.index ?? 0 { last = mark }
        var found = [last?.configuration ?? initial].compactMap(\.self)
        for chain in chains {
            guard last == nil || chain.contains(where: { $0.index == last?.index && $0.term == last?.term }) else {
                continue
            }
            let later = chain.filter { $0.index > last?.index ?? 0 && (includesReplaced || $0.index > committed.count) }
            found += later.map(\.configuration)
        }
        return found
    }
}

extension Configuration {
    var oldVoters: Set<MemberID> { Set(members.filter { $0.role == .voter || $0.role == .outgoing }.map(\.id)) }
    var newVoters: Set<MemberID> { Set(members.filter { $0.role == .voter || $0.role == .incoming }.map(\.id)) }

    /// Whether `agreeing` contains a majority of the old voters and a majority of the new voters.
    func isQuorum(_ agreeing: Set<MemberID>) -> Bool {
        [oldVoters, newVoters].allSatisfy { 2 * $0.intersection(agreeing).count > $0.count }
    }

    /// Voters may be added or removed only through a joint configuration.
    fileprivate func mayFollow(_ before: Configuration) -> Bool {
        before.isJoint ? !isJoint && newVoters == before.newVoters : oldVoters == before.oldVoters
    }
}

extension Configuration.Member {
    var clusterMember: ClusterMember {
        ClusterMember(
            id: id.rawValue, name: name, peerAddress: peerAddress,
            role: ClusterMember.Role(rawValue: role.rawValue) ?? .learner)
    }
}
