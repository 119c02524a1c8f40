import ConcordHarness
import Foundation
import Testing

/// Tests the disk faults with `dd` in place of a member.
@Suite struct MemberDiskTests {
    @Test func `a power cut loses exactly the writes that no successful sync covered`() throws {
        let directory = try RunCommand.newDirectory(NSTemporaryDirectory() + "/disk-\(UUID().uuidString)")
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let data = try RunCommand.newDirectory(directory + "/data")
        let (disk, library) = (MemberDisk(data: data), directory + "/faults.so")
        try MemberDisk.buildLibrary(at: library)
        let steps: [(MemberDisk.Fault?, text: String, offset: Int, syncs: Bool, succeeds: Bool, after: String)] = [
            (nil, "lost", 0, false, true, ""),
            (nil, "kept", 0, true, true, "kept"),
            (nil, "over the end", 2, false, true, "kept"),
            (.fail, "lost", 0, true, false, "kept"),
            (.full, "s", 4, true, false, "kept"),
            (.full, "w", 0, true, true, "wept"),
        ]
        for step in steps {
            if let fault = step.0 { try disk.begin(fault) }
            let process = Process()
            process.executableURL = URL(fileURLWithPath: "/bin/sh")
            let flags = "bs=1 seek=\(step.offset) conv=notrunc\(step.syncs ? ",fdatasync" : "")"
            process.arguments = ["-c", "printf '\(step.text)' | dd of='\(data)/file' \(flags) 2>/dev/null"]
            process.environment = try disk.environment().merging(["LD_PRELOAD": library]) { $1 }
            try process.run()
            process.waitUntilExit()
            if let fault = step.0 { try disk.end(fault) }
            _ = try disk.dropUnsynced()
            let after = try String(contentsOfFile: data + "/file", encoding: .utf8)
            #expect((process.terminationStatus == 0) == step.succeeds && after == step.after, "\(step): \(after)")
        }
    }
}
