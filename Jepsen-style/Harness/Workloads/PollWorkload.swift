import ConcordChecker
import Synchronization

/// Half of the clients change nodes, while the others wait for changes with long polls at any member.
final class PollWorkload: Workload {
    /// A poll may return without a change if more events than this would have to be scanned.
    private static let scannedEventsMax: Int64 = 2000

    /// The revision at which the clients start, and how many revisions a poll can look back without fail.
    private let setting = Mutex<(base: Int64, horizon: Int64)>((0, 0))

    func prepare(_ client: WorkloadClient) throws {
        let base = try NodeWriter.prepare(client)
        let kept = try client.prepare("GET", "/v1/cluster/settings").document["settings"]?["history_revisions_max"]?.int
        setting.withLock { $0 = (base, min(kept ?? 0, Self.scannedEventsMax)) }
    }

    func actor(_ index: Int) -> any WorkloadActor {
        let (base, horizon) = setting.withLock { $0 }
        return index % 2 == 0 ? PollingClient(after: base, horizon: horizon) : NodeWriter()
    }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        let verdict = PollChecker.check(history.operations)
        return verdict != .valid || history.hasAnswer("poll", with: "nodes")
            ? verdict : .unknown("no poll was answered")
    }
}

private final class PollingClient: WorkloadActor {
    /// Only a change can end a poll with this wait before the client leaves.
    private static let longWaitMilliseconds = 60_000
    /// How long the client stays with a poll that has no reason to end, and with one that has.
    private static let patience = Duration.seconds(1)
    private static let duePatience = Duration.seconds(5)

    private let base: Int64
    private let horizon: Int64
    private var path = NodeWriter.root
    private var scope = "subtree"
    private var revision: Int64
    /// The subject's nodes at `revision`, if the client knows them.
    private var nodes: HistoryValue?

    init(after revision: Int64, horizon: Int64) {
        base = revision
        self.horizon = horizon
        self.revision = revision
    }

    private var target: String {
        "/v1/kv\(path)?" + (scope == "node" ? "" : "children&") + (scope == "subtree" ? "recursive&" : "")
    }

    func step(_ client: WorkloadClient) {
        if client.random.oneIn(4) { chooseSubject(&client.random) }
        // The first poll of a subject is short, so that the client learns its nodes.
        let wait = nodes == nil || client.random.oneIn(2) ? 50 + client.random.below(400) : Self.longWaitMilliseconds
        let after = client.random.oneIn(8) ? nil : revision
        let argument = HistoryValue.object([
            "scope": .text(scope), "after": after.map { .int($0) }, "wait_ms": .int(Int64(wait)),
            "horizon": .int(horizon),
        ])
        let query = "wait=\(wait)ms" + (after.map { "&after=\($0)" } ?? "")
        let completion = client.perform("poll", key: path, argument) {
            poll(query, isShort: wait < Self.longWaitMilliseconds, client)
        }
        guard case .ok(let result, let answered?) = completion else { return }
        nodes = result["nodes"]
        revision = answered
    }

    private func chooseSubject(_ random: inout RunRandom) {
        let directory = NodeWriter.directories[random.below(NodeWriter.directories.count)]
        scope = ["node", "children", "subtree"][random.below(3)]
        let other = scope == "node" ? NodeWriter.anyNode(in: directory, &random) : directory
        path = [NodeWriter.root, directory, other, other][random.below(4)]
        if random.oneIn(3) { revision = max(base, revision - Int64(random.below(100))) }
        nodes = nil
    }

    /// While it waits, the client reads the subject at the same member, which shows whether an answer is due.
    private func poll(_ query: String, isShort: Bool, _ client: WorkloadClient) -> WorkloadClient.Completion {
        let port = client.anyPort()
        let period = client.recorder.calmPeriod
        let sent = ContinuousClock.now
        let request = HTTPClient.Request("GET", target + query)
        guard let stream = try? EventStream.begin(request, port: port, until: sent + WorkloadClient.answerTime) else {
            client.note(port, hasAnswered: false)
            return .fail("it could not be sent")
        }
        var pending: [HistoryValue] = []
        var read: HistoryValue?
        var isDue = isShort
        while .now - sent < (isDue ? Self.duePatience : Self.patience) {
            if let reply = stream.reply(within: .milliseconds(100)) {
                let completion = reading(reply.effect)
                guard case .ok(let found, let revision) = completion else { return completion }
                let isUndisturbed = period != nil && period == client.recorder.calmPeriod
                let result = HistoryValue.object([
                    "nodes": found, "undisturbed": .bool(isUndisturbed), "pending": .list(pending),
                ])
                return .ok(result, revision: revision)
            }
            if let read { pending.append(read) }
            let effect = client.send("GET", String(target.dropLast()), port: port, within: .seconds(1))
            read = nil
            guard case .ok(let found, let revision?) = reading(effect) else { continue }
            isDue = isDue || found != nodes
            read = .object([
                "time": .int(client.recorder.time), "revision": .int(revision), "calm": client.calm(effect),
            ])
        }
        return pending.isEmpty ? .fail("no answer in time") : .ok(.object(["pending": .list(pending)]))
    }

    /// Converts an answer to a map from each path to its revision.
    private func reading(_ effect: Effect) -> WorkloadClient.Completion {
        effect.reading(missing: .map([:])) { document in
            let nodes = scope == "node" ? [document] : document["nodes"]?.list ?? []
            return .map(Dictionary(nodes.map { ($0["path"] ?? .null, $0["revision"] ?? .null) }) { $1 })
        }
    }
}
