import ConcordChecker
import Synchronization

/// Some clients publish to topics while others follow them, resuming at any member. Each topic must have one sequence
/// that contains every acknowledged message once.
final class TopicWorkload: Workload {
    /// One name lies below another, and the last topic keeps only a few messages.
    fileprivate static let topics = ["jepsen", "jepsen/inner", "jepsen-short"]

    fileprivate let highestOffsets = Mutex<[String: Int64]>([:])
    fileprivate let finalReads = FinalReads()

    var problems: [String] { finalReads.problems }

    func prepare(_ client: WorkloadClient) throws {
        try client.requireEndpoint("/v1/topics")
        for topic in Self.topics {
            let count = topic == Self.topics.last ? 1 + client.random.below(50) : 10_000
            let body = HistoryValue.object(["retain": .object(["messages": .int(Int64(count))])])
            try client.prepare("PUT", "/v1/topics/\(topic)", body: body)
        }
    }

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
        let topic = TopicWorkload.topics[client.random.below(TopicWorkload.topics.count)]
        let message = HistoryValue.object(["sender": .int(Int64(client.index)), "sequence": .int(sequence)])
        let completion = client.perform("publish", key: topic, message) {
            client.sendIdempotent("POST", "/v1/topics/\(topic)", text: message.json)
                .completion { .object(["offset": $0.document["offset"]]) }
        }
        guard let offset = completion.value?["offset"]?.int else { return }
        workload.highestOffsets.withLock { $0[topic] = max($0[topic] ?? 0, offset) }
    }
}

/// Follows one topic at a time, as a stream or in pages. From time to time it leaves, and comes back at any member for
/// another topic or offset.
private final class Subscriber: WorkloadActor {
    /// Progress is due at least every second, so this much silence means a dead stream or a paused member.
    private static let quietMax = Duration.seconds(2)

    private let workload: TopicWorkload
    private var stream: EventStream?
    /// The port of the member that sends the stream.
    private var member: UInt16 = 0
    private var topic = TopicWorkload.topics[0]
    /// The next offset of each topic, if the client knows it.
    private var offsets: [String: Int64] = [:]
    private var departure = ContinuousClock.now

    init(_ workload: TopicWorkload) { self.workload = workload }

    func step(_ client: WorkloadClient) {
        guard .now > departure else { return follow(client) }
        stream = nil
        if client.random.oneIn(4) { client.wait(client.random.duration(0...1)) }
        departure = .now + client.random.duration(0...2)
        topic = TopicWorkload.topics[client.random.below(TopicWorkload.topics.count)]
        switch client.random.below(6) {
        case 0: offsets[topic] = nil
        case 1: offsets[topic] = offsets[topic].map { max(1, $0 - Int64(client.random.below(100))) }
        default: break
        }
    }

    func finish(_ client: WorkloadClient) {
        for (topic, last) in workload.highestOffsets.withLock({ $0 }).sorted(by: <) {
            self.topic = topic
            stream = nil
            offsets[topic] = offsets[topic] ?? last
            workload.finalReads.read("the acknowledged message at offset \(last) of \(topic)") {
                while case let before = offsets[topic] ?? 0, before <= last {
                    follow(client)
                    if offsets[topic] == before { return false }
                }
                return true
            }
        }
    }

    private func follow(_ client: WorkloadClient) {
        guard let stream else { return subscribe(client) }
        guard case .document(let document) = stream.next(within: Self.quietMax) else {
            // The checker reports this as malformed.
            if let line = stream.invalidLine { client.deliver("message", .text(line), key: topic, from: member) }
            return self.stream = nil
        }
        switch document["type"]?.text {
        case "message":
            let value = try? HistoryValue(json: Array((document["value"]?.text ?? "").utf8))
            client.deliver(
                "message", .object(["offset": document["offset"], "value": value]), key: topic, from: member)
            offsets[topic] = document["offset"]?.int.map { $0 &+ 1 }
        case "progress":
            client.deliver(
                "message", .object(["type": .text("progress"), "next": document["next"]]), key: topic, from: member)
            offsets[topic] = document["next"]?.int
        case "end": self.stream = nil
        default: break
        }
    }

    private func subscribe(_ client: WorkloadClient) {
        let start = offsets[topic].map { "\($0)" } ?? (client.random.oneIn(2) ? "oldest" : "next")
        let manners = [
            "follow&progress=1s", "follow&progress=100ms", "wait=500ms&limit=\(1 + client.random.below(50))",
        ]
        let target = "/v1/topics/\(topic)?from=\(start)&\(manners[client.random.below(manners.count)])"
        client.perform("subscribe", key: topic, .object(["from": offsets[topic].map { .int($0) }])) {
            member = client.anyPort()
            switch EventStream.open(target, port: member, within: WorkloadClient.answerTime) {
            case .open(let opened):
                stream = opened
                return .ok()
            case .refused(let answer):
                let problem = answer.document
                guard problem["code"] == .text("compacted"), let first = problem["offset"]?.int else {
                    return .fail(problem["code"]?.text ?? "status \(answer.status)")
                }
                offsets[topic] = first
                return .ok(.object(["refused": .text("compacted"), "first_available": .int(first)]))
            case .failed(let reason): return .fail(reason)
            }
        }
    }
}
