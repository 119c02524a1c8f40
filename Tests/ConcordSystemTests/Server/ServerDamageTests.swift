import Testing

/// Corrupts a stopped member's files one field at a time and restarts it. The member must either serve exactly the
/// acknowledged writes, or refuse to start, name the corrupt file and leave the directory unchanged.
@Suite(.serialized) struct ServerDamageTests {
    private func sample(_ places: [DamagedPlace]) -> [DamagedPlace] {
        stride(from: 0, to: places.count, by: Sweep.stride(short: 13)).map { places[$0] }
    }

    @Test func `a member of three handles corruption in the middle and at the end of its log`() throws {
        let trial = try DamageTrial(members: 3)
        let places = try DamagePlaces(in: trial.image).ofMiddleAndLastGroup()
        #expect(places.count >= 60)
        print(try trial.run(sample(places)))
    }

    @Test func `a member of three handles corruption in the rest of its log and in its other files`() throws {
        let trial = try DamageTrial(members: 3)
        let table = try DamagePlaces(in: trial.image)
        let places = try table.ofTheRestOfTheLog() + table.ofVotes() + table.ofMember() + table.ofSnapshots()
        #expect(places.count >= 60)
        print(try trial.run(sample(places)))
    }

    @Test func `a member of three handles corruption after an earlier log loss`() throws {
        let trial = try DamageTrial(members: 3)
        try trial.induceLogLoss()
        let table = try DamagePlaces(in: trial.image)
        let votes = try table.ofVotes()
        #expect(votes.contains { $0.name.contains("index of the claim") }, "no log-loss marker was found")
        print(try trial.run(sample(try table.ofEnd() + votes)))
    }

    @Test func `a single-member cluster handles corruption in any of its files`() throws {
        let trial = try DamageTrial(members: 1)
        let table = try DamagePlaces(in: trial.image)
        let places =
            try table.ofMiddleAndLastGroup() + table.ofTheRestOfTheLog() + table.ofVotes() + table.ofMember()
            + table.ofSnapshots()
        #expect(places.count >= 60)
        print(try trial.run(sample(places)))
    }
}
