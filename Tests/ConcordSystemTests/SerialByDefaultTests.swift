import Synchronization
import Testing

/// `.ci/test` does not pass `--no-parallel` to its system lanes, so this suite checks what plain `swift test` relies on.
@Suite struct SerialByDefaultTests {
    private static let running = Atomic(0)

    @Test(arguments: 1...4) func `no other test runs beside a system test`(_: Int) async throws {
        #expect(Self.running.add(1, ordering: .relaxed).oldValue == 0)
        defer { Self.running.subtract(1, ordering: .relaxed) }
        // This tests how the real process schedules its tests: a parallel run would start another case meanwhile.
        try await Task.sleep(for: .milliseconds(20))
    }
}
