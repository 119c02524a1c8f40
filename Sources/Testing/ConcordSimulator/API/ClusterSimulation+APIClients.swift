import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReference
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordZooKeeper

// Drives the clients of the HTTP API and of ZooKeeper's protocol. `RequestGenerator` decides what they ask; this file
// decides when, at which member, and how their connections behave.

struct APIWorkload {
    enum Event {
        case client(Int)
        /// The client's next bytes reach the member.
        case arrival(APILink)
    }

    let generator: RequestGenerator
    var random: SeededRandom
    var history = APIHistory()
    var clients: [APIClient] = []
    /// The connections that neither side has closed.
    var links: [APILink] = []
    var labels = CallLabels()
    var connectionsCount = 0
    var isAuditing = false
    var limits = OverloadLimits()
    var zooKeeper = ZooKeeperSettings()
    /// When each entry was committed.
    var commitTimes: [UInt64] = []
    /// The highest index that each member has applied, by its position.
    var appliedIndexes: [Int: Int] = [:]
    /// Whether the cluster has reached the feature level of the whole API.
    var hasAllFeatures = false

    init(_ plan: SimulationPlan) {
        generator = RequestGenerator(seed: plan.seed, changesMembers: plan.classes.contains(.membership))
        random = SeededRandom(seed: plan.seed ^ 0x4150_4920_434C)
    }
}

final class APIClient {
    let speaksZooKeeper: Bool
    let certificate: String?
    var requestsLeft = 60
    /// Whether it begins a request and never finishes it.
    var isSlow = false
    var link: APILink?
    /// The last connection that had a session.
    var session: ZooKeeperConversation?
    var wakeAt: UInt64 = 0
    var silentUntil: UInt64 = 0
    var isDone = false

    init(speaksZooKeeper: Bool, certificate: String?) {
        self.speaksZooKeeper = speaksZooKeeper
        self.certificate = certificate
    }
}

/// A connection between a client and one process of a member.
final class APILink {
    let client: Int
    let conversation: Conversation
    let channel: Channel
    let member: SimulatedMember
    let process: UInt64
    var stalledUntil: UInt64 = 0

    init(client: Int, _ conversation: Conversation, _ channel: Channel, to member: SimulatedMember) {
        self.client = client
        self.conversation = conversation
        self.channel = channel
        self.member = member
        process = member.process
    }
}

extension ClusterSimulation {
    /// How long the clients go on in the healed cluster.
    private static let finaleMicroseconds: UInt64 = 1_200_000

    private func chance(_ percent: UInt64) -> Bool { api?.random.chance(percent: percent) == true }
    private func below(_ bound: UInt64) -> UInt64 { api?.random.below(bound) ?? 0 }

    func startAPIClients() {
        var api = APIWorkload(plan)
        if api.random.chance(percent: 30) { etcd.hurryPercent = api.random.draw(from: [10, 50]) }
        if api.random.chance(percent: 10) {
            api.limits.admittedRequestsMax = api.random.draw(from: [1, 2])
            api.limits.requestBytesMax = api.random.draw(from: [3000, 128 << 20])
            api.limits.responseBytesMax = api.random.draw(from: [3000, 256 << 20])
            api.history.mayShed = true
        }
        api.history.containerDelayMilliseconds = api.random.draw(from: [0, 200])
        api.zooKeeper.containerDelayMilliseconds = UInt64(api.history.containerDelayMilliseconds)
        let timeouts = APIHistory.sessionMilliseconds
        api.zooKeeper.sessionMilliseconds = UInt64(timeouts.lowerBound)...UInt64(timeouts.upperBound)
        let httpCount = plan.workload.clients + 2
        for number in 0..<httpCount + api.random.draw(from: [0, 1, 2, 3]) {
            api.clients.append(
                APIClient(speaksZooKeeper: number >= httpCount, certificate: number == 2 ? "client" : nil))
        }
        api.clients[httpCount - 1].isSlow = api.random.chance(percent: 20)
        api.isAuditing = api.random.chance(percent: 50)
        self.api = api
        for number in api.clients.indices { wakeAPIClient(number, at: SimulationPlan.tenantStartMicroseconds) }
    }

    func run(_ event: APIWorkload.Event) {
        switch event {
        case .client(let number):
            if let client = api?.clients[number], client.wakeAt == now, !client.isDone { run(client, number) }
        case .arrival(let link): if runnableMember(link.member, link.process, .api(event)) != nil { deliver(on: link) }
        }
    }

    // MARK: A client

    private func wakeAPIClient(_ number: Int, at time: UInt64) {
        api?.clients[number].wakeAt = time
        events.schedule(.api(.client(number)), at: time)
    }

