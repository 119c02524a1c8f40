import ConcordBytes
import ConcordEndpoints
import ConcordGateway
import ConcordReference
import ConcordScripted

// Sockets that take only a part of an answer in each turn, and connections that break off between two parts.

/// The state of a run whose answers are large compared with its sockets and with the front ends' pieces.
struct NarrowSockets {
    var random: SeededRandom
    /// More would leave too little time in which the cluster answers at all.
    var killsLeft = 3

    /// Only some runs with faults have them. Their draws are their own, so that the other runs do not depend on them.
    init?(_ plan: SimulationPlan) {
        random = SeededRandom(seed: plan.seed ^ 0x4E41_5252_4F57_0000)
        guard plan.kind.profile != .tree, !plan.classes.isEmpty, plan.world == nil,
            random.chance(percent: plan.kind == .library ? 35 : 15)
        else { return nil }
    }
}

extension ClusterSimulation {
    var endpointSettings: EndpointSettings {
        var settings = EndpointSettings.simulated
        // The reference model predicts whole lines and pages.
        guard wire.narrow != nil, api == nil else { return settings }
        settings.eventsBytesMax = 1000
        settings.pageBytesMax = 600
        return settings
    }

    /// Returns the output at which the streams of a new connection wait, or `nil` if its socket takes everything.
    func drawNarrowSocket() -> Int? {
        guard healing == nil, wire.narrow?.random.chance(percent: 60) == true else { return nil }
        return wire.narrow?.random.draw(from: [100, 1000, OverloadLimits.streamOutputBytes])
    }

    /// Takes from the channel the end of its output for which the socket has no room in this turn.
    func withholdOutput(on link: WireLink) -> [UInt8] {
        let count = link.channel.output.count
        guard link.isNarrow, healing == nil, count > 1, var random = wire.narrow?.random else { return [] }
        defer { wire.narrow?.random = random }
        guard random.chance(percent: 65) else { return [] }
        let (bytes, fitting) = (link.channel.output.take(count), 1 + Int(random.below(UInt64(count) - 1)))
        link.channel.output.append(bytes[..<fitting])
        return Array(bytes[fitting...])
    }

    /// Decides what happens after a part of an answer: the client reads on after a while, it leaves, or the member
    /// dies.
    func pauseWithinAnswer(on link: WireLink) {
        guard var narrow = wire.narrow else { return }
        defer { wire.narrow = narrow }
        if link.channel.output.count >= link.channel.streamBytes { coverage.reached(.outputBackedUp) }
        link.stalledUntil = now + 300 + narrow.random.below(narrow.random.chance(percent: 4) ? 200_000 : 3000)
        transmit(on: link, after: link.stalledUntil - now)
        if narrow.random.chance(percent: 4) {
            coverage.reached(.clientLeftWithinAnswer)
            reset(link)
        } else if !plan.classes.isDisjoint(with: [.kill, .powerCut]), narrow.killsLeft > 0,
            narrow.random.chance(percent: 2)
        {
            narrow.killsLeft -= 1
            coverage.reached(.memberDiedWithinAnswer)
            let (member, process) = (link.member, link.process)
            let kill = { [unowned self] in
                if healing == nil, member.process == process, member.isUp { crash(member, cuttingPower: false) }
            }
            events.schedule(.call(kill), at: now + 1)
        }
    }

    /// A client that keeps reading gets the whole of an answer that has begun. Only HTTP/1.1 promises that, because the
    /// other protocols end a connection with its session or its leader.
    func checkAnswerWasFinished(on link: WireLink) {
        guard link.withheldBytes > 0, link.speaksHTTP1, !link.conversation.hasEndedOutput, plan.hasTrueClocks,
            !plan.classes.contains(.pause), api?.history.mayShed != true,
            link.member.running?.shutdown.isUnderWay == false
        else { return }
        problem("\(link.member.name) drops \(link.withheldBytes) bytes of an answer that \(link.seat.name) is reading")
    }
}
