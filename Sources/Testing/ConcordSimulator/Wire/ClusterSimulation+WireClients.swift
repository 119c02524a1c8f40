import ConcordBytes
import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReference
import ConcordReplica
import ConcordScripted
import ConcordState

// Connects, stalls and disconnects the clients of every protocol.

struct WireWorkload {
    enum Event {
        case beat(WireSeat)
        /// The client's next bytes reach the member.
        case arrival(WireLink)
        case job(SimulatedMember, process: UInt64)
        case holdBack
    }

    var random: SeededRandom
    /// For the front ends' clocks, secrets and jobs.
    var environment: SeededRandom
    /// The share of looks at the clock after which a step's time is used up.
    var hurryPercent: UInt64 = 0
    var clients: [WireSeat] = []
    /// The connections that neither side has closed.
    var links: [WireLink] = []
    var connectionsCount = 0
    /// Whether the clients may begin. Those of the tree do so at once, and the others when the cluster has served.
    var hasFeatures = false
    /// A follower that hears everything late, and gets half of all new connections, so that reads overlap there.
    var laggard: SimulatedMember?
    /// A short history, which is still to be set.
    var historyRevisions: UInt64?
    var narrow: NarrowSockets?

    init(seed: UInt64) {
        random = SeededRandom(seed: seed ^ 0x4150_4920_434C)
        environment = SeededRandom(seed: seed ^ 0x4554_4344)
    }
}

extension ClusterSimulation {
    func chance(_ percent: UInt64) -> Bool { wire.random.chance(percent: percent) }

    func startWireClients() {
        wire.narrow = NarrowSockets(plan)
        if let profile = plan.kind.profile {
            startAPIClients(profile)
        } else if let neighbours = plan.neighbours {
            neighbourhood = Neighbourhood(neighbours, self)
        } else {
            wire.hurryPercent = wire.random.draw(from: [0, 0, 0, 30, 80])
            if chance(30) { wire.historyRevisions = wire.random.draw(from: [0, 3, 20]) }
        }
        if [.etcd, .mixed].contains(plan.kind) { startEtcdClients() }
        if [.consul, .mixed].contains(plan.kind) { startConsulClients() }
        if plan.kind == .library { startLibrary() }
        if !plan.classes.isEmpty, plan.seed % 11 == 5 {
            events.schedule(.wire(.holdBack), at: SimulationPlan.wireStartMicroseconds + 300_000)
        }
    }

    func checkWireClients() {
        checkClientsAreForgotten()
        checkAPIClients()
        if etcd.budgets != nil { checkEtcdClients() }
        if consul.settings != nil { checkConsulClients() }
    }

    @discardableResult
    func start(_ client: any WireClient, at time: UInt64 = SimulationPlan.wireStartMicroseconds) -> WireSeat {
        let seat = WireSeat(client, name: "client \(wire.clients.count)")
        wire.clients.append(seat)
        wake(seat, at: time)
        return seat
    }

    func run(_ event: WireWorkload.Event) {
        switch event {
        case .holdBack: if healing == nil { holdBackFollower() }
        case .beat(let seat): if seat.wakeAt == now, !seat.isDone { run(seat) }
        case .arrival(let link): if runnableMember(link.member, link.process, .wire(event)) != nil { deliver(on: link) }
        case .job(let member, let process):
            if runnableMember(member, process, .wire(event)) != nil { runJob(of: member) }
        }
    }

    /// The delay is too short to cause an election.
    private func holdBackFollower() {
        guard let laggard = members.first(where: { $0.isUp && !$0.isLeader }) else { return }
        traceEvent("\(laggard.name) is held back")
        for other in members where other !== laggard {
            network.slow(from: other.position, to: laggard.position, byMicroseconds: 170_000)
        }
        wire.laggard = laggard
    }

    // MARK: A client

    func wake(_ seat: WireSeat, at time: UInt64) {
        seat.wakeAt = time
        events.schedule(.wire(.beat(seat)), at: time)
    }