    private func run(_ client: APIClient, _ number: Int) {
        if let link = client.link { supervise(link, of: client) }
        if let mustServeSince, now > mustServeSince + ClusterSimulation.finaleMicroseconds {
            for link in api?.links ?? [] where link.client == number { reset(link) }
            // The members get some time to come to rest.
            client.isDone = now > mustServeSince + ClusterSimulation.finaleMicroseconds + 150_000
            return wakeAPIClient(number, at: now + 160_000)
        }
        // The clients share their beats, so that their requests meet.
        let beat = mustServeSince != nil ? 60_000 : healing != nil ? 500_000 : max(plan.faultyMicroseconds / 50, 20_000)
        wakeAPIClient(number, at: (now / beat + 1) * beat + below(2000))
        if mustServeSince != nil { client.requestsLeft = 1 }
        // Until the first client has lowered the shortest TTL, few leases could be granted.
        guard api?.hasAllFeatures == true, client.requestsLeft > 0, now >= client.silentUntil,
            number == 0 || api?.history.calls.isEmpty == false
        else { return }
        if client.link == nil { connect(client, number) }
        guard let link = client.link else { return }
        switch link.conversation {
        case let conversation as HTTPConversation where !conversation.isWaiting || chance(3):
            for _ in 0..<(chance(10) ? 3 : 1) where conversation.takesRequests {
                send(on: conversation, of: client, link)
            }
        case let conversation as ZooKeeperConversation where conversation.takesRequests:
            let (generator, moment) = (api?.generator, moment(at: link.member))
            for _ in 0..<(chance(30) ? 4 : 1) where conversation.takesRequests {
                generator?.sendRequest(on: conversation, restoresOneWatch: etcd.hurryPercent > 0, at: moment)
                client.requestsLeft -= 1
            }
            if chance(3) { client.silentUntil = now + below(2_000_000) }
        default: break
        }
        if !link.conversation.output.isEmpty { events.schedule(.api(.arrival(link)), at: now + 100) }
    }

    private func send(on conversation: HTTPConversation, of client: APIClient, _ link: APILink) {
        guard let generator = api?.generator else { return }
        let request =
            client.isSlow && conversation.flaw == nil && !conversation.isWaiting
            ? generator.unfinishedRequest() : generator.next(for: link.client, certificate: client.certificate)
        client.isSlow = false
        guard conversation.flaw != .lacksTLS || !request.isHead else { return }
        // The last phases have transfers of their own, whose outcome they prescribe.
        guard !request.movesLeader || now + 500_000 < plan.faultyMicroseconds else { return }
        let call = conversation.send(request, at: moment(at: link.member))
        client.requestsLeft -= 1
        api?.history.calls.append(call)
        if let status = link.member.ingress?.port.gateway.member.status { api?.labels.add(call, sentTo: status) }
    }

    private func connect(_ client: APIClient, _ number: Int) {
        var random = SeededRandom(seed: below(.max))
        guard let generator = api?.generator, let member = drawMember(&random), !member.isPaused,
            member.running?.shutdown.isUnderWay == false, let port = member.ingress?.port
        else { return }
        openTurn(of: member)
        let conversation: Conversation =
            !client.speaksZooKeeper
            ? HTTPConversation(generator)
            : chance(12)
                ? generator.command(at: moment(at: member))
                : generator.connect(after: client.session, at: moment(at: member))
        let count = (api?.connectionsCount ?? 0) + 1
        api?.connectionsCount = count
        conversation.address = "10.0.\(count / 256).\(count % 256)"
        if number > 0, chance(4) { conversation.flaw = random.draw(from: Conversation.Flaw.allCases) }
        let origin = Channel.Origin(
            address: conversation.address, isAdmin: number == 0,
            excess: conversation.flaw == .isOneTooMany ? .connections : nil)
        let channel = port.connect(toZooKeeper: client.speaksZooKeeper, from: origin)
        channel.lacksTLS = conversation.flaw == .lacksTLS
        if let name = client.certificate { channel.certificate = Principal(certificate: Array(name.utf8)) }
        let link = APILink(client: number, conversation, channel, to: member)
        if trace != nil {
            link.conversation.trace = { [unowned self] in traceEvent("client \(number) at \(member.name) \($0)") }
        }
        if let session = conversation as? ZooKeeperConversation { api?.history.zooKeeper.append(session) }
        if let command = conversation as? CommandConversation { api?.history.commands.append(command) }
        member.ingress?.record?.conversations.append(conversation)
        api?.links.append(link)
        client.link = link
    }

    /// Lets the client give up, stall or move, and checks that its member keeps the deadline of its request.
    private func supervise(_ link: APILink, of client: APIClient) {
        let (member, conversation) = (link.member, link.conversation)
        let call = (conversation as? HTTPConversation)?.current
        if let call, call.response == nil { checkDeadline(of: call, on: link) }
        let isUnhealed = healing?.quorum.contains(member.position) == false || healing != nil && !serves(member)
        let isTired = call.map { Int(now) > $0.sent.time + ($0.request.isStream ? 600_000 : 1_500_000) } ?? false
        if member.process != link.process || !member.isUp || isUnhealed
            || healing != nil && call?.request.movesLeader == true
        {
            reset(link)
        } else if call?.request.isCutShort == true {
            // It waits until the member gives up.
        } else if chance(isTired ? 40 : conversation.isWaiting ? 4 : 7) {
            if chance(70) { reset(link) } else { endInput(of: link) }
        } else if chance(2) {
            conversation.isHindered = true
            link.stalledUntil = now + below(600_000)
            events.schedule(.api(.arrival(link)), at: link.stalledUntil)
        }
        if let session = conversation as? ZooKeeperConversation, session.takesRequests { client.session = session }
        if conversation.closed != nil || link.conversation.hasEndedOutput { client.link = nil }
    }

