package import ConcordChecker
import Synchronization

/// Some clients change a few nodes while others watch them. All watchers must receive the same changes in revision
/// order, including every acknowledged one.
package final class WatchWorkload: Workload {
    static let root = "/jepsen/watched"
    static let nodesCount = 6
    /// The time allowed for a stream to catch up after all faults are healed.
    static let catchUpTime = Duration.seconds(30)

    private struct State {
        /// The revision before the workload's first change.
        var base: Int64 = 0
        var writersCount = 0
        var finishedWritersCount = 0
        /// The highest revision of an acknowledged change.
        var highest: Int64 = 0
        var problems: [String] = []
    }

    let isVaried: Bool
    private let state = Mutex(State())

    /// - Parameter isVaried: `false` keeps to one flat directory and to `after`, which is all that a mock must know.
    package init(isVaried: Bool = false) { self.isVaried = isVaried }

    package func prepare(_ client: WorkloadClient) throws {
        let revision = try client.makeDirectory(Self.root)
        let target = "/v1/watch?path=\(Self.root)&scope=subtree&after=\(revision)"
        if case .refused(let answer) = EventStream.open(target, port: client.port(0), within: .seconds(5)) {
            throw RunError("this server has no \(target): \(answer.document["code"]?.text ?? "\(answer.status)")")
        }
        state.withLock { $0.base = revision }
    }

    /// Every third client is a watcher, and the others write.
    static func isWatcher(_ index: Int) -> Bool { index % 3 == 0 }

    package func actor(_ index: Int) -> any WorkloadActor {
        if Self.isWatcher(index) { return WatchActor(self, after: state.withLock { $0.base }) }
        state.withLock { $0.writersCount += 1 }
        return ChangeActor(self)
    }

    package func check(_ history: History, limits: CheckLimits) -> Verdict {
        guard history.hasAnswer("event", with: "events") else { return .unknown("no watch delivered a change") }
        return WatchChecker.check(history.operations)
    }

    package var problems: [String] { state.withLock { $0.problems } }

    /// Picks one of the nodes that the writers change.
    func anyPath(_ random: inout RunRandom) -> String {
        guard isVaried else { return "\(Self.root)/n\(random.below(Self.nodesCount))" }
        // One name begins with another, which a comparison of prefixes must not confuse.
        return Self.root + (0...random.below(3)).map { ["/n", "/n1", "/m"][random.below($0 == 0 ? 3 : 2)] }.joined()
    }

    fileprivate func acknowledged(_ revision: Int64) { state.withLock { $0.highest = max($0.highest, revision) } }

    fileprivate func finishedWriting() { state.withLock { $0.finishedWritersCount += 1 } }

    /// The revision that every watcher must reach, or `nil` while writers are still running.
    var lastRevision: Int64? {
        state.withLock { $0.finishedWritersCount < $0.writersCount ? nil : $0.highest }
    }

    func report(_ problem: String) { state.withLock { $0.problems.append(problem) } }
}

private final class ChangeActor: WorkloadActor {
    private let workload: WatchWorkload
    private var valuesCount = 0

    init(_ workload: WatchWorkload) { self.workload = workload }

    func step(_ client: WorkloadClient) {
        let path = workload.anyPath(&client.random)
        let completion = client.random.oneIn(4) ? delete(path, client) : put(path, client)
        if case .ok(let value, let revision?) = completion, value["refused"] == nil { workload.acknowledged(revision) }
    }

    func finish(_ client: WorkloadClient) {
        step(client)
        workload.finishedWriting()
    }

    private func put(_ path: String, _ client: WorkloadClient) -> WorkloadClient.Completion {
        valuesCount += 1
        let value = "\(client.index)-\(valuesCount)"
        return client.perform("put", key: path, .object(["value": .text(value)])) {
            client.put("/v1/kv\(path)", value).completion()
        }
    }

    private func delete(_ path: String, _ client: WorkloadClient) -> WorkloadClient.Completion {
        let isRecursive = workload.isVaried && client.random.oneIn(4)
        return client.perform("delete", key: path, isRecursive ? .object(["recursive": .bool(true)]) : .null) {
            client.send("DELETE", "/v1/kv\(path)\(isRecursive ? "?recursive" : "")")
                .completion { .object(["number": $0.document["deleted_count"]]) }
        }
    }
}
