import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordScenarios
import ConcordScripted
import ConcordState
import Testing

/// Listings and backups that are read slowly, of eight values that each fill a stream's buffer.
@Suite struct StateCopyTests {
    private let member = WatchDriver()
    private static let listing = "GET /v1/watch?path=/&scope=subtree&initial"

    init() {
        member.gateway.limits.copiedBytesMax = 1 << 20
        overwrite(0..<8, with: "old")
    }

    private func overwrite(_ keys: some Sequence<Int>, with mark: String) {
        for key in keys {
            member.put("/\(key)", WatchDriver.padding + mark)
            member.pass(20)
        }
    }

    private func shortenHistory() { member.apply(.changeSettings([SettingValue(.historyRevisionsMax, 10)])) }

    private func oldValuesCount(_ text: Substring) -> Int { text.ranges(of: "~old").count }

    @Test(.optimized) func `a listing is charged only for the versions that it keeps alive`() throws {
        shortenHistory()
        let client = member.send(Self.listing)
        overwrite(Array(repeating: 7, count: 30), with: "new")
        #expect(try oldValuesCount(member.read(client, until: "synced")) == 8)
    }

    @Test(.optimized) func `a listing whose copy is revoked goes on through the history`() throws {
        member.gateway.limits.copiedBytesMax = 0
        let client = member.send(Self.listing)
        overwrite(0..<8, with: "new")
        member.apply(.delete(DeleteOperation(key: Key(text: "/6"), recursive: false)))
        #expect(try oldValuesCount(member.read(client, until: "synced")) == 8)
    }

    @Test(.optimized) func `a listing and a backup that pin too much end`() throws {
        shortenHistory()
        let (listing, backup) = (member.send(Self.listing), member.send("GET /v1/snapshot"))
        overwrite(0..<8, with: "new")
        #expect(backup.channel.stage == .open, "the history still has these values")
        overwrite(0..<8, with: "newer")
        overwrite(0..<8, with: "newest")
        #expect(backup.channel.stage == .closed)
        #expect(try !member.read(listing, until: "compacted").contains("synced"))
    }

    @Test(.optimized) func `near the limit of its memory, a member drops only the streams of the heaviest user`() {
        let streams = (0..<21).map { number in
            let client = member.dialHTTP(from: number == 0 ? "10.0.0.8" : "10.0.0.9")
            client.send(Self.listing)
            return client
        }
        let idle = member.dialHTTP(from: "10.0.0.9")
        member.pass(100)
        #expect(streams.allSatisfy { $0.channel.stage == .open })
        // The resident memory of this member is always 0.
        member.gateway.limits.residentBytesMax = -100 << 20
        member.pass(100)
        #expect(streams.indices.filter { streams[$0].channel.stage == .open } == [0])
        #expect(idle.channel.stage == .open)
    }
}
