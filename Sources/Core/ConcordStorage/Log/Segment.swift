import ConcordBytes

/// The names of the log's files: `log-` and the segment's sequence number in 16 hexadecimal digits.
enum SegmentName {
    private static let prefix = "log-"

    static func of(_ sequence: UInt64) -> String {
        let digits = String(sequence, radix: 16)
        return prefix + String(repeating: "0", count: 16 - digits.count) + digits
    }

    /// Parses the sequence number from a file name, or returns `nil` if it is not a segment name.
    static func sequence(of name: String) -> UInt64? {
        guard name.hasPrefix(prefix), let sequence = UInt64(name.dropFirst(prefix.count), radix: 16) else { return nil }
        return of(sequence) == name ? sequence : nil
    }

    /// Whether `name` is a temporary segment file, as left by a crash.
    static func isLeftover(_ name: String) -> Bool {
        name.hasSuffix(temporarySuffix) && sequence(of: String(name.dropLast(temporarySuffix.count))) != nil
    }
}

/// A job that preallocates a segment file. It is independent of `LogStore`, so it can run on another thread while the
/// log is being written.
package struct SegmentPreparation: Equatable, Sendable {
    package let sequence: UInt64
    package let bytes: Int

    /// Fills a temporary file with zeros, syncs it and renames it, so that a segment is always fully allocated and
    /// zeroed. Overwriting allocated blocks costs half as much as appending, and cannot run out of space.
    ///
    /// - Throws: `.full` if the disk is full. The caller must then call `discard`.
    package func run<Storage: Disk>(on disk: inout Storage) throws(StorageError) {
        try discard(on: &disk)
        let file = try onDiskAllocating { () throws(DiskError) in try disk.open(temporary, creating: true) }
        do throws(StorageError) {
            try onDiskAllocating { () throws(DiskError) in
                try writeZeros(to: file, in: 0..<bytes, on: &disk)
                try disk.synchronize(file)
            }
        } catch {
            disk.close(file)
            throw error
        }
        disk.close(file)
        try onDiskAllocating { () throws(DiskError) in try disk.rename(temporary, to: SegmentName.of(sequence)) }
        try onDisk { () throws(DiskError) in try disk.synchronizeDirectory() }
    }

    /// Removes the temporary file of a failed run, which may be using all remaining disk space.
    package func discard<Storage: Disk>(on disk: inout Storage) throws(StorageError) {
        try onDisk { () throws(DiskError) in
            if try disk.list().contains(temporary) { try disk.remove(temporary) }
        }
    }

    private var temporary: String { SegmentName.of(sequence) + temporarySuffix }
}

/// Writes zeros to `range` of a file, without syncing.
func writeZeros<Storage: Disk>(
    to file: DiskFile, in range: Range<Int>, on disk: inout Storage
) throws(DiskError) {
    var position = range.lowerBound
    while position < range.upperBound {
        let count = min(range.upperBound - position, StorageLimits.preparationBytes)
        try disk.write(zeros: count, to: file, at: position)
        position += count
    }
}
