import ConcordAPI
import Testing

@Suite struct StopVerdictTests {
    /// Asks about `a`, which leads. Each of `cuts` is a sender and a receiver, and `idle` have not checked their disks.
    private func verdict(
        of names: String = "abc", cuts: [String] = [], idle: String = "", unexamined: String = "",
        findings: [(id: String, subject: String)] = []
    ) -> StopVerdict {
        let names = names.map(String.init)
        var cluster = ClusterDocument(clusterID: "", leader: "a", members: [])
        cluster.members = names.map {
            .init(
                id: $0, name: $0, role: "voter", isLeader: $0 == "a", peerAddress: "", clientURL: nil, build: nil,
                matchIndex: 7, lag: 0, silentMilliseconds: 0)
        }
        let members = names.filter { !unexamined.contains($0) }.map { name in
            DoctorDocument.Member(
                name: name, clientURL: nil, checkedMilliseconds: idle.contains(name) ? 2000 : 0,
                links: names.map { .init(from: $0, silentMilliseconds: cuts.contains($0 + name) ? 2000 : 0) })
        }
        let found = findings.map { DoctorFinding($0.id, .error, subject: $0.subject, "It is so.", advice: "") }
        return StopVerdict(
            stopping: cluster.members[0], of: cluster, DoctorDocument(member: "a", findings: found, members: members),
            goal: 7, freshness: 2000)
    }

    @Test func `only the links among those that remain matter, in either direction`() {
        #expect(verdict(cuts: ["ab", "ca"]).mayStop)
        #expect(!verdict(cuts: ["cb"]).mayStop)
        #expect(
            verdict(cuts: ["bc"]).reason
                == "1 of 3 voters would remain, and 2 are needed; cannot talk to each other: b and c")
    }

    @Test func `of five, three must all reach each other`() {
        #expect(verdict(of: "abcde", cuts: ["bc", "bd", "be"]).mayStop)
        #expect(!verdict(of: "abcde", cuts: ["bc", "de"]).mayStop)
        #expect(!verdict(of: "abcde", cuts: ["cd", "ce", "de"]).mayStop)
    }

    @Test func `a voter whose disk has not been seen to work does not count`() {
        #expect(verdict(idle: "a").mayStop)
        #expect(verdict(idle: "b").reason.hasSuffix("in trouble: b"))
        #expect(!verdict(findings: [("disk_hangs", "c")]).mayStop)
    }

    @Test func `neither a limping voter nor a lossy link is relied on`() {
        #expect(verdict(findings: [("member_limps", "a"), ("link_lossy", "a and b")]).mayStop)
        #expect(!verdict(findings: [("member_limps", "b")]).mayStop)
        #expect(!verdict(findings: [("link_lossy", "b and c")]).mayStop)
    }

    @Test func `a member that could not start again must not stop, but the others may`() {
        let own = verdict(findings: [("cannot_restart", "a")])
        #expect(!own.mayStop && own.reason == "It is so")
        #expect(verdict(findings: [("cannot_restart", "b")]).mayStop)
    }

    @Test func `a yes says which members it could not examine`() {
        let answer = verdict(unexamined: "c")
        #expect(answer.mayStop && answer.reason.hasSuffix("; not examined: the disk and links of c"))
    }
}
