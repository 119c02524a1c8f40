import ConcordHarness
import Foundation
import Testing

@Suite struct SyncDelayTests {
    @Test func `syncs of files and directories are delayed only while the fault lasts`() throws {
        let directory = try RunCommand.newDirectory(FileManager.default.temporaryDirectory.path + "/sync-\(UUID())")
        defer { try? FileManager.default.removeItem(atPath: directory) }
        try Data().write(to: URL(fileURLWithPath: directory + "/file"))
        let delay = try SyncDelay(directory: directory)
        func sync() throws -> Duration {
            let process = Process()
            process.executableURL = URL(fileURLWithPath: delay.prefix[0])
            process.arguments = delay.prefix.dropFirst() + ["sync", directory, directory + "/file"]
            let start = ContinuousClock.now
            try process.run()
            process.waitUntilExit()
            #expect(process.terminationStatus == 0)
            return .now - start
        }
        try delay.begin(milliseconds: 200...250)
        #expect(try sync() >= .milliseconds(398))
        #expect(delay.end() == 2)
        _ = try sync()
        #expect(delay.end() == 0)
    }
}
