import ConcordClient
import ConcordTestKit
import Foundation
import Testing

@Suite struct ErrorDescriptionTests {
    @Test func `a member's advice reaches a caller with the library's names`() async throws {
        try await VirtualCluster.run(seed: 1) { cluster in
            let client = try cluster.process("caller").client
            _ = try await client.put("/a/b", "", createsParents: true)
            let orphan = await #expect(throws: ConcordError.self) { try await client.put("/x/y", "") }
            #expect(orphan?.localizedDescription.hasSuffix("or pass createsParents: true") == true)
            let parent = await #expect(throws: ConcordError.self) { try await client.delete("/a") }
            #expect(parent?.localizedDescription.hasSuffix("or pass recursive: true") == true)
        }
    }

    @Test func `public errors describe themselves to Foundation`() {
        let errors: [any Error] = [
            ConcordError(.closed, detail: "why"), CheckWarning("slow"), TransportFailure.timedOut,
        ]
        #expect(errors.map(\.localizedDescription) == ["closed: why", "slow", "no reply arrived in time"])
    }
}
