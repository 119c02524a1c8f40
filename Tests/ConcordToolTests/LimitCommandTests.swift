import ConcordAPI
import ConcordCommandLine
import Testing

/// A command that sets limits changes only those that it names.
@Suite struct LimitCommandTests {
    private let member = MemberTransport()

    private func type(_ lines: String...) async {
        for line in lines {
            let run = await ToolRun.run(line.split(separator: " ").map(String.init), on: member)
            #expect(run.code == .success, "\(line): \(run.errorOutput)")
        }
    }

    @Test func `topic retain keeps the other limits`() async {
        func limits() -> [UInt64?] {
            let kept = (member.ask("/v1/topics") as TopicListDocument?)?.topics.first?.retain
            return [kept?.messages, kept?.bytes, kept?.ageMilliseconds]
        }
        await type(
            "topic retain orders/old --messages 7", "topic retain orders --bytes 64MiB", "topic retain orders --age 7s")
        #expect(limits() == [10_000, 64 << 20, 7000])
        await type("topic retain orders --messages 5")
        #expect(limits() == [5, 64 << 20, 7000])
        await type("topic retain orders --age off")
        #expect(limits() == [5, 64 << 20, nil])
    }

    @Test(arguments: ["/a/", "/a", "etcd:a"]) func `quota set keeps the other limits`(prefix: String) async {
        func limits() -> [QuotaRequest]? { (member.ask("/v1/quotas") as QuotaListDocument?)?.quotas.map(\.limits) }
        await type("quota set \(prefix) --bytes 4096", "quota set \(prefix) --keys 9")
        #expect(limits() == [QuotaRequest(bytes: 4096, keys: 9, writtenBytesPerMinute: nil)])
        await type("quota set \(prefix) --bytes off")
        #expect(limits() == [QuotaRequest(bytes: nil, keys: 9, writtenBytesPerMinute: nil)])
        await type("quota set \(prefix) --keys off")
        #expect(limits() == [])
    }
}
