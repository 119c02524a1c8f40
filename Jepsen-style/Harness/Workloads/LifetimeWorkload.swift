import ConcordChecker

/// Each client takes one container or TTL node at a time through its life, and reads it until it is gone.
struct LifetimeWorkload: Workload {
    fileprivate static let root = "/jepsen/lifetimes"

    func prepare(_ client: WorkloadClient) throws { try client.makeDirectory(Self.root) }

    func actor(_ index: Int) -> any WorkloadActor { LifetimeActor() }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        let verdict = LifetimeChecker.check(history.operations)
        let hasRemoval = history.operations.contains { $0.function == "node-read" && $0.result["refused"] != nil }
        return verdict != .valid || hasRemoval ? verdict : .unknown("no node was seen removed")
    }
}

private final class LifetimeActor: WorkloadActor {
    /// How long the client waits for a removal that is due. The checker needs two seconds to call it overdue.
    private static let patience = Duration.seconds(4)

    private var nodesCount = 0
    /// The current node; `nil` once it is gone, or after a write of unknown outcome.
    private var path: String?
    private var isContainer = false
    private var ttl = Duration.zero
    private var childrenCount = 0
    private var writesLeft = 0
    /// The node is only read until this time.
    private var nextWrite = ContinuousClock.now

    func step(_ client: WorkloadClient) {
        guard let path else { return create(client) }
        guard .now > nextWrite else { return read(path, client) }
        guard writesLeft > 0 || childrenCount > 0 else { return self.path = nil }
        let function: String
        if childrenCount > 0, writesLeft <= 0 || client.random.oneIn(2) {
            function = "node-remove-child"
        } else {
            function = isContainer || client.random.oneIn(2) ? "node-add-child" : "node-write"
        }
        let completion = client.perform(function, key: path) { write(function, path, client).completion() }
        if case .fail = completion { return }
        guard completion.value == .null else { return self.path = nil }
        childrenCount += function == "node-add-child" ? 1 : function == "node-remove-child" ? -1 : 0
        writesLeft -= 1
        schedule(client)
    }

    /// Waits for the removal of a node whose time is running, now that no fault can excuse a delay.
    func finish(_ client: WorkloadClient) {
        guard writesLeft <= 0, childrenCount == 0 else { return }
        schedule(client)
        while let path, .now < nextWrite { read(path, client) }
    }

    private func create(_ client: WorkloadClient) {
        nodesCount += 1
        let path = "\(LifetimeWorkload.root)/c\(client.index)-\(nodesCount)"
        isContainer = client.random.oneIn(2)
        let milliseconds = isContainer && client.random.oneIn(3) ? 0 : 200 + client.random.below(800)
        let argument = HistoryValue.object(["container": .bool(isContainer), "ttl_ms": .int(Int64(milliseconds))])
        let query = (isContainer ? "container&" : "") + "ttl=\(milliseconds)ms"
        let completion = client.perform("node-create", key: path, argument) {
            client.sendIdempotent("PUT", "/v1/kv\(path)?\(query)", text: "").completion()
        }
        guard completion.value == .null else { return }
        self.path = path
        ttl = .milliseconds(milliseconds)
        childrenCount = 0
        writesLeft = client.random.below(3) + (isContainer ? 1 : 0)
        schedule(client)
    }

    /// Some writes come at about the time of the removal, and race with it.
    private func schedule(_ client: WorkloadClient) {
        let isLast = writesLeft <= 0 && childrenCount == 0
        nextWrite = .now + (isLast ? ttl + Self.patience : ttl * (20 + client.random.below(100)) / 100)
    }

    private func write(_ function: String, _ path: String, _ client: WorkloadClient) -> Effect {
        switch function {
        case "node-add-child": client.sendIdempotent("PUT", "/v1/kv\(path)/\(childrenCount + 1)", text: "")
        case "node-remove-child": client.sendIdempotent("DELETE", "/v1/kv\(path)/\(childrenCount)")
        default: client.sendIdempotent("PUT", "/v1/kv\(path)", header: ("If-Match", "*"), text: "again")
        }
    }

    private func read(_ path: String, _ client: WorkloadClient) {
        let completion = client.perform("node-read", key: path) {
            let effect = client.send("GET", "/v1/kv\(path)")
            return effect.reading(missing: .object(["refused": .text("not_found")])) { _ in
                .object(["calm": client.calm(effect)])
            }
        }
        if completion.value?["refused"] != nil { self.path = nil }
    }
}
