import ConcordModel
import ConcordState
import Testing

@Suite struct FeatureLevelTests {
    private static let info = MemberInfo(
        boot: 3, peerAddress: "h:1", clientURL: "http://h", featureLevel: 2, build: "0.2")

    /// Returns the state of a two-member cluster at the given feature level.
    private func machine(level: UInt16 = 2) -> StateMachine {
        var machine = StateMachine()
        machine.configure([
            ClusterMember(id: 1, name: "a", peerAddress: "a:1"), ClusterMember(id: 2, name: "b", peerAddress: "b:1"),
        ])
        if level > 1 { _ = machine.apply(Command(operation: .raiseFeatureLevel(level))) }
        return machine
    }

    private func reportInfo(
        _ machine: inout StateMachine, _ member: UInt128, _ info: MemberInfo = FeatureLevelTests.info
    ) -> Outcome {
        machine.apply(
            Command(
                operation: .memberInfo(MemberInfoOperation(member: member, info: info)),
                featureLevel: machine.featureLevel))
    }

    @Test func `an operation above the current feature level is refused, even when resent after an upgrade`() {
        var machine = machine(level: 1)
        let hash = machine.stateHash
        #expect(reportInfo(&machine, 1).code == .featureLevelTooLow)
        #expect(machine.stateHash == hash)
        let command = Command(
            operation: .put(PutOperation(key: Key(text: "/a"), value: [1])),
            origin: Origin(member: 1, boot: 1, sequence: 1, done: 0), featureLevel: 2)
        #expect(machine.apply(command).code == .featureLevelTooLow)
        _ = machine.apply(Command(operation: .raiseFeatureLevel(2)))
        let again = machine.apply(command)
        #expect(again.code == .featureLevelTooLow && again.replayed, "a refused command succeeded on resend")
        #expect(reportInfo(&machine, 1).result?.status == .memberInfoChanged)
    }

    @Test func `member info survives configuration changes and does not advance the revision`() {
        var machine = machine()
        let hash = machine.stateHash
        #expect(reportInfo(&machine, 2).result?.status == .memberInfoChanged)
        #expect(machine.stateHash != hash && machine.revision == .zero)
        #expect(machine.stateHash == machine.recomputedHash())
        machine.configure([
            ClusterMember(id: 2, name: "b", peerAddress: "b:1"), ClusterMember(id: 3, name: "c", peerAddress: "c:1"),
        ])
        #expect(machine.members.members.map(\.info) == [FeatureLevelTests.info, nil])
        #expect(machine.members.members.map(\.address) == ["h:1", "c:1"])
    }

    @Test func `member info from an earlier boot or an unknown member is refused`() {
        var machine = machine()
        _ = reportInfo(&machine, 1)
        var older = FeatureLevelTests.info
        (older.boot, older.peerAddress) = (2, "old:1")
        let hash = machine.stateHash
        #expect(reportInfo(&machine, 1, older).code == .memberInfoOutdated)
        #expect(reportInfo(&machine, 3).code == .memberNotFound)
        #expect(machine.stateHash == hash)
        older.boot = 4
        #expect(reportInfo(&machine, 1, older).result?.status == .memberInfoChanged)
        #expect(machine.members.members[0].address == "old:1")
    }

    @Test func `a moved member's new address is reserved and its old address is free`() {
        var machine = machine()
        _ = reportInfo(&machine, 1)
        func add(_ address: String) -> Command {
            let addition = MemberAddition(id: 9, name: "n", peerAddress: address)
            return Command(operation: .changeMembers(ChangeMembersOperation(add: [addition])))
        }
        #expect(machine.apply(add("h:1")).code == .memberKnown)
        #expect(machine.apply(add("a:1")).result?.status == .memberChangeBegun)
    }

    /// Level 1 builds can read only version 1.
    @Test func `an image uses the format version that all members can read`() throws {
        for (level, version) in [(UInt16(1), UInt8(1)), (2, 2), (3, 3), (4, 4), (5, 5), (6, 6)] {
            var machine = machine(level: level)
            _ = reportInfo(&machine, 1)
            let image = machine.image(pieceBytes: 1 << 20)
            #expect(image[0][1] == version)
            var reader = StateImageReader(featureLevelMax: 6)
            for piece in image { try reader.read(piece) }
            let copy = try reader.finish()
            #expect(copy.stateHash == machine.stateHash && copy.members == machine.members)
            #expect(copy.recomputedHash() == machine.stateHash && copy.featureLevel == level)
            guard level > 1 else { continue }
            var low = StateImageReader(featureLevelMax: level - 1)
            #expect(throws: StateImageError.newerFeatureLevel(level)) { try low.read(image[0]) }
        }
    }

    @Test func `an image whose version does not match its feature level is refused`() {
        for (level, version) in [(UInt16(1), UInt8(2)), (2, 1)] {
            var image = machine(level: level).image(pieceBytes: 1 << 20)
            image[0][1] = version
            #expect(throws: StateImageError.self) { try StateMachine.read(image) }
        }
    }

    /// During a rolling upgrade, old and new builds compare their hashes at level 1.
    @Test func `the state hash at level 1 matches builds that predate feature levels`() {
        var machine = machine(level: 1)
        _ = machine.apply(Command(operation: .put(PutOperation(key: Key(text: "/a"), value: [1]))))
        #expect(String(machine.stateHash, radix: 16) == "c29ec6f1186eb1cd3bf0e776965f76c4")
    }

    @Test func `a leader operation from another term has no effect`() {
        var machine = StateMachine()
        machine.beginEntry(epoch: Epoch(4), clock: 0)
        let outcome = machine.apply(Command(operation: .raiseFeatureLevel(2), requiredEpoch: Epoch(3)))
        guard case .refused(let refusal) = outcome.verdict else {
            Issue.record("it was applied")
            return
        }
        #expect(refusal.code == .otherTerm && machine.featureLevel == 1)
    }
}
