import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState
import ConcordStorage

// How clusters form, change their members and find members that have moved.

extension ReplicaScenario {
    var membershipEpisodes: [Episode] {
        [
            Episode("a cluster forms once all have met, and refuses a member with a wiped volume", formSlowly),
            Episode("members with different lists announce once, and form no cluster", listOtherMembers),
            Episode(also: "an announcement counts until its sender is replaced", judgeAnnouncement),
            Episode("a new member votes once it has caught up, and can be cancelled until then", addMember),
            Episode("a removed member halts, and fails its pending requests", removeMember),
            Episode("the leader learns a moved member's address from a follower", moveMember),
            Episode("a cancellation in the log holds the joint configuration back", cancelLate),
            Episode("an address in a handshake counts at once", learnAddress),
            Episode(also: "the leader logs a new address once, and again if that entry is lost", recordInfo),
            Episode("a member dials a bounded number of strangers, for a limited time", meetStrangers),
        ]
    }

    private func formSlowly() throws {
        try start(3)
        let members = cluster.members
        try expect(members[0].targets, ["m1:2", "m2:2"], "the addresses to dial")
        for body in [.cluster, .backup(.local, minimum: .zero), .transferLeadership(to: nil)] as [Body] {
            try expect(cluster.send(body, to: members[0]), "recovering")
        }
        for body in [put(), read()] {
            try expect(cluster.send(body, to: members[0], timeout: 100), "recovering", after: 100...150)
        }
        let grants = members.map { cluster.send(.write(.lease(.grant(ttlMilliseconds: 5000)), .none), to: $0) }
        let renewals = members.map { cluster.send(renewal(LeaseID(9)), to: $0) }
        // A member is wiped before the cluster forms. Its late handshake must not bring its old id back.
        let wiped = add("m2", listed: members.map(\.name))
        cluster.paused = [wiped]
        members[0].inputs += [wiped, members[2], wiped].map { .peerConnected($0.identity) }
        for (one, other) in [(0, 1), (0, 2), (1, 2)] {
            try require(members.allSatisfy { !$0.replica.isFormed }, "a cluster forms before all members have met")
            cluster.connect(members[one], members[other])
            try cluster.settle()
        }
        guard let id = members[0].status.clusterID else { throw Violation("the cluster does not form") }
        // Members of all releases must arrive at the same id.
        var hashed = ByteWriter()
        hashed.writeRaw("concord cluster")
        members[0].start.record.initialConfiguration?.encode(into: &hashed)
        try expect(id.rawValue, SipHash128.hash(hashed.bytes), "the cluster's id")
        for member in members { try expectNotices([.formed(id)], of: member) }
        for call in grants { try expect(call, "applied", after: 0...1500) }
        for call in renewals { try expect(call, "answer", after: 0...1500) }
        cluster.paused = []
        cluster.connect(wiped, members[1])
        try expect("the halt", in: 0...0) {
            wiped.halt == .notAMember(peer: members[1].identity, hasFoundersName: true)
        }
    }

    private func listOtherMembers() throws {
        try start(2) { if $0.record.name == "m1" { $0.listed[0].peerAddress = "other:2" } }
        cluster.connect(cluster.members[0])
        try cluster.pass(1000)
        for (member, other) in zip(cluster.members, cluster.members.reversed()) {
            try expectNotices([.listDiffers(peer: other.id)], of: member)
            try expect(times(of: "announce", from: member, since: 0).count, 1, "the announcements")
            try require(!member.replica.isFormed, "different lists form a cluster")
        }
    }

    /// An announcement is judged once all members are known.
    private func judgeAnnouncement() throws {
        try start(3) { if $0.record.name == "m1" { $0.listed[0].peerAddress = "other:2" } }
        let members = cluster.members
        cluster.connect(members[1])
        try cluster.settle()
        try feed(.peerConnected(members[2].identity), to: members[0])
        try expectNotices([.listDiffers(peer: members[1].id)], of: members[0])
        try feed(.peerConnected(add("m1", listed: members.map(\.name)).identity), to: members[0])
        try expectNotices([], of: members[0])
    }

    func view(at member: ScriptedMember) throws -> ClusterView {
        let call = cluster.send(.cluster, to: member)
        try expect(call, "answer")
        guard case .cluster(let view) = call.reply?.result else { throw Violation("there is no view") }
        return view
    }

