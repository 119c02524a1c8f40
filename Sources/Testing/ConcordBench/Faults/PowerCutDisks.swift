import ConcordLinux
import ConcordLoad
import Foundation
import Synchronization

/// Gives each member a loop-mounted ext4 file system on which power loss can be simulated. A power cut discards all
/// unsynced writes, including the journal's (FS_IOC_SHUTDOWN without a log flush). Requires root.
final class PowerCutDisks: MemberDisks {
    private static let diskBytes: UInt64 = 1 << 30

    private struct Disk {
        let image: String
        let mountPoint: String
        var isMounted = false
    }

    private let disks = Mutex<[Disk]>([])

    /// Creates and mounts a file system for each directory.
    func attach(to directories: [String]) throws {
        guard getuid() == 0 else {
            throw BenchFailure(description: "--power-cut mounts file systems, which only root may do")
        }
        for directory in directories {
            let image = "\(directory).image"
            guard FileManager.default.createFile(atPath: image, contents: nil) else {
                throw BenchFailure(description: "\(image) cannot be created")
            }
            try FileHandle(forWritingTo: URL(fileURLWithPath: image)).truncate(atOffset: PowerCutDisks.diskBytes)
            try Subprocess.run("mkfs.ext4", ["-q", "-F", image])
            disks.withLock { $0.append(Disk(image: image, mountPoint: directory)) }
        }
        try mount()
    }

    /// Simulates a power cut and remounts the file systems, which must have no open files.
    func cutPower() throws {
        let mounted = disks.withLock { $0.filter(\.isMounted) }
        for disk in mounted { try FileSystem.shutDown(disk.mountPoint) }
        try unmount()
        try mount()
    }

    func detach(keepingFiles: Bool) {
        disks.withLock { disks in
            for index in disks.indices where disks[index].isMounted {
                attempt { try MountedDirectory.unmount(disks[index].mountPoint, keepingFiles: keepingFiles) }
                disks[index].isMounted = false
            }
        }
    }

    private func mount() throws {
        try disks.withLock { disks in
            for index in disks.indices where !disks[index].isMounted {
                try Subprocess.run("mount", ["-o", "loop", disks[index].image, disks[index].mountPoint])
                disks[index].isMounted = true
            }
        }
    }

    private func unmount() throws {
        try disks.withLock { disks in
            for index in disks.indices where disks[index].isMounted {
                try MountedDirectory.unmount(disks[index].mountPoint)
                disks[index].isMounted = false
            }
        }
    }
}
