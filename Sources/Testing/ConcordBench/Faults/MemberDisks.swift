import ConcordLinux
import Foundation

/// A separate file system for each member of a cluster. Mounting them requires root.
package protocol MemberDisks: Sendable {
    /// Mounts a file system on each directory.
    func attach(to directories: [String]) throws
    /// Unmounts all file systems, which must have no open files. Errors are printed, so that clean-up can continue.
    /// - Parameter keepingFiles: whether to leave a copy of each file system's contents at its mount point.
    func detach(keepingFiles: Bool)
}

enum MountedDirectory {
    /// Unmounts a file system, and leaves its files in the directory that it was mounted on.
    static func unmountKeepingFiles(_ directory: String) throws {
        let copy = "\(directory).kept"
        let copying = Result { try Subprocess.run("cp", ["-a", directory, copy]) }
        try Subprocess.run("umount", [directory])
        // Keep even a partial copy, because some files on a failing disk may be unreadable.
        if FileManager.default.fileExists(atPath: copy) {
            try FileManager.default.removeItem(atPath: directory)
            try FileManager.default.moveItem(atPath: copy, toPath: directory)
        }
        _ = try copying.get()
    }
}

extension MemberDisks {
    /// Runs one clean-up step and prints any error, so that the remaining steps still run.
    func attempt(_ body: () throws -> Void) {
        do {
            try body()
        } catch {
            StandardDescriptor.error.writeAll([UInt8]("\(error)\n".utf8))
        }
    }
}
