import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordStorage
import Testing

@Suite struct FormationTests {
    private let listed = ["a", "b", "c"].map { ListedMember(name: $0, peerAddress: "\($0):1") }

    private func identity(_ number: UInt128, _ name: String) -> PeerIdentity {
        PeerIdentity(
            id: MemberID(number), name: name, boot: 1, peerAddress: "\(name):1", clientURL: "http://\(name)",
            featureLevel: ModelLimits.featureLevel, build: "test", clusterID: nil)
    }

    private func formationOfA(listed: [ListedMember]? = nil) -> Formation {
        Formation(own: MemberID(1), ownName: "a", listed: listed ?? self.listed)
    }

    @Test func `no hash is announced until every member's id is known`() {
        var formation = formationOfA()
        #expect(formation.announcement == nil)
        formation.met(identity(2, "b"))
        #expect(formation.announcement == nil)
        formation.met(identity(3, "c"))
        #expect(formation.announcement != nil)
    }

    @Test func `a peer that returns with a new id must announce again`() {
        var formation = formationOfA()
        formation.met(identity(2, "b"))
        formation.met(identity(3, "c"))
        let cluster = formation.announcement ?? ClusterID(0)
        formation.received(announce: cluster, from: MemberID(2))
        formation.received(announce: cluster, from: MemberID(3))
        formation.met(identity(4, "c"))
        #expect(formation.announcement != cluster)
        #expect(formation.outcome == .waiting)
    }

    /// Simulator seed 604517: while persisting its configuration, the member met the replacement of a wiped peer and
    /// announced a new hash. The other two then formed a second cluster that included it.
    @Test func `a member that has chosen a configuration announces no other`() throws {
        var member = replica(MemberRecord(id: MemberID(1), name: "a", boot: 1))
        member.step(.peerConnected(identity(2, "b")))
        member.step(.peerConnected(identity(3, "c")))
        let sent = member.takeEffects().messages
        guard case .announce(let cluster)? = sent.last?.1 else {
            Issue.record("nothing was announced")
            return
        }
        for peer in [MemberID(2), MemberID(3)] { member.step(.peerMessage(from: peer, .announce(cluster))) }
        let record = try #require(member.takeEffects().memberRecord)
        member.step(.peerConnected(identity(4, "c")))
        #expect(member.takeEffects().messages.allSatisfy { $0.message.isRecollection })
        member.step(.memberRecordDurable)
        let notified = member.takeEffects().messages.filter {
            if case .formed(cluster, _) = $0.1 { true } else { false }
        }
        #expect(notified.map(\.0) == [MemberID(2), MemberID(3), MemberID(4)], "the replacement is notified too")
        #expect(record.clusterID == cluster)
    }

    @Test func `all members compute the same hash`() {
        var formation = formationOfA()
        formation.met(identity(2, "b"))
        formation.met(identity(3, "c"))
        var other = Formation(own: MemberID(3), ownName: "c", listed: listed.reversed())
        other.met(identity(1, "a"))
        other.met(identity(2, "b"))
        #expect(formation.announcement == other.announcement)
        var elsewhere = Formation(
            own: MemberID(3), ownName: "c", listed: listed.dropLast() + [ListedMember(name: "c", peerAddress: "c:2")])
        elsewhere.met(identity(1, "a"))
        elsewhere.met(identity(2, "b"))
        #expect(formation.announcement != elsewhere.announcement)
    }

    @Test func `one id under two names does not form a cluster`() {
        var formation = formationOfA()
        formation.met(identity(2, "b"))
        formation.met(identity(2, "c"))
        #expect(formation.announcement == nil)
    }

    private func replica(
        _ record: MemberRecord, listed: [ListedMember]? = nil, joins: Bool = false, clusterID: ClusterID? = nil
    ) -> Replica {
        Replica(
            ReplicaStart(
                record: record, hardState: HardState(term: .zero, votedFor: nil), entries: [],
                listed: listed ?? self.listed, joins: joins, clusterID: clusterID, clientURL: "http://a", build: "test",
                raft: RaftSettings(), seed: 1, now: 0))
    }

