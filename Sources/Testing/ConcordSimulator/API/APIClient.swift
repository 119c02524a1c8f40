import ConcordBytes
import ConcordEndpoints
import ConcordFrontEnds
import ConcordGateway
import ConcordModel
import ConcordReference
import ConcordReplica
import ConcordScripted
import ConcordZooKeeper

struct APIWorkload {
    let generator: RequestGenerator
    var history = APIHistory()
    var labels = CallLabels()
    var isAuditing = false
    var limits = OverloadLimits()
    var zooKeeper = ZooKeeperSettings()
}

extension ClusterSimulation {
    func startAPIClients(_ profile: RequestGenerator.Profile) {
        var conditions = RequestGenerator.Conditions()
        conditions.changesMembers = plan.classes.contains(.membership)
        conditions.hasBadMemory = plan.classes.contains(.badMemory)
        conditions.hasRegistrants = plan.hasHealthChecks
        conditions.isLong = plan.isLong
        let generator = RequestGenerator(seed: plan.seed, profile, conditions)
        var api = APIWorkload(generator: generator)
        if chance(30) { wire.hurryPercent = wire.random.draw(from: [10, 50]) }
        if profile == .wholeAPI, chance(10) {
            api.limits.admittedRequestsMax = wire.random.draw(from: [1, 2])
            api.limits.requestBytesMax = wire.random.draw(from: [3000, 128 << 20])
            api.limits.responseBytesMax = wire.random.draw(from: [3000, 256 << 20])
            api.history.mayShed = true
        }
        api.history.containerDelayMilliseconds = wire.random.draw(from: [0, 200])
        api.zooKeeper.containerDelayMilliseconds = UInt64(api.history.containerDelayMilliseconds)
        let timeouts = APIHistory.sessionMilliseconds
        api.zooKeeper.sessionMilliseconds = UInt64(timeouts.lowerBound)...UInt64(timeouts.upperBound)
        let httpCount = plan.clients + (profile == .wholeAPI ? 2 : 1)
        let sessionsCount =
            profile == .wholeAPI ? wire.random.draw(from: [0, 1, 2, 3]) : profile == .besideGuests ? 1 : 0
        let clients = (0..<httpCount + sessionsCount).map {
            APIClient(self, generator, number: $0, speaksZooKeeper: $0 >= httpCount)
        }
        clients[httpCount - 1].isSlow = chance(20) && profile == .wholeAPI
        api.isAuditing = chance(50)
        self.api = api
        let meetsFormation = profile == .tree && !plan.classes.isEmpty
        for client in clients { start(client, at: meetsFormation ? 100_000 : SimulationPlan.wireStartMicroseconds) }
    }

    func scheduleErrands() {
        guard let generator = api?.generator else { return }
        for errand in generator.takeErrands() where healing == nil {
            let client = APIClient(self, generator, number: 1, speaksZooKeeper: false, errand: errand.request)
            start(client, at: max(now + 1, UInt64(errand.time)))
        }
    }

    /// The headers with which the clients of etcd and Consul show their token; `nil` until it has been created.
    var guestHeaders: [(String, String)]? {
        api == nil ? [] : api?.generator.guestToken.map { [("authorization", "Bearer " + $0)] }
    }

    /// Whether the clients of the whole API have had their time in the healed cluster.
    var isFinaleOver: Bool {
        mustServeSince.map { now > $0 + (plan.kind.profile == .tree ? 400_000 : 1_200_000) } ?? false
    }
}

/// A client of the HTTP API or of ZooKeeper's protocol, which asks what `RequestGenerator` draws.
final class APIClient: WireClient {
    private unowned let simulation: ClusterSimulation
    private let generator: RequestGenerator
    /// Client 0 uses the admin socket, and client 2 has a certificate.
    private let number: Int
    private let speaksZooKeeper: Bool
    /// The only request that the client sends, if any.
    private let errand: APIRequest?
    private var requestsLeft = 60
    private var lastCall: APICall?
    /// Whether it begins a request and never finishes it.
    var isSlow = false
    /// The last connection that had a session.
    private var session: ZooKeeperConversation?
    private var silentUntil: UInt64 = 0
    private var hasLeft = false

    init(
        _ simulation: ClusterSimulation, _ generator: RequestGenerator, number: Int, speaksZooKeeper: Bool,
        errand: APIRequest? = nil
    ) {
        self.simulation = simulation
        self.generator = generator
        self.number = number
        self.speaksZooKeeper = speaksZooKeeper
        self.errand = errand
    }

    private var certificate: String? { number == 2 ? "client" : nil }

    /// Until the first client has lowered the shortest TTL, few leases could be granted.
    var isReady: Bool {
        simulation.wire.hasFeatures && (requestsLeft > 0 || simulation.mustServeSince != nil)
            && simulation.now >= silentUntil && (number == 0 || simulation.api?.history.calls.isEmpty == false)
    }

    var hasFinished: Bool { simulation.isFinaleOver || errand != nil && (hasLeft || lastCall?.response != nil) }

    func leave() { hasLeft = true }

