import ConcordBytes
import ConcordModel
import ConcordState
import Testing

@Suite struct ZNodeModelTests {
    @Test(arguments: 0..<Sweep.size(UInt64(300), short: 12))
    func `random sessions, writes and expiries agree with a naive model`(seed: UInt64) throws {
        var (trial, model) = (Trial(seed: seed), NaiveZNodes())
        for _ in 0..<200 {
            let (command, before) = (trial.nextCommand(), model)
            (model.clock, model.wallMilliseconds) = (trial.machine.clock, command.wallMilliseconds)
            let expected = model.apply(command.operation)
            guard isSpecified(command.operation, before: before, after: model) else {
                model = before
                continue
            }
            let outcome = try trial.apply(command)
            let context: Comment = "\(command.operation) at revision \(before.revision)"
            try #require((outcome.code == nil ? outcome.znodeResults : nil) == expected, context)
            try compare(trial.machine, with: model, context)
            try compareChanges(trial.machine, after: before.revision, with: model, of: command.operation, context)
        }
        try trial.checkPast()
        #expect(model.revision > 50)
    }

    @Test(arguments: 0..<Sweep.size(UInt64(300), short: 12))
    func `any mix of writes and imports keeps the tree, its history and its image consistent`(seed: UInt64) throws {
        var trial = Trial(seed: seed)
        for _ in 0..<150 {
            var command = trial.nextCommand()
            if trial.samples.random.chance(percent: 40) { command.operation = trial.samples.unmodeledOperation() }
            _ = try trial.apply(command)
        }
        try trial.checkPast()
    }

    /// The model does not cover a transaction that changes a node twice, or an emptied node that becomes a container.
    private func isSpecified(_ operation: Operation, before: NaiveZNodes, after: NaiveZNodes) -> Bool {
        var writes = [operation]
        if case .transaction(let transaction) = operation {
            let keys = after.changes.filter { $0.cause == .client }.map(\.key)
            if Set(keys).count < keys.count { return false }
            for case .write(let write, _) in transaction.success { writes.append(write) }
        }
        return !writes.contains { write in
            guard case .put(let put) = write, put.owner.lifetime?.kind == .container else { return false }
            return before.nodes[put.key]?.childRemovedAt != nil
        }
    }

    private func compare(_ machine: StateMachine, with model: NaiveZNodes, _ context: Comment) throws {
        try #require(machine.revision.rawValue == model.revision, context)
        let listed = machine.page("/", .subtree)?.nodes ?? []
        try #require([.root] + listed.map(\.key) == model.nodes.keys.sorted(), context)
        for (key, entry) in model.nodes { try #require(machine.znode(key) == entry.node, context) }
        for node in listed {
            let lifetime = model.nodes[node.key]?.lifetime
            let kind = lifetime?.nodeKind ?? (node.lease == nil ? .persistent : .ephemeral)
            try #require(node.kind == kind && node.ttlMilliseconds == (lifetime?.milliseconds ?? 0), context)
        }
        try #require(machine.nextNodeDeadline == model.nodes.values.compactMap(\.deadline).min(), context)
    }

    private func compareChanges(
        _ machine: StateMachine, after revision: UInt64, with model: NaiveZNodes, of operation: Operation,
        _ context: Comment
    ) throws {
        // Only the steps of a session's requests have a defined order within their revision.
        func ordered(_ lines: [String]) -> [String] {
            if case .zooKeeper(.write) = operation, model.changes.allSatisfy({ $0.cause == .client }) { return lines }
            return lines.sorted()
        }
        let events = machine.events(after: Revision(revision), limit: 1000).map {
            "\($0.revision.rawValue) \($0.key.text) \($0.kind == .delete) \($0.cause.rawValue)"
        }
        let expectedEvents = model.changes.map {
            "\($0.revision) \($0.key.text) \($0.kind == .deleted) \($0.cause.rawValue)"
        }
        try #require(ordered(events) == ordered(expectedEvents), context)
        let changes = machine.znodeChanges(after: Revision(revision), limit: 1000)?.map {
            "\($0.revision.rawValue) \($0.key.text) \($0.kind)"
        }
        let expectedChanges = model.changes.compactMap { change in
            change.kind.map { "\(change.revision) \(change.key.text) \($0)" }
        }
        try #require(changes.map(ordered) == ordered(expectedChanges), context)
    }
}

/// Applies commands to a state that is often reloaded from its image and to one that never is, and checks what must
/// hold after any command.
private struct Trial {
    var samples: SampleZNodeOperations
    var machine = StateMachine.withLeases
    private var twin: StateMachine
    /// What was read at each revision while it was current.
    private var listings: [UInt64: [Node]] = [:]
    private var events: [Event] = []

