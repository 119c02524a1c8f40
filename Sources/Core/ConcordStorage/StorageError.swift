/// An error in opening or using a data directory.
package enum StorageError: Error, Equatable, Sendable {
    /// A disk operation failed. It is never retried, because a failed write or fsync leaves the disk state unknown.
    case disk(DiskError)
    /// There is no space for a new segment or snapshot. Durable data is unaffected, so the caller can discard the
    /// partial file and retry later.
    case full(DiskError)
    /// Required data is missing or corrupt in a way that a crash cannot explain.
    case damaged(file: String, offset: Int, what: String)
    /// The file is intact, but a newer version of Concord wrote it.
    case newerFormat(file: String, found: Int, known: Int)
    /// A record has a known format and a valid checksum, but this version cannot interpret its content.
    case unreadableRecord(file: String, offset: Int)
    /// Neither slot of the vote file can be verified: this member may have voted for anyone.
    case bothVoteSlotsBad
    /// The member record is missing, but `file` shows that a member has used this directory.
    case memberRecordMissing(file: String)
}

extension StorageError: CustomStringConvertible {
    /// What is wrong, where, and what the operator should do.
    package var description: String {
        switch self {
        case .disk(let error):
            return "the disk failed: \(error). The state on disk is now unknown, so this member stops; "
                + "check the disk (space, kernel log), then start it again."
        case .full(let error):
            return "the disk is full: \(error). Nothing already written is affected. Free some space, "
                + "then start this member again."
        case .damaged(let file, let offset, let what):
            return "\(file) is damaged at offset \(offset): \(what). Nothing was changed. Restore the file from the "
                + "disk's own redundancy if there is any; otherwise \(StorageError.replacement)"
        case .newerFormat(let file, let found, let known):
            return "\(file) has format \(found), and this version knows formats up to \(known). Nothing was changed. "
                + "Start the newer version that wrote it."
        case .unreadableRecord(let file, let offset):
            return "\(file) has an intact record at offset \(offset) that this version cannot read. "
                + "Nothing was changed. Start the newer version that wrote it."
        case .bothVoteSlotsBad:
            return "both slots of vote are damaged (offsets 0 and \(StorageLimits.blockBytes)): this member's vote "
                + "is lost, so it must never vote again under this id. Nothing was changed. To recover, "
                + StorageError.replacement
        case .memberRecordMissing(let file):
            return "member is missing, but \(file) has content: this directory belongs to a member whose record was "
                + "lost. Nothing was changed. Put the member file back if it was moved; otherwise "
                + StorageError.replacement
        }
    }

    private static let replacement =
        "replace this member with one that has a new id: start it with an empty data directory, let it join the "
        + "cluster, and remove the old id. If it is the only voter, restore a backup with 'concordd restore' instead."
}

extension DiskError: CustomStringConvertible {
    package var description: String {
        switch kind {
        case .notFound: return "\(operation): no such file"
        case .full: return "\(operation): no space is left"
        case .failed(let errno): return "\(operation): error \(errno)"
        }
    }
}

/// Runs disk operations and wraps any failure in `StorageError.disk`.
func onDisk<Result>(_ body: () throws(DiskError) -> Result) throws(StorageError) -> Result {
    do throws(DiskError) {
        return try body()
    } catch {
        throw .disk(error)
    }
}

/// Like `onDisk`, but reports a full disk as `.full`. Use it for allocations that leave durable data untouched.
func onDiskAllocating<Result>(_ body: () throws(DiskError) -> Result) throws(StorageError) -> Result {
    do throws(DiskError) {
        return try body()
    } catch {
        throw error.kind == .full ? .full(error) : .disk(error)
    }
}
