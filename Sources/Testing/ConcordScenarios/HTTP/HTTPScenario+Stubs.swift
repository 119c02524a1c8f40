import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

// A protocol that does nothing by itself, so that a step can make each call to a gateway and see its effect.
extension HTTPScenario {
    /// What the encoders of one stub share. It is unchecked because a scenario runs its jobs on its own thread.
    final class Journal: @unchecked Sendable {
        /// The watches whose events, messages or state were encoded.
        var names: [String] = []
        var didEncode = {}
    }

    /// Encodes each event as its revision, and in a part of its own.
    struct StubEncoder: WatchEncoder {
        let name: String
        let subject: WatchSubject
        let journal: Journal
        var content = WatchContent.events(withValues: true)
        var progressMilliseconds: UInt64 = 10_000
        /// Replaces the encoded state.
        var fixedState: [UInt8]?

        static func == (one: Self, other: Self) -> Bool { one.name == other.name }
        static func parse(_ answer: QueryResult) {}

        func encode(_ state: (), at revision: Revision) -> [UInt8] { note(fixedState ?? word(revision.rawValue)) }
        func hide(_ secrets: [WatchPart.Secret], in bytes: [UInt8]) -> [UInt8] { [] }

        func encode(_ events: [Event]) -> [WatchPart] {
            events.isEmpty ? [] : note(events.map { WatchPart(from: $0.revision, word($0.revision.rawValue)) })
        }

        func encode(_ notice: WatchNotice) -> [UInt8] {
            switch notice {
            case .messages(let messages): note(messages.flatMap { word($0.revision.rawValue) })
            case .end(let reason, let revision, _): word("\(reason.rawValue) \(revision.rawValue)")
            case .noLeader: word("no leader")
            case .initial, .synced, .progress: []
            }
        }

        func hash(into hasher: inout Hasher) { hasher.combine(name) }

        private func word(_ value: some CustomStringConvertible) -> [UInt8] { Array(value.description.utf8) }

        private func note<Output>(_ output: Output) -> Output {
            journal.names.append(name)
            journal.didEncode()
            return output
        }
    }

    final class Stub: FrontEnd, QueuedCall {
        let gateway: Gateway
        let hub: WatchHub<StubEncoder>
        let queues = ChannelQueues()
        var journal = Journal()
        /// Counts `prepare`, `observe` and `advance`.
        var callsCount = 0
        var changes: ChangedSubjects?
        var channels: [Channel] = []
        private(set) var timeOuts: [UInt64] = []

        let (isIdle, isBusy, isWatching, isOpen) = (true, false, false, true)
        let nextDeadline = UInt64.max

        init(_ gateway: Gateway) {
            self.gateway = gateway
            hub = WatchHub(gateway)
            gateway.add(self)
        }

        func connect(to frontEnd: (any FrontEnd)? = nil) -> Channel {
            let origin = Channel.Origin(address: nil)
            channels.append(gateway.open(frontEnd ?? self, key: UInt64(channels.count), from: origin, queues: queues))
            return channels[channels.count - 1]
        }

        func submit() -> Ticket {
            let body = ReplicaRequest.Body.read(.access(.barrier), .linearizable, minimum: .zero)
            return gateway.submit(body, timeoutMilliseconds: 5000, cost: RequestCost(bytes: 1), for: self)
        }

        func beginTurn(after milliseconds: UInt64) {
            gateway.beginTurn(now: gateway.now + milliseconds, wallMilliseconds: 0)
        }

        /// - Returns: how many jobs there were.
        @discardableResult func runJobs() -> Int {
            let jobs = exchange(&gateway.jobs, with: [])
            for job in jobs {
                job.run()
                job.finish()
            }
            return jobs.count
        }

        func open(_ channel: Channel) {}
        func wake(_ channel: Channel) -> Bool { false }
        func refuse(_ ticket: Ticket) {}
        func prepare(_ state: StateMachine) { callsCount += 1 }
        func deliver(_ reply: ReplicaReply, for ticket: Ticket, queuedMilliseconds: UInt64) {}
        func advance(_ state: StateMachine) { callsCount += 1 }
        func didSend(on channel: Channel) {}
        func close(_ channel: Channel) { hub.remove(channel) }
        func stop(_ phase: StopPhase) {}
        func writeMetrics(to page: inout MetricsText) {}

        func observe(_ changes: ChangedSubjects?) {
            callsCount += 1
            self.changes = changes ?? self.changes
        }

        func check(_ state: StateMachine) {}
        func timeOut() { timeOuts.append(gateway.now) }
    }

    /// Runs `body` with a gateway of its own, and requires that nothing is kept afterwards.
    func withStub(_ body: (Stub) throws -> Void) throws {
        let own = Gateway(member: MemberView(status: cluster.status), environment: gateway.environment, now: 1000)
        weak var released: Stub?
        do {
            let stub = Stub(own)
            released = stub
            try body(stub)
            for channel in exchange(&stub.channels, with: []) { own.close(channel) }
            while stub.queues.takeDirty() ?? stub.queues.takeRunnable() != nil {}
            repeat { stub.hub.serve(cluster.state) } while stub.runJobs() > 0
            try require(stub.hub.isIdle && stub.hub.nextDeadline == .max, "a hub without watches is not at rest")
            try require(isKnownUniquelyReferenced(&stub.journal), "a hub keeps watches that have ended")
            _ = stub.submit()
            own.offload({}, then: { stub.callsCount += 1 })
        }
        own.releaseFrontEnds()
        try withExtendedLifetime(own) { try require(released == nil, "a gateway keeps a released front end") }
    }

    /// Returns a member that has restarted with the cluster's state, and has not heard from the others.
    func restartedReplica() -> Replica {
        let base = SnapshotMetadata(position: .start, configuration: Configuration(members: []))
        let snapshot = StoredSnapshot(
            header: SnapshotHeader(cluster: ClusterID(1), base: base),
            identity: SnapshotIdentity(index: .zero, term: .zero, bytes: 0, checksum: 0))
        let start = ReplicaStart(
            record: MemberRecord(id: MemberID(9), name: "m9", boot: 2),
            hardState: HardState(term: .zero, votedFor: nil),
            entries: [], snapshot: RestoredSnapshot(snapshot: snapshot, state: cluster.state, older: nil), listed: [],
            joins: true, clientURL: "http://m9:1", build: "simulated",
            raft: RaftSettings(heartbeatMilliseconds: 200, electionTimeoutMilliseconds: 1000), seed: 1, now: 0)
        var replica = Replica(start)
        replica.step(.tick(now: 1, wallMilliseconds: 1))
        return replica
    }
}