    init(seed: UInt64) {
        samples = SampleZNodeOperations(seed: seed)
        if seed % 3 == 1 { machine.set(.historyRevisionsMax, seed % 4) }
        if seed % 6 == 2 { machine.set(.historyBytesMax, 1000) }
        twin = machine
    }

    /// Begins an entry at a later time, and returns a command for it.
    mutating func nextCommand() -> Command {
        let clock = machine.clock + samples.random.below(6)
        machine.beginEntry(epoch: Epoch(1), clock: clock)
        twin.beginEntry(epoch: Epoch(1), clock: clock)
        return Command(operation: samples.operation(), featureLevel: 3, wallMilliseconds: 1_000_000 + clock)
    }

    mutating func apply(_ command: Command) throws -> Outcome {
        let (before, outcome, twinOutcome) = (machine.revision, machine.apply(command), twin.apply(command))
        let context: Comment = "\(command.operation) at revision \(before.rawValue)"
        try #require(outcome == twinOutcome && machine.stateHash == twin.stateHash, context)
        let nodes = machine.page("/", .subtree, .values)?.nodes ?? []
        listings[machine.revision.rawValue] = nodes
        events += machine.events(after: before, limit: 1000)
        samples.existing = nodes.map(\.key)
        trackSessions(command.operation, outcome)
        try checkTree(nodes, context)
        if samples.random.chance(percent: 8) { machine = try machine.verifiedCopy() }
        return outcome
    }

    mutating func checkPast() throws {
        machine = try machine.verifiedCopy()
        let floor = machine.historyFloor
        for (revision, nodes) in listings.sorted(by: { $0.key < $1.key }) where revision >= floor.rawValue {
            try #require(machine.page("/", .subtree, .values, at: revision)?.nodes == nodes, "at \(revision)")
            for key in SampleZNodeOperations.paths {
                try #require(machine.node(key.text, at: revision) == nodes.first { $0.key == key }, "at \(revision)")
            }
        }
        for key in SampleZNodeOperations.paths {
            let retained = events.filter { $0.key == key && $0.revision >= floor }
            try #require(machine.pagedHistory(of: key).map(lasting) == retained.reversed().map(lasting), "\(key.text)")
        }
    }

    /// Who may read an event also depends on the node's later ACLs.
    private func lasting(_ event: Event) -> Event {
        var event = event
        event.acls = []
        return event
    }

    private mutating func trackSessions(_ operation: Operation, _ outcome: Outcome) {
        if outcome.result?.status == .leaseGranted {
            samples.attachments.append(SessionAttachment(session: LeaseID(outcome.revision.rawValue), number: 1))
        }
        if case .zooKeeper(.resumeSession(let session, _)) = operation,
            let index = samples.attachments.firstIndex(where: { $0.session == session })
        {
            samples.attachments[index].number += 1
        }
        samples.attachments = samples.attachments.filter { machine.refusal(of: $0) == nil }
    }

    private func checkTree(_ nodes: [Node], _ context: Comment) throws {
        let parents = nodes.compactMap(\.key.parent)
        try #require(Set(parents).isSubset(of: nodes.map(\.key) + [.root]) && machine.nextNodeDeadline != 0, context)
        for node in nodes {
            let count = UInt64(parents.count { $0 == node.key })
            try #require(node.childrenCount == count && machine.znode(node.key)?.stat.childrenCount == count, context)
        }
        let owned = samples.attachments.flatMap { machine.ephemeralNodes(of: $0.session) }
        try #require(owned.sorted() == nodes.filter { $0.lease != nil }.map(\.key), context)
        let hasIdleTTLNode = nodes.contains { $0.kind == .ttl && $0.childrenCount == 0 }
        try #require(!hasIdleTTLNode || machine.nextNodeDeadline != nil, context)
    }
}
