import ConcordLinux
import Testing

/// A disk zeroes one sector of the last write, which had been acknowledged.
@Suite(.serialized) struct ZeroedSectorTests {
    private static let log = "log-0000000000000001"
    private static let value = String(repeating: "v", count: 2000)

    private func lastGroup(in image: DirectoryImage) throws -> DiskGroup {
        try #require(try DiskGroup.all(try image.file(Self.log), file: Self.log).last)
    }

    private func zeroLastWrite(in path: String, scratch: ScratchDirectory) throws {
        let image = try DirectoryImage(of: path)
        let group = try lastGroup(in: image)
        try #require(group.streamBytes > Self.value.count, "another write has followed")
        let zeros = DamageEdit.Change.set([UInt8](repeating: 0, count: 512))
        try image.damaged([DamageEdit(file: Self.log, offset: group.offset + 512, change: zeros)]).write(to: path)
        let run = try OfflineRun(["verify", "--data", path], in: scratch)
        #expect(run.code == .exited(code: 65) && run.output.contains("was recorded as synced"), "\(run.output)")
    }

    @Test(arguments: [true, false])
    func `a sole member refuses to start, whether it was stopped at once or killed when idle`(isStopped: Bool) throws {
        let cluster = try ServerCluster(1)
        try cluster.waitUntilReady()
        #expect(try cluster.client(0).request("PUT", "/v1/kv/key", body: Self.value).status == 201)
        if isStopped {
            cluster.processes[0]?.process.send(.terminate)
            #expect(cluster.processes[0]?.exitCode() == .exited(code: 0))
        } else {
            try eventually("the end is recorded") {
                let image = try DirectoryImage(of: cluster.dataPath(0))
                return try lastGroup(in: image).isRecorded(in: image)
            }
            cluster.kill(0)
        }
        try zeroLastWrite(in: cluster.dataPath(0), scratch: cluster.scratch)
        try cluster.start(0)
        #expect(cluster.processes[0]?.exitCode() == .exited(code: 65))
        #expect(try cluster.processes[0]?.log().contains("restore a backup") == true)
    }

    @Test func `a member of three waits for the intact copy`() throws {
        let cluster = try ServerCluster(3)
        try cluster.waitUntilReady()
        let intact = try cluster.leader()
        let damaged = (intact + 1) % 3
        let behind = (intact + 2) % 3
        cluster.kill(behind)
        #expect(try cluster.client(intact).request("PUT", "/v1/kv/key", body: Self.value).status == 201)
        cluster.kill(intact)
        cluster.processes[damaged]?.process.send(.terminate)
        #expect(cluster.processes[damaged]?.exitCode() == .exited(code: 0))
        try zeroLastWrite(in: cluster.dataPath(damaged), scratch: cluster.scratch)
        for index in [damaged, behind] { try cluster.start(index) }
        try cluster.processes[behind]?.waitUntilLogged("\"event\":\"no_leader\"")
        try cluster.start(intact)
        try cluster.waitUntilReady()
        for index in 0..<3 { #expect(try cluster.client(index).request("GET", "/v1/kv/key?raw").body == Self.value) }
        try cluster.processes[damaged]?.waitUntilLogged("doubt_over")
    }
}
