import ConcordModel
import ConcordState
import Testing

/// The operations and records of tokens' users and of backups.
@Suite struct SightingGoldenTests {
    private static let digest = [UInt8](repeating: 7, count: AccessLimits.digestBytes)
    private static let sighting = TokenSighting(from: [0x68], digest: digest, .old, at: 258)

    static let operations: [(name: String, value: Operation)] = [
        ("a member's sightings", .sighting(.ofMember([.init([0x61], sighting)], hasSentBackup: true))),
        ("a backup job's report", .sighting(.backupJob(failure: "x", periodMilliseconds: 258))),
    ]

    static var state: StateMachine {
        var state = StateMachine()
        state.beginEntry(epoch: Epoch(1), clock: 258)
        let start: [Operation] = [.raiseFeatureLevel(7), .access(.initialize(id: [0x61], digest: digest, .closed))]
        for operation in start + operations.map(\.value) {
            _ = state.apply(Command(operation: operation, principal: Principal.local.bytes, wallMilliseconds: 1000))
        }
        return state
    }

    @Test func `an image with sightings matches its golden bytes`() throws {
        try GoldenFile("sightings-image").verify(imageOf: Self.state, named: "sightings")
    }
}
