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
    /// - Parameter keepingFiles: whether to leave the files in the directory that the file system was mounted on.
    static func unmount(_ directory: String, keepingFiles: Bool = false) throws {
        guard keepingFiles else { return try unmountWhenIdle(directory) }
        let copy = "\(directory).kept"
        let copying = Result { try Subprocess.run("cp", ["-a", directory, copy]) }
        try unmountWhenIdle(directory)
        // Keep even a partial copy, because some files on a failing disk may be unreadable.
        if FileManager.default.fileExists(atPath: copy) {
            try FileManager.default.removeItem(atPath: directory)
            try FileManager.default.moveItem(atPath: copy, toPath: directory)
        }
        _ = try copying.get()
    }

    /// A closed file can keep its file system busy for a moment, because a child that another thread is starting holds
    /// a copy of every descriptor until its exec.
    private static func unmountWhenIdle(_ directory: String) throws {
        for seconds in [0.1, 0.9, 4, 5] {
            if (try? Subprocess.run("umount", [directory])) != nil { return }
            Foundation.Thread.sleep(forTimeInterval: seconds)
        }
        try Subprocess.run("umount", [directory])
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
