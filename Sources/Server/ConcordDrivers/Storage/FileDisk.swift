internal import ConcordLinux
package import ConcordStorage

/// A `Disk` backed by a real directory.
package struct FileDisk: Disk, Sendable {
    private var files: OpenFileTable

    package init(path: String) throws(DiskError) {
        files = try OpenFileTable(path: path)
    }

    package mutating func open(_ name: String, creating: Bool) throws(DiskError) -> DiskFile {
        files.add(
            try files.withDirectory { directory throws(SystemError) in
                let file = try directory.open(name, creating: creating)
                // After a failed write-back in an earlier run, cached pages look clean but differ from the disk. Drop
                // them so that reads come from the device (Rebello et al., USENIX ATC 2020).
                try file.synchronize()
                file.dropCachedPages()
                return OpenFileTable.OpenFile(file)
            })
    }

    package mutating func close(_ file: DiskFile) { files.close(file) }

    package mutating func size(of file: DiskFile) throws(DiskError) -> Int { try files.size(of: file) }

    package mutating func read(_ file: DiskFile, at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        try files.read(file, at: offset, count: count)
    }

    package mutating func write(_ bytes: [UInt8], to file: DiskFile, at offset: Int) throws(DiskError) {
        let file = files[file]
        try OpenFileTable.withDiskErrors { () throws(SystemError) in
            if bytes.count >= ServerLimits.directWriteBytesMin, file.suitsDirectWrites {
                try file.file.writeDirectly(bytes, at: offset)
            } else {
                try file.file.write(bytes, at: offset)
            }
        }
    }

    package mutating func write(zeros count: Int, to file: DiskFile, at offset: Int) throws(DiskError) {
        guard files[file].suitsDirectWrites else {
            return try write([UInt8](repeating: 0, count: count), to: file, at: offset)
        }
        let file = files[file]
        try OpenFileTable.withDiskErrors { () throws(SystemError) in
            try file.file.writeDirectly(zeros: count, at: offset)
        }
    }

    package mutating func synchronize(_ file: DiskFile) throws(DiskError) {
        let file = files[file]
        try OpenFileTable.withDiskErrors { () throws(SystemError) in try file.file.synchronizeData() }
    }

    package mutating func releaseCache(of file: DiskFile, count: Int) { files[file].file.dropCachedPages(count: count) }

    package mutating func rename(_ name: String, to newName: String) throws(DiskError) {
        try files.withDirectory { directory throws(SystemError) in try directory.rename(name, to: newName) }
    }

    package mutating func exchange(_ name: String, with other: String) throws(DiskError) {
        try files.withDirectory { directory throws(SystemError) in try directory.exchange(name, with: other) }
    }

    package mutating func remove(_ name: String) throws(DiskError) {
        try files.withDirectory { directory throws(SystemError) in try directory.remove(name) }
    }

    package mutating func list() throws(DiskError) -> [String] { try files.list() }

    package mutating func synchronizeDirectory() throws(DiskError) {
        try files.withDirectory { directory throws(SystemError) in try directory.synchronize() }
    }
}
