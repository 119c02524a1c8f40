import Foundation

/// Delays the syncs of all members of a cluster, through the launcher built from Jepsen-style/disk/slow-syncs.c.
package struct SyncDelay: Sendable {
    static var source: String? { HostTools.bundled("disk/slow-syncs.c") }

    private let launcher: String
    private let control: String

    /// Compiles the launcher, and checks that the kernel lets it work.
    package init(directory: String) throws {
        launcher = directory + "/slow-syncs"
        control = directory + "/sync-delay"
        guard let compiler = MemberDisk.compiler, let source = Self.source else {
            throw RunError("slow syncs need a C compiler and their source")
        }
        try HostTools.run(compiler, ["-O1", "-o", launcher, source])
        try HostTools.run(launcher, [control, "true"])
    }

    /// The words that precede a member's command.
    package var prefix: [String] { [launcher, control] }

    package func begin(milliseconds: ClosedRange<Int>) throws {
        try "\(milliseconds.lowerBound) \(milliseconds.upperBound)\n".write(
            toFile: control, atomically: true, encoding: .utf8)
    }

    /// - Returns: the number of syncs that were delayed.
    @discardableResult
    package func end() -> Int {
        try? FileManager.default.removeItem(atPath: control)
        defer { try? FileManager.default.removeItem(atPath: control + ".hits") }
        return HostTools.size(of: control + ".hits")
    }

    func removeFiles() {
        end()
        try? FileManager.default.removeItem(atPath: launcher)
    }
}
