import ConcordLinux

/// A temporary directory that is deleted on deinit.
final class ScratchDirectory: Sendable {
    let path: String

    init() throws {
        path = "/tmp/concord-tests-\(SystemRandom.uint64())"
        _ = try Directory.create(path)
    }

    deinit {
        let removal = try? ChildProcess(path: "/bin/rm", arguments: ["-rf", path])
        _ = removal?.wait(milliseconds: 10_000)
    }
}

/// Runs `body` with a new, empty directory and removes it afterwards.
func withScratchDirectory(_ body: (String) throws -> Void) throws {
    try withExtendedLifetime(ScratchDirectory()) { try body($0.path) }
}
