/// What an agent knows of the members. All its requests share one member until that fails, and then move on to the next.
package struct MemberRoster<Member: Hashable & Sendable>: Sendable {
    /// The member that is asked first.
    package private(set) var current: Member
    /// Set while no member could serve the last request that was offered to all of them.
    package private(set) var awaySince: UInt64?

    /// During an outage, the member that has last answered from its own state.
    package private(set) var survivor: Member?

    private let configured: [Member]
    private let home: Member
    /// The configured members, followed by those that the cluster has named.
    private var members: [Member]
    private var silentAt: [Member: UInt64] = [:]
    /// When to try the home member again, and how long to wait after that.
    private var homecoming = (at: UInt64(0), wait: AgentLimits.homecomingWaitMillisecondsMin)

    /// - Parameter random: chooses the home member, which spreads a fleet.
    package init(_ configured: [Member], random: UInt64) {
        precondition(!configured.isEmpty, "an agent needs a member")
        self.configured = configured
        home = configured[Int(random % UInt64(configured.count))]
        members = configured
        current = home
    }

    package mutating func follow(_ named: [Member]) {
        let all = configured + named.filter { !configured.contains($0) }
        members = all
        silentAt = silentAt.filter { all.contains($0.key) }
    }

    /// A URL that no member has may still be that of a proxy, to which the agent returns whenever it works.
    package func faultOfConfigured(among named: [Member]) -> String? {
        let areGone = !configured.contains(current) && !configured.contains(where: named.contains)
        return areGone ? "none of --members is a member, or leads to one; give it the present ones" : nil
    }

    // MARK: Going home

    /// Returns the member to ask whether it is ready. Otherwise a rolling restart would herd a fleet onto one member.
    package func homeToTry(now: UInt64) -> Member? {
        current != home && awaySince == nil && now >= homecoming.at ? home : nil
    }

    package mutating func noteHome(isReady: Bool, now: UInt64) {
        if isReady {
            current = home
            homecoming.wait = AgentLimits.homecomingWaitMillisecondsMin
        }
        homecoming.at = now + homecoming.wait
        if !isReady { homecoming.wait = min(2 * homecoming.wait, AgentLimits.homecomingWaitMillisecondsMax) }
    }

    // MARK: What offers find out

    /// Whether to offer `MemberRequest.signOfLife`, so that lookups need not wait for dead members.
    package var needsSurvivor: Bool { awaySince != nil && survivor == nil }

    var survivorFirst: ArraySlice<Member> {
        survivor.map { first in [first] + membersInTurn.filter { $0 != first } } ?? membersInTurn
    }

    mutating func forgetSurvivor(_ member: Member) { if survivor == member { survivor = nil } }

    var membersInTurn: ArraySlice<Member> {
        let first = members.firstIndex(of: current) ?? 0
        return members[first...] + members[..<first]
    }

    func wasSilent(_ member: Member, after time: UInt64) -> Bool { silentAt[member] ?? 0 > time }

    /// - Parameter silence: when the member was found silent, which also ends the requests that wait for it.
    mutating func pass(over member: Member, silence: UInt64?) {
        if let silence { silentAt[member] = silence }
        if current == member { current = members[((members.firstIndex(of: member) ?? -1) + 1) % members.count] }
    }

    mutating func noteAnswer(of member: Member, askedAt: UInt64, showsLeader: Bool) {
        if showsLeader { awaySince = nil }
        survivor = awaySince == nil ? nil : member
        if silentAt[current] ?? 0 >= askedAt { current = member }
    }

    mutating func noteAway(now: UInt64) { awaySince = awaySince ?? now }
}
