import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordServer
import Testing

@Suite struct WatchStreamTests {
    @Test(arguments: [(1, [true, true, false]), (1000, [true, true, true])])
    func `a member keeps 256 MiB of compacted revisions for stalled streams`(free: Int, expected: [Bool]) throws {
        let member = try WatchDriver()
        try member.write(.changeSettings([SettingValue(.historyRevisionsMax, 1)]))
        let clients = try ["/a", "/a", "/b"].map { try member.watch($0) }
        for path in ["/a", "/b"] { try member.put(path, WatchDriver.padding) }
        let taken = 256 << 20 - free
        member.frontEnd.watches.captureBudget.usedBytes += taken
        // The watchers of /a share one copy, so the second needs no budget.
        for path in ["/a", "/b", "/c", "/c", "/c", "/c"] { try member.put(path, "kept") }
        let received = try clients.map { try member.read($0, until: "compacted").contains("kept") }
        #expect(received == expected)
        #expect(
            member.frontEnd.watches.captureBudget.usedBytes == taken, "sending a revision releases its memory")
    }

    @Test func `a watch with a backlog does not starve the others on its stream`() throws {
        let member = try WatchDriver()
        try member.put("/quiet", "early")
        for value in [WatchDriver.padding, WatchDriver.padding, "newest"] { try member.put("/busy", value) }
        let text = try member.read(try member.watch("/busy", "/quiet"), until: "newest")
        #expect(text.contains("early"))
    }

    @Test func `the watches of a stream do not wait a turn each`() throws {
        let member = try WatchDriver()
        for name in "abcdefgh" { try member.put("/\(name)", "changed") }
        let client = try member.watch("/a", "/b", "/c", "/d", "/e", "/f", "/g", "/h")
        #expect(member.response(on: client).ranges(of: "changed").count == 8)
    }
}
