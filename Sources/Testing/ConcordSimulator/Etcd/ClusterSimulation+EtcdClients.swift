import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordState

// Drives etcd's clients. They send bytes to the production front ends, and reconnect whenever they like.

struct EtcdWorkload {
    enum Event {
        case client(Int)
        /// The client's bytes reach its member.
        case arrival(WireConnection, SimulatedMember, process: UInt64)
        case job(SimulatedMember, process: UInt64)
    }

    var requests: EtcdRequests
    var clients: [EtcdClient] = []
    /// The calls that have ended, with or without an answer.
    var calls: [EtcdClient.Call] = []
    var watches: [EtcdClient.Watch] = []
    /// The highest Compact that has been acknowledged.
    var compacted: Int64 = -1
    var budgets = EtcdBudgets()
    /// The share of looks at the clock after which a step's time is used up.
    var hurryPercent: UInt64 = 0
    /// A short history, which the first client sets.
    var historyRevisions: UInt64?
}

extension ClusterSimulation {
    private static let requestsPerEtcdClient = 50

    func startEtcdClients() {
        var random = etcd.requests.random
        if random.chance(percent: 60) {
            etcd.budgets.inlineSteps = random.draw(from: [0, 10, 1000])
            etcd.budgets.scanStride = random.draw(from: [1, 2, 256])
            etcd.budgets.eventBytes = random.draw(from: [1, 60, 1 << 20])
            etcd.budgets.streamBytes = random.draw(from: [1, 300, 1 << 20])
            etcd.budgets.pendingEvents = random.draw(from: [1, 6, 1000])
            etcd.hurryPercent = random.draw(from: [0, 30, 80])
        }
        if random.chance(percent: 30) { etcd.historyRevisions = random.draw(from: [0, 3, 20]) }
        for number in 0...plan.workload.clients {
            let speaksJSON = number > 0 && random.chance(percent: 25)
            etcd.clients.append(EtcdClient(speaksJSON: speaksJSON, requests: ClusterSimulation.requestsPerEtcdClient))
            wakeEtcdClient(number, at: SimulationPlan.tenantStartMicroseconds)
        }
        etcd.requests.random = random
    }

    func run(_ event: EtcdWorkload.Event) {
        switch event {
        case .client(let number): if etcd.clients[number].wakeAt == now { runEtcdClient(number) }
        case .arrival(let connection, let member, let process):
            guard runnableMember(member, process, .etcd(event)) != nil else { return }
            openTurn(of: member)
            member.ingress?.port.receive(connection.inFlight.take(connection.inFlight.count), on: connection.channel)
        case .job(let member, let process):
            guard runnableMember(member, process, .etcd(event)) != nil else { return }
            openTurn(of: member)
            member.ingress?.port.gateway.runOldestJob()
            member.ingress?.hasJobScheduled = false
            coverage.reached(.etcdReadInJob)
        }
    }

    // MARK: A client

    private func wakeEtcdClient(_ number: Int, at time: UInt64) {
        etcd.clients[number].wakeAt = time
        events.schedule(.etcd(.client(number)), at: time)
    }

    private func chance(_ percent: UInt64) -> Bool { etcd.requests.random.chance(percent: percent) }

    private func runEtcdClient(_ number: Int) {
        let client = etcd.clients[number]
        guard !client.isDone else { return disconnect(client) }
        let beat = max(plan.faultyMicroseconds / UInt64(ClusterSimulation.requestsPerEtcdClient), 10_000)
        wakeEtcdClient(number, at: (now / beat + 1) * beat + etcd.requests.random.below(2000))
        if let (connection, member, process) = client.link {
            let isLost = member.process != process || connection.channel.stage == .closed
            let isLate = client.call.map { now > $0.invokedAt + 1_500_000 } ?? false
            let isUnhealed = healing?.quorum.contains(member.position) == false || healing != nil && !serves(member)
            if isLost || isLate || isUnhealed || healing == nil && chance(client.call == nil ? 10 : 4) {
                disconnect(client)
            }
        }
        if client.link == nil, let member = drawMember(&etcd.requests.random), let port = member.ingress?.port {
            client.link = (WireConnection(port.connect(), speaksJSON: client.speaksJSON), member, member.process)
        }
        guard let (connection, member, _) = client.link else { return }
        if healing == nil, chance(3) { client.stalledUntil = now + etcd.requests.random.below(600_000) }
        if client.watchStream == nil, !client.speaksJSON { openWatches(of: client, on: connection) }
        if client.call == nil, let request = drawRequest(of: client) {
            let (method, message) = request.wire
            traceEvent("etcd client \(number) asks \(member.name): \(request)")
            client.call = connection.call(method, [message]).map {
                EtcdClient.Call(
                    request: request, stream: $0, invokedAt: now, revisionMin: etcd.requests.revision,
                    compactedMin: etcd.compacted)
            }
        }
        if let revisions = etcd.historyRevisions, chance(10) { shortenHistory(to: revisions, at: member) }
        transmit(of: client)
    }

