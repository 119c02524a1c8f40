/// Recognizes a directory left by an interrupted `concordd restore`, which writes the snapshot first and the member
/// record last.
package enum InterruptedRestore {
    /// The file name prefix of both complete and partial snapshots.
    package static let filePrefix = "snapshot-"

    /// Files that an otherwise empty directory may contain: the lock file, and `lost+found` at the root of a mount.
    package static let ignoredFiles: Set<String> = [DirectoryLock.name, "lost+found"]

    /// Returns whether the files include a snapshot but no member record. The directory of a member that has lost its
    /// record also matches.
    package static func matches(_ names: [String]) -> Bool {
        !names.contains("member") && names.contains { $0.hasPrefix(filePrefix) }
    }
}