    private func addMember() throws {
        let (leader, followers) = try form()
        let joiner = add(fork(among: ["m3", followers[0].name]))
        let isReplacement = joiner.name != "m3"
        try joiner.restart(now: cluster.now) { $0.peerAddress = "new:2" }
        for body in [put(), Self.localBackup] { try expect(cluster.send(body, to: joiner), "recovering") }
        let addition = MemberAddition(id: joiner.id.rawValue, name: joiner.name, peerAddress: joiner.address)
        let change = ChangeMembersOperation(add: [addition], remove: isReplacement ? [followers[0].id.rawValue] : [])
        cluster.cutOff = [joiner]
        cluster.afterTurn = { member, _ in
            let known = member.replica.state.members.members.count { $0.info != nil }
            if member === leader, known < 3 { throw Violation("a change of members has dropped their addresses") }
        }
        try apply(.changeMembers(change), at: followers[1])
        try expect(try view(at: leader).changeWaitsFor, "\(joiner.name) to catch up", "what the change waits for")
        let second = ChangeMembersOperation(remove: [leader.id.rawValue])
        try expect(cluster.send(.write(.changeMembers(second), .none), to: leader), "memberChangeUnderWay")
        try require(
            cluster.members.dropLast().allSatisfy { $0.targets.contains("new:2") }, "the learner is not dialled")
        let refusal = isReplacement ? "ambiguousName" : "notVoter"
        try expect(cluster.send(.transferLeadership(to: joiner.name), to: leader), refusal)
        try expect(Set(leader.replica.gauges.peers.map(\.name)).count, 3, "the names in the gauges")
        guard rotate(true, true, false) else {
            try apply(.cancelMemberChange, at: leader)
            try expect(try view(at: leader).members.count, 3, "the members after the cancellation")
            try expect(leader.replica.state.members.former, [joiner.id.rawValue], "the former members")
            return try expect("the last dial", in: 10_000...10_000 + Self.slack) { !leader.targets.contains("new:2") }
        }
        cluster.cutOff = []
        cluster.connect(joiner)
        try expect("the promotion", in: 0...500) { joiner.replica.isVoter }
        let after = try view(at: joiner)
        try expect(joiner.status.stateHash, leader.status.stateHash, "the state of the new member")
        try require(joiner.targets.contains(leader.address), "the new member does not dial")
        try expect(after.members.map(\.roleName), Array(repeating: "voter", count: isReplacement ? 3 : 4), "the roles")
        try expect(after.changeWaitsFor, "", "what no change waits for")
        let infos = joiner.replica.state.members.members.compactMap(\.info?.peerAddress)
        try expect(infos.sorted(), after.members.map(\.peerAddress).sorted(), "the replicated addresses")
    }

    private func removeMember() throws {
        let (leader, followers) = try form()
        let (member, isAway) = (fork(among: [leader, followers[0]]), rotate(false, true, true))
        let waiting = cluster.send(poll(wait: 60_000), to: member, timeout: 60_000)
        try cluster.settle()
        if isAway { try isolate(member) }
        let writes = try sendSingly(isAway ? [put()] : [], to: member, timeout: 60_000)
        let change = ChangeMembersOperation(remove: [member.id.rawValue])
        let call = cluster.send(.write(.changeMembers(change), .none), to: followers[1])
        try expect(call, "applied", after: 0...(isAway ? 2500 : 0))
        if isAway {
            try expect("the last dial", in: 10_000...10_050) { !followers[1].targets.contains(member.address) }
            cluster.cutOff = []
        }
        let reconnects = rotate(false, false, true)
        if reconnects { cluster.connect(member, followers[1]) }
        let limit: UInt64 = isAway && !reconnects ? 500 : 0
        try expect("the halt", in: 0...limit) { if case .removed = member.halt { true } else { false } }
        for call in [waiting] + writes { try expect(call.kind, "noLeader", "a pending request") }
        try write(at: try awaitLeader(within: 200))
        try expect(followers[1].replica.votersCount, 2, "the voters")
        let isDialled = cluster.members.contains { $0.targets.contains(member.address) }
        try require(reconnects || isDialled, "a removed member gets no answers")
    }