    private func checkDeadline(of call: APICall, on link: APILink) {
        let member = link.member
        guard member.process == link.process, member.isUp, !member.isPaused, !link.conversation.isHindered,
            link.conversation.closed == nil, Int(member.disturbedAt) < call.sent.time,
            plan.slowJobsPercent == 0 || plan.jobThreshold == nil, !plan.classes.contains(.wildDrift)
        else { return }
        let allowed = (call.request.deadlineMilliseconds + 150) * 1020
        if Int(now) > call.startedAt + allowed { problem("\(member.name) has missed the timeout of \(call)") }
    }

    // MARK: A connection

    private func moment(at member: SimulatedMember) -> Moment {
        let clocks = members.compactMap { $0.running?.withReplica { $0.accessGate.clock } }
        return Moment(
            time: now, index: invariants.committedCount, localIndex: api?.appliedIndexes[member.position] ?? 0,
            clock: clocks.max() ?? 0)
    }

    private func deliver(on link: APILink) {
        guard let port = link.member.ingress?.port, link.channel.stage != .closed else { return }
        openTurn(of: link.member)
        let (conversation, waiting) = (link.conversation, link.conversation.output.count)
        if conversation.closed != nil {
            port.gateway.close(link.channel)
        } else if link.channel.wantsInput, link.channel.stage == .open {
            let bytes = conversation.output.prefix(chance(15) ? Int(below(UInt64(waiting) + 1)) : waiting)
            conversation.output.removeFirst(bytes.count)
            link.channel.hasInputEnded = link.conversation.hasEndedOutput && conversation.output.isEmpty
            port.receive(Array(bytes), on: link.channel)
        }
        if !link.channel.output.isEmpty || link.channel.stage != .open { port.gateway.markDirty(link.channel) }
        if !conversation.output.isEmpty {
            events.schedule(.api(.arrival(link)), at: now + (link.channel.wantsInput ? 200 : 2000))
        }
    }

    /// The client goes away at once.
    private func reset(_ link: APILink) {
        link.conversation.close(at: moment(at: link.member), byMember: false)
        api?.links.removeAll { $0 === link }
        events.schedule(.api(.arrival(link)), at: now + 100)
    }

    /// The client shuts its side down, and still reads.
    private func endInput(of link: APILink) {
        link.conversation.isHindered = true
        link.conversation.hasEndedOutput = true
        events.schedule(.api(.arrival(link)), at: now + 100)
    }

    func readAPIOutput(of channel: Channel) {
        guard let link = api?.links.first(where: { $0.channel === channel }), now >= link.stalledUntil else { return }
        let (conversation, moment) = (link.conversation, moment(at: link.member))
        let wasSilent = conversation.output.isEmpty
        if !channel.output.isEmpty {
            let wasWaiting = conversation.isWaiting
            channel.lastSent = link.member.clock.milliseconds(now)
            mixIntoEventHash(UInt64(channel.output.count))
            conversation.receive(channel.output.take(channel.output.count), at: moment)
            if wasWaiting, !conversation.isWaiting, healing == nil, chance(40) {
                wakeAPIClient(link.client, at: now + 1 + below(300))
            }
        }
        if channel.stage == .closing, channel.unsentBytes == 0 {
            (conversation as? HTTPConversation)?.endInput(at: moment)
        }
        if wasSilent, !conversation.output.isEmpty { events.schedule(.api(.arrival(link)), at: now + 100) }
        if conversation is HTTPConversation, !conversation.isWaiting, channel.stage == .open,
            channel.held.requests + channel.held.responses != 0
        {
            problem("\(link.member.name) holds memory for the idle client \(link.client)")
        }
        if let violation = conversation.violation { problem("client \(link.client): \(violation)") }
    }

    // MARK: A member's turn

    /// Call it before any client reads what the turn has produced.
    func noteProgress(of member: SimulatedMember) {
        guard let (applied, level) = member.running?.withReplica({ ($0.appliedIndex, $0.state.featureLevel) }) else {
            return
        }
        while api?.commitTimes.count ?? .max < invariants.committedCount { api?.commitTimes.append(now) }
        let known = api?.appliedIndexes[member.position] ?? 0
        api?.appliedIndexes[member.position] = max(known, Int(applied.rawValue))
        if level == ModelLimits.featureLevel { api?.hasAllFeatures = true }
    }

    func noteClosedLinks(of member: SimulatedMember) {
        for link in api?.links ?? []
        where link.member === member && link.process == member.process && link.channel.stage == .closed {
            link.conversation.close(at: moment(at: member), byMember: true)
            api?.links.removeAll { $0 === link }
        }
    }

    func beginShutdown(of member: SimulatedMember) {
        for link in api?.links ?? [] where link.member === member { link.conversation.isHindered = true }
        openTurn(of: member)
        member.running?.beginShutdown()
    }
}
