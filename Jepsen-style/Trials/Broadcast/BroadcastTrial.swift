import ConcordClient
import ConcordHarness
import Foundation
import Synchronization

/// Clients of the library publish to and follow one topic, while leaders and then all members are killed.
final class BroadcastTrial: Sendable {
    private struct State {
        var record: BroadcastRecord
        var startedCount = 0
        var finishedCount = 0
        /// Publishers wait at this count, so that some messages are left for every fault.
        var allowedCount = 0
        /// The number of unanswered messages at each fault.
        var interrupted: [Int] = []
        var errors: [String] = []
    }

    private static let topic = "broadcast"

    private let messagesCount: Int
    private let killsCount: Int
    private let state: Mutex<State>

    init(publishersCount: Int, subscribersCount: Int, messagesCount: Int, killsCount: Int) {
        self.messagesCount = messagesCount
        self.killsCount = killsCount
        let record = BroadcastRecord(
            acknowledged: Array(repeating: [], count: publishersCount),
            received: Array(repeating: [], count: subscribersCount))
        state = Mutex(State(record: record))
    }

    func run(on cluster: TrialCluster, _ random: RunRandom, _ report: inout TrialReport) async throws {
        var options = ConcordClient.Options()
        options.timeout = TrialCluster.recoveryTime
        let endpoints = cluster.ports.map { "http://127.0.0.1:\($0)" }
        let (publishers, subscribers) = state.withLock { ($0.record.acknowledged.count, $0.record.received.count) }
        let clients = try (0..<publishers + subscribers).map {
            try ConcordClient(endpoints: endpoints.rotated(by: $0), options: options)
        }
        defer { for client in clients { client.shutdown() } }
        // Twice the size leaves room for duplicates to be seen.
        try await clients[0].setRetention(
            TopicRetention(messages: UInt64(min(2 * messagesCount, 100_000))), of: Self.topic)
        let tasks = clients.enumerated().map { number, client in
            Task { number < publishers ? await publish(number, client) : await subscribe(number - publishers, client) }
        }
        defer { for task in tasks { task.cancel() } }

        try await onThread { try self.injectFaults(cluster, random) }
        let end = try await clients[0].readMessages(of: Self.topic, from: .next).nextOffset
        try await onThread {
            try waitUntil("all subscribers reached offset \(end - 1)") {
                self.state.withLock {
                    !$0.errors.isEmpty || $0.record.received.allSatisfy { $0.last?.offset == end - 1 }
                }
            }
        }
        summarize(state.withLock { $0 }, &report)
    }

    private func publish(_ publisher: Int, _ client: ConcordClient) async {
        while !Task.isCancelled {
            let id: Int? = state.withLock { state in
                guard state.startedCount < state.allowedCount else { return nil }
                state.startedCount += 1
                return state.startedCount
            }
            guard let id else {
                try? await Task.sleep(for: .milliseconds(20))
                continue
            }
            do throws(ConcordError) {
                let offset = try await client.publish(ConcordValue("\(id)"), to: Self.topic)
                state.withLock { $0.record.acknowledged[publisher].append(.init(offset: offset, id: id)) }
            } catch {
                state.withLock { state in
                    if error.outcomeUnknown {
                        state.record.uncertain.insert(id)
                    } else {
                        state.errors.append("publisher \(publisher): \(error)")
                    }
                }
            }
            state.withLock { $0.finishedCount += 1 }
        }
    }

    private func subscribe(_ subscriber: Int, _ client: ConcordClient) async {
        do {
            for try await message in client.messages(of: Self.topic, from: .oldest) {
                let id = message.value.string.flatMap { Int($0) } ?? 0
                state.withLock { $0.record.received[subscriber].append(.init(offset: message.offset, id: id)) }
            }
        } catch {
            state.withLock { $0.errors.append("subscriber \(subscriber): \(error)") }
        }
    }

    /// Divides the messages into one round per fault, and injects each fault early in its round.
    private func injectFaults(_ cluster: TrialCluster, _ random: RunRandom) throws {
        var random = random
        let everybody = Array(cluster.ports.indices)
        for round in 0...killsCount {
            let (first, end) = (
                messagesCount * round / (killsCount + 1), messagesCount * (round + 1) / (killsCount + 1)
            )
            let victims = round < killsCount ? [try cluster.leader()] : everybody
            state.withLock { $0.allowedCount = end }
            try waitForAnswers(first + (end - first) * (10 + random.below(40)) / 100)
            state.withLock { $0.interrupted.append($0.startedCount - $0.finishedCount) }
            cluster.members.kill(victims)
            Thread.sleep(forTimeInterval: random.duration(0...1) / .seconds(1))
            for victim in victims { try cluster.members.start(victim) }
            try cluster.waitUntilReady()
            try waitForAnswers(end)
        }
    }

    private func waitForAnswers(_ count: Int) throws {
        while case let known = state.withLock({ $0.finishedCount }), known < count {
            try waitUntil("another message was acknowledged") { state.withLock { $0.finishedCount > known } }
        }
    }

    /// Runs blocking work without occupying a thread that the clients need.
    private func onThread(_ work: @escaping @Sendable () throws -> Void) async throws {
        try await withCheckedThrowingContinuation { continuation in
            Thread.detachNewThread { continuation.resume(with: Result(catching: work)) }
        }
    }

    private func summarize(_ state: State, _ report: inout TrialReport) {
        let record = state.record
        report.add(
            "publishers",
            "\(record.acknowledged.count), \(record.acknowledged.joined().count) messages acknowledged, "
                + "\(record.uncertain.count) with an unknown outcome")
        report.add("subscribers", "\(record.received.count), \(record.received.joined().count) messages received")
        report.add("faults", "\(killsCount) leader kills, then a kill of all members")
        report.add("in flight", state.interrupted.map(String.init).joined(separator: ", ") + " messages at the faults")
        report.addViolations("clients failed", state.errors)
        for (what, examples) in record.violations { report.addViolations(what, examples) }
        if state.interrupted.allSatisfy({ $0 == 0 }) { report.addInconclusive("no fault interrupted a publisher") }
    }
}
