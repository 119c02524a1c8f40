import Foundation
import Synchronization

/// Controls the faults of one member's disk, through the library built from Jepsen-style/disk/faults.c.
package final class MemberDisk: Sendable {
    package enum Fault: String, Sendable {
        /// Files cannot grow.
        case full
        /// Each sync takes 150 ms longer.
        case slow
        /// Syncs do not return.
        case hang
        /// Syncs return EIO.
        case fail
    }

    private static let sectorBytes = 512
    /// The offset and the file size that precede the sector in an undo record.
    private static let headerBytes = 16

    let data: String
    private let control: String
    /// How many nemeses want each fault. The lock also serializes changes to the files of a stopped member.
    private let users = Mutex<[Fault: Int]>([:])

    package init(data: String) {
        self.data = data
        control = data + ".disk"
    }

    static var compiler: String? { ["cc", "clang"].first { HostTools.program($0) != nil } }

    static var source: String? { HostTools.bundled("disk/faults.c") }

    /// Compiles the library.
    package static func buildLibrary(at path: String) throws {
        guard let compiler, let source else { throw RunError("disk faults need a C compiler and their source") }
        try HostTools.run(compiler, ["-O1", "-shared", "-fPIC", "-o", path, source])
    }

    /// The variables that tell the library which files to affect.
    package func environment() throws -> [String: String] {
        try FileManager.default.createDirectory(atPath: control, withIntermediateDirectories: true)
        return ["DISK_DATA": data, "DISK_CONTROL": control]
    }

    package func begin(_ fault: Fault) throws {
        try users.withLock { users in
            if users[fault, default: 0] == 0 { try Data().write(to: URL(fileURLWithPath: path(fault))) }
            users[fault, default: 0] += 1
        }
    }

    /// The number of system calls that an active fault has affected.
    package func hits(_ fault: Fault) -> Int { HostTools.size(of: path(fault)) }

    /// - Returns: the fault's final `hits`.
    @discardableResult
    package func end(_ fault: Fault) throws -> Int {
        try users.withLock { users in
            let count = hits(fault)
            users[fault, default: 0] -= 1
            if users[fault] == 0 { try FileManager.default.removeItem(atPath: path(fault)) }
            return count
        }
    }

    private func path(_ fault: Fault) -> String { "\(control)/\(fault.rawValue)" }

    // MARK: The files of a stopped member

    /// Undoes the writes that were not synced.
    /// - Parameter survives: decides for each sector, and for each file's growth, whether it reached the disk anyway.
    /// - Returns: the number of bytes lost.
    package func dropUnsynced(survives: () -> Bool = { false }) throws -> Int {
        try users.withLock { _ in
            var lost = 0
            for name in ((try? FileManager.default.subpathsOfDirectory(atPath: data)) ?? []).sorted() {
                let facts = try FileManager.default.attributesOfItem(atPath: "\(data)/\(name)")
                guard facts[.type] as? FileAttributeType == .typeRegular, let inode = facts[.systemFileNumber] else {
                    continue
                }
                lost += try Self.undo(HostTools.contents(of: "\(control)/undo-\(inode)"), "\(data)/\(name)", survives)
            }
            try removeUndoFiles()
            return lost
        }
    }

    private static func undo(_ records: Data, _ path: String, _ survives: () -> Bool) throws -> Int {
        let recordBytes = headerBytes + sectorBytes
        guard records.count >= recordBytes else { return 0 }
        func integer(at start: Int) -> UInt64 {
            records[start..<start + 8].reversed().reduce(0) { $0 << 8 | UInt64($1) }
        }
        let file = try FileHandle(forUpdating: URL(fileURLWithPath: path))
        defer { try? file.close() }
        let written = try file.seekToEnd()
        let size = survives() ? written : min(written, integer(at: 8))
        try file.truncate(atOffset: size)
        var lost = Int(written - size)
        var seen: Set<UInt64> = []
        for start in stride(from: 0, through: records.count - recordBytes, by: recordBytes) {
            // The first record of a sector holds its synced contents.
            let offset = integer(at: start)
            guard offset < size, seen.insert(offset).inserted, !survives() else { continue }
            let old = records[start + headerBytes..<start + recordBytes].prefix(Int(size - offset))
            try file.seek(toOffset: offset)
            guard try file.read(upToCount: old.count) != old else { continue }
            try file.seek(toOffset: offset)
            try file.write(contentsOf: old)
            lost += old.count
        }
        return lost
    }

    /// Flips one bit in the newest file whose name begins with `prefix`, outside of preallocated space.
    /// - Returns: the place, or `nil` if there is no such file.
    func flipBit(inFile prefix: String, _ random: inout RunRandom) throws -> String? {
        try users.withLock { _ in
            let blockBytes = 4096
            let zeros = Data(count: blockBytes)
            for name in HostTools.names(in: data).reversed() where name.hasPrefix(prefix) && !name.hasSuffix(".new") {
                let file = try FileHandle(forUpdating: URL(fileURLWithPath: "\(data)/\(name)"))
                defer { try? file.close() }
                var blocks: [Data] = []
                while let block = try file.read(upToCount: blockBytes), !block.isEmpty, block != zeros {
                    blocks.append(block)
                }
                // The last blocks are the likeliest to hold entries that no snapshot covers.
                guard let number = blocks.indices.suffix(1 << random.below(8)).randomElement(using: &random),
                    let byte = blocks[number].enumerated().filter({ $0.element != 0 }).randomElement(using: &random)
                else { continue }
                let offset = number * blockBytes + byte.offset
                try file.seek(toOffset: UInt64(offset))
                try file.write(contentsOf: [byte.element ^ (1 << random.below(8))])
                return "\(name) at offset \(offset)"
            }
            return nil
        }
    }

    /// Deletes the member's data. Active faults stay.
    func wipe() throws {
        try users.withLock { _ in
            if FileManager.default.fileExists(atPath: data) { try FileManager.default.removeItem(atPath: data) }
            try removeUndoFiles()
        }
    }

    private func removeUndoFiles() throws {
        for name in HostTools.names(in: control) where name.hasPrefix("undo-") {
            try FileManager.default.removeItem(atPath: "\(control)/\(name)")
        }
    }
}
