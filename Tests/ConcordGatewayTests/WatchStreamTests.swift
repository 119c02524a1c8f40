import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordScenarios
import ConcordScripted
import ConcordState
import Testing

@Suite struct WatchStreamTests {
    @Test(.optimized) func `more watches than a turn wakes all get their change, and the next one`() throws {
        let driver = WatchDriver()
        let paths = (0..<130).map { stream in (0..<100).map { "/t/\(stream)-\($0)" } }
        func put(_ path: String, _ value: String) -> Operation {
            .put(PutOperation(key: Key(text: path), value: Array(value.utf8), createsParents: true))
        }
        driver.apply(.changeSettings([SettingValue(.nodesChangedMax, 20_000)]))
        let channels = paths.map(driver.watch(all:))
        for some in paths {
            driver.apply(.transaction(Transaction(success: some.map { .write(put($0, "old")) })))
        }
        try driver.writeInTurns(
            .delete(DeleteOperation(key: Key(text: "/t"), recursive: true)), put("/t/129-99", "new"))
        let texts = try channels.map(driver.response)
        #expect(texts.allSatisfy { $0.ranges(of: #""delete""#).count == 100 })
        #expect(texts[129].contains(#""new""#))
    }

    @Test(arguments: [(1, [true, true, false]), (1000, [true, true, true])])
    func `a member keeps 256 MiB of compacted revisions for stalled streams`(free: Int, expected: [Bool]) throws {
        let member = WatchDriver()
        member.apply(.changeSettings([SettingValue(.historyRevisionsMax, 1)]))
        let clients = ["/a", "/a", "/b"].map { member.watch($0) }
        for path in ["/a", "/b"] { member.put(path, WatchDriver.padding) }
        let budget = try #require(member.port.frontEnds[0] as? HTTPFrontEnd).watches.captureBudget
        let taken = 256 << 20 - free
        budget.usedBytes += taken
        // The watchers of /a share one copy, so the second needs no budget.
        for path in ["/a", "/b", "/c", "/c", "/c", "/c"] { member.put(path, "kept") }
        let received = try clients.map { try member.read($0, until: "compacted").contains("kept") }
        #expect(received == expected)
        #expect(budget.usedBytes == taken, "sending a revision releases its memory")
    }

    /// Opens a stream with a hundred watches of one path, which share no output because their ids differ.
    private func watchHundredTimes(_ path: String, on member: WatchDriver, ids: String = "") -> ScriptedHTTPClient {
        let watches = (0..<100).map { #"{"id":"\#(ids)\#($0)","path":"\#(path)"}"# }.joined(separator: ",")
        return member.send(#"POST /v1/watch {"watches":[\#(watches)]}"#)
    }

    @Test(.optimized) func `stalled streams with large revisions delay a client that reads for two seconds at most`()
        throws
    {
        let member = WatchDriver()
        let stalled = ["a", "b", "c"].map { watchHundredTimes("/large", on: member, ids: $0) }
        let reader = member.watch("/other")
        _ = try member.response(on: reader)
        member.put("/large", String(repeating: "~", count: 1 << 20))
        member.put("/other", String(repeating: "~", count: 600_000) + "the end")
        member.pass(2000)
        #expect(try member.response(on: reader).contains("the end"))
        withExtendedLifetime(stalled) {}
    }

    @Test(.optimized) func `a slow stream that delays only itself gets all its large revisions`() throws {
        let member = WatchDriver()
        member.gateway.limits.fit(intoMemory: 256 << 20)
        let slow = watchHundredTimes("/large", on: member)
        member.put("/large", String(repeating: "~", count: 600_000))
        member.pass(3000)
        let text = try member.read(slow, until: #""id":"99""#)
        #expect(text.utf8.count > 99 * 600_000)
    }

    @Test(.optimized) func `the worker stops encoding for stalled streams at a part of the memory limit`() throws {
        let member = WatchDriver()
        member.gateway.limits.fit(intoMemory: 256 << 20)
        let stalled = watchHundredTimes("/large", on: member)
        member.put("/large", String(repeating: "~", count: 600_000))
        member.holdsJobs = true
        var (received, more) = (0, 0)
        repeat {
            member.settle()
            more = try member.response(on: stalled).utf8.count
            received += more
        } while more > 0
        #expect((1 << 20..<10 << 20).contains(received))
    }

    @Test func `a watch with a backlog does not starve the others on its stream`() throws {
        let member = WatchDriver()
        member.put("/quiet", "early")
        for value in [WatchDriver.padding, WatchDriver.padding, "newest"] { member.put("/busy", value) }
        let text = try member.read(member.watch("/busy", "/quiet"), until: "newest")
        #expect(text.contains("early"))
    }

    @Test func `the watches of a stream do not wait a turn each`() throws {
        let member = WatchDriver()
        for name in "abcdefgh" { member.put("/\(name)", "changed") }
        let client = member.watch("/a", "/b", "/c", "/d", "/e", "/f", "/g", "/h")
        #expect(try member.response(on: client).ranges(of: "changed").count == 8)
    }

    @Test(arguments: ["a", "b"]) func `each watch of a stream receives the very next change`(id: String) throws {
        let member = WatchDriver()
        let client = member.send(#"POST /v1/watch {"watches":[{"id":"a","path":"/a"},{"id":"b","path":"/b"}]}"#)
        member.put("/\(id)", "1")
        #expect(try member.response(on: client).hasPrefix(#"{"type":"events","id":"\#(id)","revision":1,"#))
    }

    @Test(arguments: ["watch?scope=subtree", "locks/x?watch", "services/web?watch"])
    func `every idle stream sends progress notifications by default`(target: String) throws {
        let member = WatchDriver()
        let client = member.send("GET /v1/" + target)
        _ = try member.response(on: client)
        member.pass(10_000)
        #expect(try member.response(on: client) == #"{"type":"progress","revision":0}"# + "\n")
    }
}
