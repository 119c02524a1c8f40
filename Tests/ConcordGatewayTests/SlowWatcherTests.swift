import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordScenarios
import ConcordScripted
import ConcordState
import Testing

/// Watchers that do not read, beside one that does, on a member with 256 MiB of memory.
@Suite struct SlowWatcherTests {
    private let member = WatchDriver()

    init() { member.gateway.limits.fit(intoMemory: 256 << 20) }

    /// Writes one revision that a stream gets in four parts.
    private func writeLarge(_ name: String) {
        let steps = (0..<4).map { number in
            let value = Array((String(repeating: "~", count: 900_000) + "\(name)-\(number)").utf8)
            return PutOperation(key: Key(text: "/large/\(number)"), value: value, createsParents: true)
        }
        member.apply(.transaction(Transaction(success: steps.map { .write(.put($0)) })))
    }

    private func watchLarge(id: Int, _ start: String = "") -> ScriptedHTTPClient {
        member.send(#"POST /v1/watch {"watches":[{"id":"\#(id)","path":"/large","scope":"subtree"\#(start)}]}"#)
    }

    private func read(_ client: ScriptedHTTPClient, for milliseconds: Int) throws -> String {
        var text = ""
        for _ in 0..<milliseconds / 10 {
            member.pass(10)
            text += try member.response(on: client)
        }
        return text
    }

    /// The ends of the values in `text`.
    private func marks(in text: String) -> [String] {
        text.utf8.split(separator: UInt8(ascii: "~")).dropFirst().map { piece in
            String(decoding: piece.prefix { $0 != UInt8(ascii: "\"") }, as: UTF8.self)
        }
    }

    @Test(.optimized) func `streams that stall in different revisions do not hold up a client that reads`() throws {
        for number in 0..<12 { writeLarge("old\(number)") }
        let reader = watchLarge(id: 0)
        _ = try read(reader, for: 20)
        let stalled = (1...30).map { watchLarge(id: $0, #","from":\#(1 + $0 % 12)"#) }
        writeLarge("new")
        #expect(try marks(in: read(reader, for: 800)) == ["new-0", "new-1", "new-2", "new-3"])
        withExtendedLifetime(stalled) {}
    }

    @Test(.optimized) func `a stream that has kept up does not wait for the revisions of newcomers`() throws {
        let reader = watchLarge(id: 0)
        writeLarge("old")
        _ = try read(reader, for: 100)
        let stalled = (1...100).map { watchLarge(id: $0, #","from":1"#) }
        writeLarge("new")
        #expect(try marks(in: read(reader, for: 100)) == ["new-0", "new-1", "new-2", "new-3"])
        withExtendedLifetime(stalled) {}
    }

    @Test(.optimized) func `a newcomer does not wait for the revisions of another user`() throws {
        writeLarge("old")
        let stalled = (1...100).map { watchLarge(id: $0, #","from":1"#) }
        let reader = member.dialHTTP(from: "10.0.0.9")
        reader.send(#"POST /v1/watch {"watches":[{"id":"100","path":"/large","scope":"subtree","from":1}]}"#)
        #expect(try marks(in: read(reader, for: 100)) == ["old-0", "old-1", "old-2", "old-3"])
        withExtendedLifetime(stalled) {}
    }

    @Test(.optimized, arguments: [true, false])
    func `compacted revisions wait for the worker only within the budget of copies`(fits: Bool) throws {
        member.gateway.limits.copiedBytesMax = fits ? 256 << 20 : 1 << 20
        member.apply(.changeSettings([SettingValue(.historyRevisionsMax, 10)]))
        member.holdsJobs = true
        let streams = (0..<6).map { number in
            defer { writeLarge("old\(number)") }
            return watchLarge(id: number)
        }
        for _ in 0..<20 { member.put("/other", "small") }
        member.pass(20)
        member.holdsJobs = false
        let isServed = try streams.map { try !marks(in: read($0, for: 300)).isEmpty }
        #expect(isServed == [true] + Array(repeating: fits, count: 5))
    }

    @Test(.optimized) func `a stream that has made room for another goes on where it stalled`() throws {
        let streams = (0..<4).map { watchLarge(id: $0) }
        for stream in streams { _ = try read(stream, for: 20) }
        writeLarge("a")
        writeLarge("b")
        for stream in streams.reversed() {
            #expect(try marks(in: read(stream, for: 500)) == ["a-0", "a-1", "a-2", "a-3", "b-0", "b-1", "b-2", "b-3"])
        }
    }

    @Test(.optimized) func `a stream that ends within a batch names the last revision that it was sent`() throws {
        member.put("/large", "small")
        writeLarge("a")
        let stream = watchLarge(id: 0, #","from":1"#)
        member.gateway.stop(.draining)
        let text = try read(stream, for: 50)
        #expect(text.contains(#""value":"small""#) && marks(in: text) == ["a-0"])
        #expect(text.suffix(100).firstMatch(of: /"type":"end".*"revision":(\d+)/)?.output.1 == "1")
    }

    @Test(.optimized) func `stalled streams that hold a compacted revision are disconnected for one that reads`() throws
    {
        member.apply(.changeSettings([SettingValue(.historyRevisionsMax, 1)]))
        let streams = (0..<4).map { watchLarge(id: $0) }
        for stream in streams { _ = try read(stream, for: 20) }
        writeLarge("a")
        for _ in 0..<4 { member.put("/other", "small") }
        #expect(try marks(in: read(streams[3], for: 2000)) == ["a-0", "a-1", "a-2", "a-3"])
        #expect(streams.contains { $0.channel.stage == .closed })
    }

    @Test(.optimized) func `paused streams that hold a compacted revision are disconnected for one that reads`() throws
    {
        member.apply(.changeSettings([SettingValue(.historyRevisionsMax, 3)]))
        let paused = (0..<2).map { watchLarge(id: $0) }
        member.holdsJobs = true
        writeLarge("a")
        for _ in 0..<8 { member.put("/other", "small") }
        // The user's other requests take all its memory for responses.
        let busy = member.dialHTTP()
        busy.channel.held.responses = 30 << 20
        member.gateway.account(busy.channel)
        for stream in paused { _ = try member.response(on: stream) }
        member.holdsJobs = false
        member.pass(100)
        let reader = member.dialHTTP(from: "10.0.0.9")
        reader.send("GET /v1/watch?path=/large&scope=subtree")
        member.settle()
        writeLarge("b")
        #expect(try marks(in: read(reader, for: 1500)) == ["b-0", "b-1", "b-2", "b-3"])
    }

    @Test(.optimized) func `a stream that has almost drained keeps no large buffer`() throws {
        let stream = watchLarge(id: 0)
        member.put("/large", String(repeating: "~", count: 900_000))
        stream.channel.output.consume(stream.channel.output.count - 1000)
        member.gateway.didSend(on: stream.channel)
        #expect(stream.channel.output.count == 1000 && stream.channel.output.storage.capacity < 10_000)
    }

    @Test(.optimized) func `stalled listings of the same user do not hold up a watcher that is up to date`() throws {
        writeLarge("a")
        let reader = member.watch("/small")
        _ = try read(reader, for: 20)
        let stalled = (1...60).map { watchLarge(id: $0, #","initial":true"#) }
        let newcomer = member.send("GET /v1/watch?path=/small")
        member.put("/small", "the change")
        for client in [reader, newcomer] { #expect(try read(client, for: 100).contains("the change")) }
        withExtendedLifetime(stalled) {}
    }
}
