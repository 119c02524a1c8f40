import ConcordChecker
import Synchronization

/// Some clients publish to a topic while others follow it, resuming at any member. All must receive one sequence that
/// contains every acknowledged message once.
final class TopicWorkload: Workload {
    fileprivate static let topic = "jepsen"
    fileprivate static let target = "/v1/topics/jepsen"

    fileprivate let highestOffset = Atomic<Int64>(-1)
    fileprivate let finalReads = FinalReads()

    var problems: [String] { finalReads.problems }

    func prepare(_ client: WorkloadClient) throws { try client.requireEndpoint("/v1/topics") }

    func actor(_ index: Int) -> any WorkloadActor { index % 3 == 0 ? Subscriber(self) : Publisher(self) }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        guard history.hasAnswer("message", with: "offset") else { return .unknown("no message was delivered") }
        return TopicChecker.check(history.operations)
    }
}

private final class Publisher: WorkloadActor {
    private let workload: TopicWorkload
    private var sequence: Int64 = 0

    init(_ workload: TopicWorkload) { self.workload = workload }

    func step(_ client: WorkloadClient) {
        sequence += 1
        let message = HistoryValue.object(["sender": .int(Int64(client.index)), "sequence": .int(sequence)])
        let completion = client.perform("publish", key: TopicWorkload.topic, message) {
            client.sendIdempotent("POST", TopicWorkload.target, text: message.json)
                .completion { .object(["offset": $0.document["offset"]]) }
        }
        if let offset = completion.value?["offset"]?.int { workload.highestOffset.max(offset, ordering: .relaxed) }
    }
}

private final class Subscriber: WorkloadActor {
    /// Progress is due every second, so this much silence means a dead stream or a paused member.
    private static let quietMax = Duration.seconds(2)

    private let workload: TopicWorkload
    private var stream: EventStream?
    private var next: Int64?

    init(_ workload: TopicWorkload) { self.workload = workload }

    func step(_ client: WorkloadClient) {
        guard let stream else { return subscribe(client) }
        guard case .document(let document) = stream.next(within: Self.quietMax), document["type"] != .text("end") else {
            // The checker reports this as malformed.
            if let line = stream.invalidLine { client.deliver("message", .text(line), key: TopicWorkload.topic) }
            return self.stream = nil
        }
        guard document["type"] == .text("message") else { return }
        let value = try? HistoryValue(json: Array((document["value"]?.text ?? "").utf8))
        client.deliver("message", .object(["offset": document["offset"], "value": value]), key: TopicWorkload.topic)
        next = document["offset"]?.int.map { $0 &+ 1 }
        if client.random.oneIn(200) { self.stream = nil }
    }

    func finish(_ client: WorkloadClient) {
        let last = workload.highestOffset.load(ordering: .relaxed)
        workload.finalReads.read("the acknowledged message at offset \(last)") {
            while next ?? 0 <= last {
                let before = next ?? 0
                step(client)
                if next ?? 0 <= before { return false }
            }
            return true
        }
    }

    private func subscribe(_ client: WorkloadClient) {
        let target = "\(TopicWorkload.target)?from=\(next.map { "\($0)" } ?? "oldest")&follow&progress=1s"
        client.perform("subscribe", key: TopicWorkload.topic, .object(["from": next.map { .int($0) }])) {
            switch EventStream.open(target, port: client.anyPort(), within: WorkloadClient.answerTime) {
            case .open(let opened):
                stream = opened
                return .ok()
            case .refused(let answer): return .fail(answer.document["code"]?.text ?? "status \(answer.status)")
            case .failed(let reason): return .fail(reason)
            }
        }
    }
}