    private func run(_ seat: WireSeat) {
        if let link = seat.link { supervise(link) }
        if seat.hasLeft || seat.client.hasFinished {
            for link in wire.links where link.seat === seat { reset(link) }
            seat.client.leave()
            // The members get some time to come to rest. A write that cannot be served outlasts its client.
            let timeout = wire.hasFeatures && strandedMembers.isEmpty ? 0 : OverloadLimits.callMilliseconds * 1000
            seat.isDone = seat.hasLeft
            seat.hasLeft = true
            return wake(seat, at: now + timeout + 160_000)
        }
        // The clients share their beats, so that their requests meet.
        let beat = mustServeSince != nil ? 60_000 : healing != nil ? 500_000 : max(plan.faultyMicroseconds / 50, 20_000)
        wake(seat, at: (now / beat + 1) * beat + wire.random.below(2000))
        guard seat.client.isReady, !isQuiet || library != nil else { return }
        if seat.link == nil { connect(seat) }
        guard let link = seat.link else { return }
        seat.client.act(on: link)
        if !link.conversation.output.isEmpty { transmit(on: link) }
        if let revisions = wire.historyRevisions, chance(10) { shortenHistory(to: revisions, at: link.member) }
    }

    private func connect(_ seat: WireSeat) {
        var random = SeededRandom(seed: wire.random.below(.max))
        let laggard = wire.laggard != nil && healing == nil && chance(50) ? wire.laggard : nil
        if let member = laggard ?? drawMember(&random) { connect(seat, to: member) }
    }

    /// Leaves the seat without a link if the member accepts none.
    func connect(_ seat: WireSeat, to member: SimulatedMember) {
        guard !member.isPaused, member.running?.shutdown.isUnderWay == false, let ingress = member.ingress else {
            return
        }
        openTurn(of: member)
        wire.connectionsCount += 1
        let address = "10.0.\(wire.connectionsCount / 256).\(wire.connectionsCount % 256)"
        let gateway = ingress.port.gateway
        let streamBytes = drawNarrowSocket()
        if wire.narrow != nil { gateway.limits.streamBytes = streamBytes ?? OverloadLimits.streamOutputBytes }
        let (conversation, channel) = seat.client.connect(to: member, ingress, from: address)
        conversation.address = address
        if trace != nil {
            conversation.trace = { [unowned self, name = seat.name] in traceEvent("\(name) at \(member.name) \($0)") }
        }
        let link = WireLink(seat, conversation, channel, to: member)
        link.isNarrow = streamBytes != nil
        if link.isNarrow { conversation.isHindered = true }
        wire.links.append(link)
        seat.link = link
    }

    /// Lets the client give up, stall or move.
    private func supervise(_ link: WireLink) {
        let (member, conversation) = (link.member, link.conversation)
        let impatience = link.seat.client.impatience(on: link)
        if member.process != link.process || !usableMembers.contains(where: { $0 === member }) || impatience == 100 {
            reset(link)
        } else if let impatience, chance(impatience) {
            if chance(70) { reset(link) } else { endInput(of: link) }
        } else if impatience != nil, chance(2) {
            conversation.isHindered = true
            link.owedRequest = nil
            link.stalledUntil = now + wire.random.below(600_000)
            transmit(on: link, after: link.stalledUntil - now)
        }
        guard conversation.closed != nil || conversation.hasEndedOutput else { return }
        link.seat.client.leave()
        link.seat.link = nil
    }

    private func shortenHistory(to revisions: UInt64, at member: SimulatedMember) {
        guard !member.isPaused, healing == nil else { return }
        wire.historyRevisions = nil
        let change = Operation.changeSettings([SettingValue(.historyRevisionsMax, revisions)])
        ask(member, .write(change, .none), timeout: 500)
    }

    // MARK: A connection

    func moment(at member: SimulatedMember) -> Moment {
        let clocks = members.compactMap { $0.running?.withReplica { $0.accessGate.clock } }
        return Moment(
            time: now, index: invariants.committedCount, localIndex: member.highestAppliedIndex,
            clock: clocks.max() ?? 0)
    }

    func transmit(on link: WireLink, after delay: UInt64 = 100) {
        events.schedule(.wire(.arrival(link)), at: now + delay)
    }