    private func configuration(_ ids: UInt128...) -> Configuration {
        Configuration(
            members: zip(ids, listed).map { .init(id: MemberID($0), name: $1.name, peerAddress: $1.peerAddress) })
    }

    @Test func `a member that expects an existing cluster neither forms nor announces one`() {
        let record = MemberRecord(id: MemberID(1), name: "a", boot: 1)
        var alone = replica(record, listed: [listed[0]], clusterID: ClusterID(9))
        #expect(alone.takeEffects().memberRecord == nil)
        let cluster = Formation.clusterID(configuration(1, 2, 3))
        var member = replica(record, clusterID: cluster)
        for (id, name) in [(UInt128(2), "b"), (3, "c")] {
            member.step(.peerConnected(identity(id, name)))
            member.step(.peerMessage(from: MemberID(id), .announce(cluster)))
        }
        let effects = member.takeEffects()
        #expect(effects.messages.allSatisfy { $0.message.isRecollection } && effects.memberRecord == nil)
        // It gets the configuration from a peer that has already formed the cluster.
        member.step(.peerMessage(from: MemberID(2), .formed(cluster, configuration(1, 2, 3))))
        #expect(member.takeEffects().memberRecord?.clusterID == cluster)
    }

    @Test func `a joining member ignores clusters other than the expected one`() {
        let (old, new) = (configuration(4, 2), configuration(3))
        var member = replica(MemberRecord(id: MemberID(1), name: "a", boot: 1), joins: true)
        member.step(.joins(Formation.clusterID(new)))
        member.step(.peerConnected(identity(2, "b")))
        member.step(.peerMessage(from: MemberID(2), .formed(Formation.clusterID(old), old)))
        var effects = member.takeEffects()
        #expect(effects.memberRecord == nil && effects.halt == nil)
        member.step(.peerConnected(identity(3, "c")))
        member.step(.peerMessage(from: MemberID(3), .formed(Formation.clusterID(new), new)))
        effects = member.takeEffects()
        #expect(effects.memberRecord?.initialConfiguration == new)
    }

    @Test func `a member adopts a formed peer's configuration that contains its id`() {
        var member = replica(MemberRecord(id: MemberID(1), name: "a", boot: 2))
        let configuration = Configuration(
            members: listed.enumerated().map {
                .init(id: MemberID(UInt128($0.offset + 1)), name: $0.element.name, peerAddress: $0.element.peerAddress)
            })
        let cluster = Formation.clusterID(configuration)
        member.step(.peerConnected(identity(2, "b")))
        member.step(.peerMessage(from: MemberID(2), .formed(cluster, configuration)))
        let effects = member.takeEffects()
        #expect(effects.halt == nil)
        #expect(effects.memberRecord?.clusterID == cluster)
        #expect(effects.memberRecord?.initialConfiguration == configuration)
        #expect(member.status.clusterID == nil, "clients learn the id only once it is durable")
        member.step(.memberRecordDurable)
        #expect(member.status.clusterID == cluster)
    }

    @Test func `a configuration that does not match its cluster id is ignored`() {
        var member = replica(MemberRecord(id: MemberID(1), name: "a", boot: 2))
        let configuration = Configuration(members: [.init(id: MemberID(1), name: "a", peerAddress: "a:1")])
        member.step(.peerConnected(identity(2, "b")))
        member.step(.peerMessage(from: MemberID(2), .formed(ClusterID(5), configuration)))
        let effects = member.takeEffects()
        #expect(effects.memberRecord == nil)
        #expect(effects.halt == nil)
    }
}

extension PeerMessage {
    /// One follows every handshake.
    fileprivate var isRecollection: Bool { if case .recollection = self { true } else { false } }
}
