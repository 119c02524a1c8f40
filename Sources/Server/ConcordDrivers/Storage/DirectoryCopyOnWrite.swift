package import ConcordLinux

/// Detects copy-on-write file systems. They need free space even to overwrite a preallocated log segment, so a full
/// disk terminates the member. On btrfs, copy-on-write can be disabled while the directory is still empty.
package enum DirectoryCopyOnWrite {
    /// Tries to disable copy-on-write if the directory is empty.
    /// - Returns: the file system if copy-on-write remains enabled. Detection errors are ignored, so that they do not
    ///   prevent startup.
    package static func avoid(in directory: borrowing Directory) -> CopyOnWriteFileSystem? {
        guard let fileSystem = (try? directory.copyingFileSystem()) ?? nil else { return nil }
        let isAvoided = fileSystem == .btrfs && isEmpty(directory) && (try? directory.disableCopyOnWrite()) != nil
        return isAvoided ? nil : fileSystem
    }

    package static func warn(of fileSystem: CopyOnWriteFileSystem, in directory: borrowing Directory, log: Logger) {
        log.warning(
            "copy_on_write_disk",
            [
                ("data", .text(directory.path)), ("file_system", .text(fileSystem.rawValue)),
                ("advice", .text(advice(fileSystem))),
            ])
    }

    private static func isEmpty(_ directory: borrowing Directory) -> Bool {
        (try? directory.list().allSatisfy(InterruptedRestore.ignoredFiles.contains)) == true
    }

    private static func advice(_ fileSystem: CopyOnWriteFileSystem) -> String {
        switch fileSystem {
        case .btrfs:
            "when this disk is full, the member exits: replace it with one that joins with an empty directory, for "
                + "which copy-on-write is switched off"
        case .zfs: "when this disk is full, the member exits: reserve space for it (zfs set reservation=)"
        }
    }
}