    func shortenHistory(to revisions: UInt64, at member: SimulatedMember) {
        guard !member.isPaused, healing == nil else { return }
        etcd.historyRevisions = nil
        lastRequest += 1
        let change = Operation.changeSettings([SettingValue(.historyRevisionsMax, revisions)])
        step(
            member,
            .request(ReplicaRequest(id: RequestID(lastRequest), timeoutMilliseconds: 500, body: .write(change, .none))))
    }

    private func transmit(of client: EtcdClient) {
        guard let (connection, member, process) = client.link,
            !connection.inFlight.isEmpty || !connection.channel.output.isEmpty
        else { return }
        events.schedule(.etcd(.arrival(connection, member, process: process)), at: now + 100)
    }

    private func drawRequest(of client: EtcdClient) -> EtcdClient.Request? {
        guard healing?.stage != .served else {
            let everything = EtcdTransaction(then: [.read(EtcdRead(EtcdRange([0], end: [0])))])
            return client.finalRevision == nil ? .operation(.transaction(everything), isSerializable: false) : nil
        }
        guard client.requestsLeft > 0 else { return nil }
        client.requestsLeft -= 1
        if chance(40), let key = client.heldLock.take() { return .unlock(key) }
        return switch etcd.requests.random.below(100) {
        case ..<10: .keepAlive(etcd.requests.leaseID())
        case ..<13: .timeToLive(etcd.requests.leaseID())
        case ..<18: .lock(lease: etcd.requests.leaseID())
        default: .operation(etcd.requests.operation(), isSerializable: chance(20))
        }
    }

    private func openWatches(of client: EtcdClient, on connection: WireConnection) {
        client.watches.removeAll { $0.compactedAt != nil }
        while client.watches.count < 3 {
            let start = chance(30) ? 0 : etcd.requests.someRevision() + (chance(15) ? 4 : 0)
            let watch = EtcdClient.Watch(
                chance(40) ? EtcdRange([0], end: [0]) : EtcdRange(prefix: etcd.requests.range().key),
                filter: chance(25) ? Int64(etcd.requests.random.below(2)) : nil, wantsPrevious: chance(50),
                start: UInt64(start))
            client.watches.append(watch)
            etcd.watches.append(watch)
        }
        for watch in client.watches { watch.isCreated = false }
        let progress = chance(60) ? [WireMessage().with(3, "progress_request", [WireMessage()])] : []
        client.watchStream = connection.call(
            ("etcdserverpb.Watch/Watch", "watch"), client.watches.map(\.creation) + progress,
            metadata: chance(50) ? [("hasleader", "true")] : [])
    }

    private func disconnect(_ client: EtcdClient) {
        if let call = client.call.take() { etcd.calls.append(call) }
        client.watchStream = nil
        guard let (connection, member, process) = client.link.take(), member.process == process else { return }
        connection.channel.hasInputEnded = true
        events.schedule(.etcd(.arrival(connection, member, process: process)), at: now + 100)
    }

    /// Lets a channel's client read its output.
    func readEtcdOutput(of channel: Channel) {
        guard let number = etcd.clients.firstIndex(where: { $0.link?.connection.channel === channel }) else {
            return channel.output.consume(channel.output.count)
        }
        let client = etcd.clients[number]
        guard now >= client.stalledUntil, !channel.output.isEmpty else { return }
        for (stream, event) in client.link?.connection.read() ?? [] {
            switch event {
            case .message(let response) where stream == client.watchStream:
                traceEvent("etcd client \(number) is sent \(response)")
                if let wrong = client.take(watchResponse: response) { problem("etcd client \(number): \(wrong)") }
            case .end(let code, let message) where stream == client.watchStream:
                if code != 14 {
                    problem("a watch stream ends with code \(code), after which clients give up: \(message)")
                }
                client.watchStream = nil
            case .message(let response): client.call?.response = response
            case .end(let code, let message): finishCall(of: number, code: code, message)
            }
        }
        transmit(of: client)
    }

    private func finishCall(of number: Int, code: Int, _ message: String) {
        let client = etcd.clients[number]
        guard var call = client.call.take() else { return }
        (call.code, call.message, call.returnedAt) = (code, message, now)
        etcd.calls.append(call)
        mixIntoEventHash(UInt64(code + 1) &+ (call.response?.revision ?? 0) << 8)
        traceEvent("etcd client \(number) gets \(code) \(message) at \(call.response?.revision ?? 0)")
        if chance(35) { wakeEtcdClient(number, at: now + 1 + etcd.requests.random.below(300)) }
        guard code == 0, let response = call.response else { return }
        etcd.requests.revision = max(etcd.requests.revision, response.revision)
        if case .lock = call.request { client.heldLock = response.bytes(2, "key") }
        if case .operation(.compact(let revision), _) = call.request { etcd.compacted = max(etcd.compacted, revision) }
        if let mustServeSince, call.invokedAt >= mustServeSince { client.finalRevision = response.revision }
    }
}
