import ConcordBench
import ConcordLinux
import Foundation
import Testing

/// These tests mount real file systems, so they only run where that is permitted.
@Suite struct MemberDisksTests {
    private static let mayMount = {
        let directory = "\(FileManager.default.temporaryDirectory.path)/concord-mounts-\(SystemRandom.uint64())"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let disks = FaultyDisks(.full)
        defer { disks.detach(keepingFiles: false) }
        do {
            try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
            try disks.attach(to: [directory])
            return true
        } catch {
            return false
        }
    }()

    @Test(.enabled(if: mayMount, "only root may mount"), arguments: [true, false])
    func `members' files survive unmounting only if requested`(keepingFiles: Bool) throws {
        let base = "\(FileManager.default.temporaryDirectory.path)/concord-disks-\(SystemRandom.uint64())"
        defer { try? FileManager.default.removeItem(atPath: base) }
        let directories = ["\(base)/a", "\(base)/b"]
        for directory in directories {
            try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        }
        let disks = FaultyDisks(.full)
        try disks.attach(to: directories)
        for directory in directories {
            try FileManager.default.createDirectory(atPath: "\(directory)/member", withIntermediateDirectories: false)
            try Data("log of \(directory)".utf8).write(to: URL(fileURLWithPath: "\(directory)/member/log"))
        }
        try disks.injectFault(0)
        disks.detach(keepingFiles: keepingFiles)
        for directory in directories {
            let log = try? String(contentsOfFile: "\(directory)/member/log", encoding: .utf8)
            #expect(log == (keepingFiles ? "log of \(directory)" : nil))
            #expect(try FileManager.default.contentsOfDirectory(atPath: directory) == (keepingFiles ? ["member"] : []))
        }
        #expect(try FileManager.default.contentsOfDirectory(atPath: base).sorted() == ["a", "b"])
    }

    @Test(.enabled(if: mayMount, "only root may mount"))
    func `unmounting waits for a process that still has a file open`() throws {
        let directory = "\(FileManager.default.temporaryDirectory.path)/concord-disks-\(SystemRandom.uint64())"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        let disks = FaultyDisks(.full)
        try disks.attach(to: [directory])
        let holder: ChildProcess
        do {
            let log = try Descriptor.appending("\(directory)/log")
            holder = try ChildProcess(path: "/bin/sleep", arguments: ["0.5"], standard: .init(output: log.number))
        }
        defer { holder.killAndWait() }
        disks.detach(keepingFiles: false)
        #expect(try FileManager.default.contentsOfDirectory(atPath: directory) == [])
    }
}
