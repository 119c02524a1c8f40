import ConcordRaft
import ConcordReplica
import ConcordState
import Testing

extension SnapshotSettings {
    /// A few dozen writes make a snapshot due, which travels in many chunks.
    static let tiny = SnapshotSettings(logBytes: 2000, chunkBytes: 100, windowBytes: 300)
}

extension StateCheckSettings {
    static let quick = StateCheckSettings(
        reportMilliseconds: 100, disagreementTimeoutMilliseconds: 1000, stepMilliseconds: 5, pauseMilliseconds: 200)
}

extension MemberHarness {
    /// Returns three members, with one follower cut off and the entries it needs compacted by the others.
    static func withOneBehind() -> (harness: MemberHarness, leader: Int, behind: Int) {
        let harness = MemberHarness(members: 3, snapshots: .tiny)
        let leader = harness.elect()
        let behind = (0..<3).first { $0 != leader } ?? 0
        harness.unreachable = [behind]
        harness.write(200, at: leader)
        return (harness, leader, behind)
    }

    /// Writes `count` entries.
    func write(_ count: Int, at member: Int) {
        for number in 0..<count {
            request(UInt64(replies.count + 1_000_000), at: member, put("/key-\(number % 50)", "value \(number)"))
            settle()
        }
    }

    var installedCount: Int { notices.count { if case .snapshotInstalled = $0 { true } else { false } } }

    /// Checks that all members hold the same, sound state.
    func expectAgreement(_ comment: Comment? = nil, sourceLocation: SourceLocation = #_sourceLocation) {
        let first = replicas[0]
        let allAgree = replicas.allSatisfy {
            $0.appliedIndex == first.appliedIndex && $0.state.stateHash == first.state.stateHash
                && $0.state.recomputedHash() == first.state.stateHash && !$0.isStateDiverged
        }
        #expect(allAgree, comment, sourceLocation: sourceLocation)
    }
}
