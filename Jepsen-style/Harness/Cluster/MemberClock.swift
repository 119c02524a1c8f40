import Foundation

/// Fakes a member's clocks by preloading Debian's libfaketime into its process.
package struct MemberClock: Sendable {
    /// The clocks to fake, and how.
    package enum Setting: Equatable, Sendable {
        /// Fakes only the wall clock, whose offset and rate may change at any time.
        case wall(offsetSeconds: Int, rate: Double)
        /// Fakes all clocks. The rate is fixed for the life of the process, because a monotonic clock must not jump.
        case all(rate: Double)

        /// The setting in libfaketime's syntax.
        var text: String {
            switch self {
            case .wall(let offset, let rate): String(format: "%+ds x%.4f\n", offset, rate)
            // The offset makes the setting visible from outside.
            case .all(let rate): String(format: "+3600s x%.4f\n", rate)
            }
        }
    }

    let library: String

    /// Fails if libfaketime is not installed.
    init?() {
        let directories = (try? FileManager.default.contentsOfDirectory(atPath: "/usr/lib")) ?? []
        let places = directories.sorted().map { "/usr/lib/\($0)/faketime/libfaketimeMT.so.1" }
        guard let library = places.first(where: FileManager.default.fileExists) else { return nil }
        self.library = library
    }

    /// Writes `setting` to the control file at `path` and returns the environment variables for the member.
    func environment(_ setting: Setting, path: String) throws -> [String: String] {
        try MemberClock.write(setting, path: path)
        var variables = [
            "LD_PRELOAD": library, "FAKETIME_TIMESTAMP_FILE": path,
            // Reread the control file once a second. Reading it on every call would dominate the member's CPU time.
            "FAKETIME_CACHE_DURATION": "1",
            // libfaketime allocates under its lock, and would deadlock if mimalloc then read the clock to return memory.
            "MIMALLOC_ALLOW_DECOMMIT": "0",
        ]
        if case .wall = setting { variables["FAKETIME_DONT_FAKE_MONOTONIC"] = "1" }
        return variables
    }

    static func write(_ setting: Setting, path: String) throws {
        try Data(setting.text.utf8).write(to: URL(fileURLWithPath: path), options: .atomic)
    }

    /// Removes the shared memory that libfaketime leaks when its process is killed.
    static func removeRemains(of process: Int32) {
        for name in ["faketime_shm_\(process)", "sem.faketime_sem_\(process)"] {
            try? FileManager.default.removeItem(atPath: "/dev/shm/\(name)")
        }
    }
}
