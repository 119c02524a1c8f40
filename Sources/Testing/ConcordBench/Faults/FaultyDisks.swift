import ConcordLinux
import ConcordLoad
import Foundation
import Synchronization

/// Gives each member its own file system, on which real faults can be injected. Requires root.
///
/// - `full`: a tmpfs that is filled completely.
/// - `fsync`: ext4 in a sparse file on a tmpfs. Once the tmpfs is full, a write to a new block succeeds but the next
///   fsync fails once with EIO, as in "fsyncgate" (Rebello et al., USENIX ATC 2020).
/// - `hang`: ext4 in a file, frozen with FIFREEZE. Writers block in the kernel until it is thawed.
package final class FaultyDisks: MemberDisks {
    package enum Fault: String, Sendable, CaseIterable {
        case full
        case fsync
        case hang
    }

    private static let bytes = "512m"
    private static let fillerBytes = 1 << 20

    private struct State {
        /// The mount points, in mount order.
        var mounted: [String] = []
        var filled: [Int: String] = [:]
        var frozen: Set<Int> = []
        var directories: [String] = []
    }

    private let fault: Fault
    private let state = Mutex(State())

    package init(_ fault: Fault) {
        self.fault = fault
    }

    package func attach(to directories: [String]) throws {
        guard getuid() == 0 else {
            throw BenchFailure(
                description: "injecting disk faults mounts file systems, which requires root")
        }
        state.withLock { $0.directories = directories }
        for directory in directories {
            switch fault {
            case .full: try mountMemory(directory)
            case .fsync:
                try FileManager.default.createDirectory(
                    atPath: backing(directory), withIntermediateDirectories: true)
                try mountMemory(backing(directory))
                try makeImage("\(backing(directory))/image")
                try mount(["-o", "loop,nodiscard", "\(backing(directory))/image", directory], at: directory)
            case .hang:
                try makeImage("\(directory).image")
                try mount(["-o", "loop", "\(directory).image", directory], at: directory)
            }
        }
    }

    /// Makes one member's disk fail until `clearFault` is called.
    package func injectFault(_ member: Int) throws {
        let directory = state.withLock { $0.directories[member] }
        switch fault {
        case .full: try fill(member, directory)
        case .fsync: try fill(member, backing(directory))
        case .hang:
            state.withLock { _ = $0.frozen.insert(member) }
            try Subprocess.run("fsfreeze", ["-f", directory])
        }
    }

    /// Makes the disk work again. For `fsync`, remounts the file system to drop cached pages that never reached the
    /// disk, so no process may have a file open on it.
    func clearFault(_ member: Int) throws {
        let directory = state.withLock { $0.directories[member] }
        switch fault {
        case .full: try removeFiller(member)
        case .fsync:
            try MountedDirectory.unmount(directory)
            try removeFiller(member)
            try Subprocess.run("mount", ["-o", "loop,nodiscard", "\(backing(directory))/image", directory])
        case .hang: try thaw(member, directory)
        }
    }

    package func detach(keepingFiles: Bool) {
        let (frozen, filled, directories) = state.withLock {
            ($0.frozen.sorted(), $0.filled.keys.sorted(), $0.directories)
        }
        for member in frozen { attempt { try thaw(member, directories[member]) } }
        for member in filled { attempt { try removeFiller(member) } }
        for directory in state.withLock({ $0.mounted.reversed() }) {
            attempt {
                // Keep only the members' files, not the contents of the backing tmpfs.
                try MountedDirectory.unmount(directory, keepingFiles: keepingFiles && directories.contains(directory))
            }
        }
        state.withLock { $0.mounted = [] }
    }

    private func backing(_ directory: String) -> String { "\(directory).backing" }

    private func mountMemory(_ directory: String) throws {
        try mount(["-t", "tmpfs", "-o", "size=\(FaultyDisks.bytes)", "tmpfs", directory], at: directory)
    }

    private func mount(_ arguments: [String], at directory: String) throws {
        try Subprocess.run("mount", arguments)
        state.withLock { $0.mounted.append(directory) }
    }

    /// Creates a sparse ext4 image, twice the size of the tmpfs that backs it for the `fsync` fault.
    private func makeImage(_ path: String) throws {
        guard FileManager.default.createFile(atPath: path, contents: nil) else {
            throw BenchFailure(description: "\(path) cannot be created")
        }
        try FileHandle(forWritingTo: URL(fileURLWithPath: path)).truncate(atOffset: 1 << 30)
        try Subprocess.run("mkfs.ext4", ["-q", "-F", "-E", "nodiscard,lazy_itable_init=0", path])
    }

    private func fill(_ member: Int, _ directory: String) throws {
        let path = "\(directory)/filler"
        state.withLock { $0.filled[member] = path }
        let filler = try Directory(directory).open("filler", creating: true)
        var (offset, count) = (0, FaultyDisks.fillerBytes)
        while count > 0 {
            do throws(SystemError) {
                try filler.write([UInt8](repeating: 0x46, count: count), at: offset)
                offset += count
            } catch {
                guard error.isFull else { throw error }
                offset = try filler.size()
                count = count > 4096 ? 4096 : 0
            }
        }
    }

    private func removeFiller(_ member: Int) throws {
        guard let path = state.withLock({ $0.filled.removeValue(forKey: member) }) else { return }
        try FileManager.default.removeItem(atPath: path)
    }

    private func thaw(_ member: Int, _ directory: String) throws {
        guard state.withLock({ $0.frozen.remove(member) }) != nil else { return }
        try Subprocess.run("fsfreeze", ["-u", directory])
    }
}