    private func moveMember() throws {
        let (leader, followers) = try form()
        let member = followers[0]
        cluster.cutOff = [member]
        try member.restart(now: cluster.now) {
            $0.peerAddress = "moved:2"
            $0.clientURL = "http://moved:1"
            for position in $0.listed.indices { $0.listed[position].peerAddress = "listed\(position):2" }
        }
        // Without a leader, it also tries the addresses on its command line, at the latest when it next campaigns.
        try expect("the search", in: 750...1250) { member.targets.count == 4 }
        let before = leader.targets
        var isFirst = true
        cluster.filter = { $0.message.kind != "memberMet" || !exchange(&isFirst, with: false) }
        cluster.connect(member, followers[1])
        try expect("the first report", in: 0...1000 + Self.slack) { !isFirst }
        try cluster.pass(1000)
        try cluster.turn(followers[1])
        try expect("the second report", in: 0...0) { leader.targets != before }
        try expect(leader.targets, [followers[1].address, "moved:2"].sorted(), "the leader's addresses")
        let info = followers[1].replica.state.members.members.first { $0.name == member.name }?.info
        try expect([info?.peerAddress, info?.clientURL], ["moved:2", "http://moved:1"], "the replicated addresses")
        // A late handshake of the earlier process changes nothing.
        var stale = member.identity
        (stale.boot, stale.peerAddress) = (1, "stale:2")
        leader.inputs.append(.peerConnected(stale))
        cluster.cutOff = []
        try cluster.pass(1100)
        try require(leader.targets.contains("moved:2"), "a late handshake has moved a member")
        try expect(member.targets, [leader.address, followers[1].address].sorted(), "the addresses with a leader")
        try expect(times(of: "memberMet", from: followers[1], since: 0).count, 2, "the reports")
    }

    /// A cancellation in the log holds the joint configuration back, and another write does not.
    private func cancelLate() throws {
        let (leader, followers) = try form()
        let joiner = add("m3")
        cluster.cutOff = [joiner]
        cluster.connect(joiner, leader)
        let addition = MemberAddition(id: joiner.id.rawValue, name: joiner.name, peerAddress: joiner.address)
        try apply(.changeMembers(ChangeMembersOperation(add: [addition])), at: leader)
        try expect(leader.replica.state.members.members.count { $0.info != nil }, 4, "the members with addresses")
        for follower in followers { follower.held = [.logWrites] }
        let cancels = rotate(true, false)
        let call = try sendSingly([cancels ? .write(.cancelMemberChange, .none) : put()], to: leader)[0]
        cluster.cutOff = []
        cluster.connect(joiner, leader)
        try cluster.pass(500)
        try expect(leader.log.entries.last?.kind, cancels ? .commands : .configuration, "the last entry")
        for follower in followers { follower.held = [] }
        try expect(call, "applied", after: 500...500)
        try expect(leader.replica.votersCount, cancels ? 3 : 4, "the voters")
    }

    private func learnAddress() throws {
        let (leader, followers) = try form()
        followers[0].inputs.append(.peerConnected(leader.movedIdentity))
        try cluster.turn(followers[0])
        try expect(followers[0].status.leaderClientURL, "http://moved:1", "the leader's URL")
        try require(followers[0].targets.contains("moved:2"), "the new address is not dialled")
    }

    private func recordInfo() throws {
        let (next, others) = try form()
        let last = next.status.lastNumber
        cluster.cutOff = [next]
        cluster.lose("memberMet")
        for _ in 0..<rotate(1, 2) { try feed(.peerConnected(others[0].movedIdentity), to: next) }
        try expect(next.status.lastNumber, last + 1, "the entries of the handshakes")
        _ = try awaitLeader()
        cluster.cutOff = []
        try cluster.pass(300)
        try makeLeader(next)
        try require(others[1].targets.contains("moved:2"), "the logged address is not dialled")
        cluster.afterTurn = { if $1.targets != nil { throw Violation("\($0.name) repeats its addresses") } }
        try cluster.pass(100)
    }

    /// A member dials up to 64 peers outside its configuration, until 10 s after their last message.
    private func meetStrangers() throws {
        let member = try form(2).followers[0]
        let stranger = add("m9")
        cluster.paused = cluster.members.filter { $0 !== member }
        func hear(_ change: (inout PeerIdentity) -> Void, _ message: PeerMessage = .membershipRequest) throws {
            var peer = stranger.identity
            change(&peer)
            member.inputs += [.peerConnected(peer), .peerMessage(from: peer.id, message)]
            try cluster.pass(1)
        }
        try hear({ $0.clusterID = ClusterID(1) }, .removed(LogIndex(99)))
        try expect(member.halt, nil, "the halt on the word of another cluster")
        try cluster.pass(3000)
        try expect(times(of: "membershipRequest", from: member, since: 0), every: 1000...1050, atLeast: 3, "questions")
        try hear { _ in }
        try expect("the last dial", in: 9999...10_050) { !member.targets.contains(stranger.address) }
        for address in ["old:2", "new:2"] { try hear { $0.peerAddress = address } }
        for number in 1...64 as ClosedRange<UInt128> {
            try require(member.targets.contains("new:2"), "\(number) strangers are too many")
            try hear { ($0.id, $0.peerAddress) = (MemberID(number), "\(number):2") }
        }
        try require(member.targets.count == 65 && !member.targets.contains("new:2"), "the oldest stranger stays")
    }
}