    private func deliver(on link: WireLink) {
        guard let port = link.member.ingress?.port, link.channel.stage != .closed else { return }
        openTurn(of: link.member)
        let (conversation, waiting) = (link.conversation, link.conversation.output.count)
        if conversation.closed != nil {
            port.gateway.close(link.channel)
        } else if link.channel.wantsInput, link.channel.stage == .open {
            let bytes = conversation.output.prefix(chance(15) ? Int(wire.random.below(UInt64(waiting) + 1)) : waiting)
            conversation.output.removeFirst(bytes.count)
            link.channel.hasInputEnded = conversation.hasEndedOutput && conversation.output.isEmpty
            port.receive(Array(bytes), on: link.channel)
        }
        if !link.channel.output.isEmpty || link.channel.stage != .open { port.gateway.markDirty(link.channel) }
        if !conversation.output.isEmpty { transmit(on: link, after: link.channel.wantsInput ? 200 : 2000) }
    }

    /// The client goes away at once.
    func reset(_ link: WireLink) {
        link.conversation.close(at: moment(at: link.member), byMember: false)
        wire.links.removeAll { $0 === link }
        transmit(on: link)
    }

    /// The client shuts its side down, and still reads.
    private func endInput(of link: WireLink) {
        link.conversation.isHindered = true
        link.conversation.hasEndedOutput = true
        link.owedRequest = nil
        transmit(on: link)
    }

    func readOutput(of channel: Channel) {
        if let client = neighbourhood?.clients[ObjectIdentifier(channel)] { return client.read() }
        guard let link = wire.links.first(where: { $0.channel === channel }), now >= link.stalledUntil else { return }
        let wasSilent = link.conversation.output.isEmpty
        let withheld = withholdOutput(on: link)
        link.withheldBytes = withheld.count
        if !channel.output.isEmpty {
            channel.lastSent = link.member.clock.milliseconds(now)
            mixIntoEventHash(UInt64(channel.output.count))
        }
        if link.seat.client.read(on: link), healing == nil, chance(40) {
            wake(link.seat, at: now + 1 + wire.random.below(300))
        }
        channel.output.consume(channel.output.count)
        if wasSilent, !link.conversation.output.isEmpty { transmit(on: link) }
        guard !withheld.isEmpty else { return }
        channel.output.append(withheld)
        link.speaksHTTP1 = channel.frontEnd is HTTPFrontEnd
        pauseWithinAnswer(on: link)
    }

    // MARK: A member's turn

    /// Call it before any client reads what the turn has produced.
    func noteProgress(of member: SimulatedMember) {
        guard let (applied, level) = member.running?.withReplica({ ($0.appliedIndex, $0.state.featureLevel) }) else {
            return
        }
        member.highestAppliedIndex = max(member.highestAppliedIndex, Int(applied.rawValue))
        if plan.kind.profile == .tree || level >= ModelLimits.featureLevelFloor { wire.hasFeatures = true }
    }

    func noteClosedLinks(of member: SimulatedMember) {
        for link in wire.links
        where link.member === member && link.process == member.process && link.channel.stage == .closed {
            checkOwesNothing(link)
            checkAnswerWasFinished(on: link)
            link.conversation.close(at: moment(at: member), byMember: true)
            wire.links.removeAll { $0 === link }
        }
    }

    /// A member that stops as planned answers what it has received, if only with an error.
    func checkOwesNothing(_ link: WireLink) {
        guard plan.hasTrueClocks, let owed = link.owedRequest, owed == link.seat.client.awaitedRequest(on: link) else {
            return
        }
        problem("\(link.member.name) stops without answering what \(link.seat.name) has asked at \(owed) µs")
    }

    func beginShutdown(of member: SimulatedMember) {
        for link in wire.links where link.member === member {
            let hasArrived = link.process == member.process && link.conversation.output.isEmpty
            if hasArrived, !link.conversation.isHindered {
                link.owedRequest = link.seat.client.awaitedRequest(on: link)
            }
            link.conversation.isHindered = true
        }
        openTurn(of: member)
        member.running?.beginShutdown()
    }
}
