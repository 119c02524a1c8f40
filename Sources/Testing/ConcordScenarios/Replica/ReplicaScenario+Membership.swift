import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordSimulator
import ConcordState
import ConcordStorage

// How clusters form, change their members and find members that have moved.

extension ReplicaScenario {
    var membershipEpisodes: [Episode] {
        [
            ("formation", formSlowly), ("different lists", listOtherMembers), ("new member", addMember),
            ("removed member", removeMember), ("moved member", moveMember),
        ]
    }

    private func formSlowly() throws {
        try start(3)
        let members = cluster.members
        try expect(members[0].targets, ["m1:2", "m2:2"], "the addresses to dial")
        for body in [.cluster, .backup(.local, minimum: .zero), .transferLeadership(to: nil)] as [ReplicaRequest.Body] {
            try expect(cluster.send(body, to: members[0]), "recovering")
        }
        try expect(cluster.send(put(), to: members[0], timeout: 100), "recovering", after: 100...150)
        let waiting = cluster.send(.write(.lease(.grant(ttlMilliseconds: 5000)), .none), to: members[0])
        // A member is wiped before the cluster forms. Its late handshake must not bring its old id back.
        let wiped = try cluster.add("m2", joins: false)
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
        try expect(waiting, "applied", after: 0...1500)
        cluster.paused = []
        cluster.connect(wiped, members[1])
        try expect("the halt", in: 0...0) { wiped.halt == .notAMember(peer: members[1].identity) }
    }

    private func listOtherMembers() throws {
        try start(2) { if $0.record.name == "m1" { $0.listed[0].peerAddress = "other:2" } }
        cluster.connect(cluster.members[0])
        try cluster.pass(1000)
        for (member, other) in zip(cluster.members, cluster.members.reversed()) {
            try expectNotices([.listDiffers(peer: other.id)], of: member)
            try expect(times(of: "announce", from: member, since: 0).count, 1, "the announcements")
        }
    }

    private func view(at member: ReplicaProcess) throws -> ClusterView {
        let call = cluster.send(.cluster, to: member)
        try expect(call, "answer")
        guard case .cluster(let view) = call.reply?.result else { throw Violation("there is no view") }
        return view
    }

    private func addMember() throws {
        let (leader, followers) = try form()
        let joiner = try cluster.add(random.draw(from: ["m3", followers[0].name]), joins: true)
        let isReplacement = joiner.name != "m3"
        joiner.restart(now: cluster.now) { $0.peerAddress = "new:2" }
        try expect(cluster.send(put(), to: joiner), "recovering")
        let addition = MemberAddition(id: joiner.id.rawValue, name: joiner.name, peerAddress: joiner.address)
        let change = ChangeMembersOperation(add: [addition], remove: isReplacement ? [followers[0].id.rawValue] : [])
        cluster.cutOff = [joiner]
        cluster.afterTurn = { member, _ in
            let known = member.replica.state.members.members.count { $0.info != nil }
            if member === leader, known < 3 { throw Violation("a change of members has dropped their addresses") }
        }
        try expect(cluster.send(.write(.changeMembers(change), .none), to: followers[1]), "applied")
        try expect(try view(at: leader).changeWaitsFor, "\(joiner.name) to catch up", "what the change waits for")
        try require(
            cluster.members.dropLast().allSatisfy { $0.targets.contains("new:2") }, "the learner is not dialled")
        let refusal = isReplacement ? "ambiguousName" : "notVoter"
        try expect(cluster.send(.transferLeadership(to: joiner.name), to: leader), refusal)
        try expect(Set(leader.replica.gauges.peers.map(\.name)).count, 3, "the names in the gauges")
        guard random.chance(percent: 70) else {
            try expect(cluster.send(.write(.cancelMemberChange, .none), to: leader), "applied")
            try expect(try view(at: leader).members.count, 3, "the members after the cancellation")
            return try expect("the last dial", in: 10_000...10_000 + Self.slack) { !leader.targets.contains("new:2") }
        }
        cluster.cutOff = []
        cluster.connect(joiner)
        try expect("the promotion", in: 0...500) { joiner.replica.isVoter }
        let after = try view(at: joiner)
        try expect(after.members.map(\.roleName), Array(repeating: "voter", count: isReplacement ? 3 : 4), "the roles")
        try expect(after.changeWaitsFor, "", "what no change waits for")
        let infos = joiner.replica.state.members.members.compactMap(\.info?.peerAddress)
        try expect(infos.sorted(), after.members.map(\.peerAddress).sorted(), "the replicated addresses")
    }

    private func removeMember() throws {
        let (leader, followers) = try form()
        let (member, isAway) = (random.draw(from: [leader, followers[0]]), random.chance(percent: 50))
        let waiting = cluster.send(poll(wait: 60_000), to: member, timeout: 60_000)
        try cluster.settle()
        if isAway { try isolate(member) }
        let change = ChangeMembersOperation(remove: [member.id.rawValue])
        let call = cluster.send(.write(.changeMembers(change), .none), to: followers[1])
        try expect(call, "applied", after: 0...(isAway ? 2500 : 0))
        if isAway {
            try expect("the last dial", in: 10_000...10_000 + Self.slack) {
                !followers[1].targets.contains(member.address)
            }
            cluster.cutOff = []
        }
        try expect("the halt", in: 0...(isAway ? 500 : 0)) {
            if case .removed = member.halt { true } else { false }
        }
        try expect(waiting.kind, "noLeader", "a pending request")
        try require(
            cluster.members.contains { $0.targets.contains(member.address) }, "a removed member gets no answers")
    }

    private func moveMember() throws {
        let (leader, followers) = try form()
        let member = followers[0]
        cluster.cutOff = [member]
        member.restart(now: cluster.now) {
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
        try expect("the second report", in: 1000...2000 + Self.slack) { leader.targets != before }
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
}
