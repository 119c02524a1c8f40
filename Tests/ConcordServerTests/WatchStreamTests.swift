import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordServer
import Testing

@Suite struct WatchStreamTests {
    @Test(.optimized) func `more watches than a turn wakes all get their change, and the next one`() throws {
        let driver = try WatchDriver()
        let paths = (0..<130).map { stream in (0..<100).map { "/t/\(stream)-\($0)" } }
        func put(_ path: String, _ value: String) -> Operation {
            .put(PutOperation(key: Key(text: path), value: Array(value.utf8), createsParents: true))
        }
        try driver.write(.changeSettings([SettingValue(.nodesChangedMax, 20_000)]))
        let channels = try paths.map(driver.watch(all:))
        for some in paths {
            try driver.write(.transaction(Transaction(success: some.map { .write(put($0, "old")) })))
        }
        try driver.writeInTurns(
            .delete(DeleteOperation(key: Key(text: "/t"), recursive: true)), put("/t/129-99", "new"))
        let texts = channels.map(driver.response)
        #expect(texts.allSatisfy { $0.ranges(of: #""delete""#).count == 100 })
        #expect(texts[129].contains(#""new""#))
    }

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