    func connect(to member: SimulatedMember, _ ingress: MemberIngress, from address: String) -> (Conversation, Channel)
    {
        let conversation: Conversation =
            !speaksZooKeeper
            ? HTTPConversation(generator)
            : simulation.chance(12) && generator.profile == .wholeAPI
                ? generator.command(at: simulation.moment(at: member))
                : generator.connect(after: session, at: simulation.moment(at: member))
        if number > 0, generator.profile == .wholeAPI, simulation.chance(4) {
            conversation.flaw = simulation.wire.connectionsCount.isMultiple(of: 2) ? .lacksTLS : .isOneTooMany
        }
        let origin = Channel.Origin(
            address: address, isAdmin: number == 0, excess: conversation.flaw == .isOneTooMany ? .connections : nil)
        let channel = ingress.port.connect(to: speaksZooKeeper ? ingress.frontEnds.zooKeeper : nil, from: origin)
        channel.lacksTLS = conversation.flaw == .lacksTLS
        if let certificate { channel.certificate = Principal(certificate: Array(certificate.utf8)) }
        if let session = conversation as? ZooKeeperConversation { simulation.api?.history.zooKeeper.append(session) }
        if let command = conversation as? CommandConversation { simulation.api?.history.commands.append(command) }
        ingress.record?.conversations.append(conversation)
        return (conversation, channel)
    }

    func act(on link: WireLink) {
        switch link.conversation {
        case let conversation as HTTPConversation where errand != nil:
            if lastCall == nil { send(on: conversation, to: link.member) }
        case let conversation as HTTPConversation where !conversation.isWaiting || simulation.chance(3):
            for _ in 0..<(simulation.chance(10) ? 3 : 1) where conversation.takesRequests {
                send(on: conversation, to: link.member)
            }
        case let conversation as ZooKeeperConversation where conversation.takesRequests:
            let moment = simulation.moment(at: link.member)
            for _ in 0..<(simulation.chance(30) ? 4 : 1) where conversation.takesRequests {
                generator.sendRequest(on: conversation, restoresOneWatch: simulation.wire.hurryPercent > 0, at: moment)
                requestsLeft -= 1
            }
            if simulation.chance(3) { silentUntil = simulation.now + simulation.wire.random.below(2_000_000) }
        default: break
        }
    }

    private func send(on conversation: HTTPConversation, to member: SimulatedMember) {
        let isUnfinished = isSlow && conversation.flaw == nil && !conversation.isWaiting
        let monitors = conversation.flaw == .isOneTooMany && simulation.chance(20)
        let request =
            errand ?? (monitors ? generator.monitoringRequest(certificate: certificate) : nil)
            ?? (isUnfinished ? generator.unfinishedRequest() : generator.next(for: number, certificate: certificate))
        isSlow = false
        guard conversation.flaw != .lacksTLS || !request.isHead else { return }
        // The last phases have transfers of their own, whose outcome they prescribe.
        guard !request.movesLeader || simulation.now + 500_000 < simulation.plan.faultyMicroseconds else { return }
        let call = conversation.send(request, at: simulation.moment(at: member))
        requestsLeft -= 1
        lastCall = call
        simulation.api?.history.calls.append(call)
        if let status = member.ingress?.port.gateway.member.status { simulation.api?.labels.add(call, sentTo: status) }
        simulation.scheduleErrands()
    }

    func read(on link: WireLink) -> Bool {
        let (conversation, channel, moment) = (link.conversation, link.channel, simulation.moment(at: link.member))
        let wasWaiting = conversation.isWaiting
        if !channel.output.isEmpty { conversation.receive(channel.output.take(channel.output.count), at: moment) }
        let isAnswered = wasWaiting && !conversation.isWaiting
        if channel.stage == .closing, channel.unsentBytes + link.withheldBytes == 0 {
            (conversation as? HTTPConversation)?.endInput(at: moment)
        }
        if conversation is HTTPConversation, !conversation.isWaiting, channel.stage == .open,
            channel.held.requests + channel.held.responses != 0
        {
            simulation.problem("\(link.member.name) holds memory for the idle \(link.seat.name)")
        }
        if let violation = conversation.violation { simulation.problem("\(link.seat.name): \(violation)") }
        simulation.scheduleErrands()
        return isAnswered
    }

    func awaitedRequest(on link: WireLink) -> UInt64? {
        guard let conversation = link.conversation as? HTTPConversation, let call = conversation.current,
            call === conversation.calls.last, call.request.isValid, simulation.api?.history.mayShed == false
        else { return nil }
        return UInt64(call.sent.time)
    }

    func impatience(on link: WireLink) -> UInt64? {
        if let current = link.conversation as? ZooKeeperConversation, current.takesRequests { session = current }
        guard let call = (link.conversation as? HTTPConversation)?.current else {
            return link.conversation.isWaiting ? 4 : 7
        }
        if call.response == nil { checkDeadline(of: call, on: link) }
        if call.request.movesLeader, simulation.healing != nil { return 100 }
        let isTired = Int(simulation.now) > call.sent.time + (call.request.isStream ? 600_000 : 1_500_000)
        // With an unfinished request, it waits until the member gives up.
        return call.request.isCutShort ? nil : isTired ? 40 : 4
    }

    private func checkDeadline(of call: APICall, on link: WireLink) {
        let (member, plan) = (link.member, simulation.plan)
        guard member.process == link.process, member.isUp, !member.isPaused, !link.conversation.isHindered,
            link.conversation.closed == nil, Int(member.disturbedAt) < call.sent.time,
            plan.slowJobsPercent == 0 || plan.jobThreshold == nil, !plan.classes.contains(.wildDrift),
            Int(simulation.now) > call.startedAt + (call.request.deadlineMilliseconds + 150) * 1020
        else { return }
        simulation.problem("\(member.name) has missed the timeout of \(call)")
    }
}
