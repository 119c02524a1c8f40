import ConcordClient
import Testing

@Suite struct SubscriptionTests {
    @Test func `a subscription that has had no message yet resumes where it began`() async throws {
        let transport = StreamingTransport([
            .init(lines: [#"{"type":"progress","next":7,"revision":9}"#]),
            .init(lines: [#"{"type":"message","offset":7,"revision":10,"value":"m"}"#], end: nil),
        ])
        let client = try ConcordClient(
            endpoints: three, transport: transport, options: .init(), environment: VirtualTime().environment())
        var messages = client.messages(of: "t").makeAsyncIterator()
        #expect(try await messages.next()?.offset == 7)
        #expect(transport.targets.map { $0.contains("from=7") } == [false, true])
    }
}
