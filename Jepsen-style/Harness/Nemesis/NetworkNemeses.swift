import Foundation

/// The links that a partition cuts.
package enum PartitionShape: String, CaseIterable, Sendable {
    case leaderAlone = "leader alone"
    /// Two groups of about the same size.
    case halves
    /// Two groups, and one member that can reach both.
    case bridge
    /// One member loses either all outgoing or all incoming traffic.
    case oneWay = "one-way"
    /// Each member reaches only enough neighbours for a majority. Three members can each send only to the next.
    case ring

    /// - Parameter members: the first one is isolated, or serves as the bridge.
    package func cuts(among members: [Int], _ random: inout RunRandom) -> [LinkProxy.Route] {
        let count = members.count
        let rest = members.dropFirst()
        switch self {
        case .leaderAlone: return routes(between: members.prefix(1), rest)
        case .halves: return routes(between: members.prefix(count / 2), members.dropFirst(count / 2))
        case .bridge: return routes(between: rest.prefix(rest.count / 2), rest.dropFirst(rest.count / 2))
        case .oneWay:
            let isMute = random.oneIn(2)
            return rest.map { .init(from: isMute ? members[0] : $0, to: isMute ? $0 : members[0]) }
        case .ring:
            let reach = (count / 2 + 1) / 2
            let distances = count == 3 ? [2] : (0..<count).filter { min($0, count - $0) > reach }
            return members.indices.flatMap { position in
                distances.map { LinkProxy.Route(from: members[position], to: members[(position + $0) % count]) }
            }
        }
    }
}

private func routes(between one: ArraySlice<Int>, _ other: ArraySlice<Int>) -> [LinkProxy.Route] {
    one.flatMap { a in other.flatMap { b in [LinkProxy.Route(from: a, to: b), LinkProxy.Route(from: b, to: a)] } }
}

/// Cuts links between members.
struct PartitionNemesis: Nemesis {
    /// `nil` picks a shape for each strike.
    let shape: PartitionShape?

    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        let cluster = context.cluster
        let shape = shape ?? PartitionShape.allCases[random.below(PartitionShape.allCases.count)]
        var members = cluster.addresses.indices.shuffled(using: &random)
        if shape == .leaderAlone || random.oneIn(2), let leader = cluster.leader() {
            members = [leader] + members.filter { $0 != leader }
        }
        let cuts = shape.cuts(among: members, &random)
        guard !cuts.isEmpty else { return nil }
        // Closing a connection affects both of its directions.
        let isSymmetric = cuts.allSatisfy { cuts.contains(.init(from: $0.receiver, to: $0.sender)) }
        let link = isSymmetric && random.oneIn(4) ? LinkProxy.Link.closed : .cut
        let fault = cluster.proxy.inject(link, on: cuts)
        let closingHeld = random.oneIn(2)
        let names = cuts.map { "\(cluster.names([$0.sender]))>\(cluster.names([$0.receiver]))" }.sorted()
        return InjectedFault(
            members: members, description: "\(shape.rawValue): \(link) \(names.joined(separator: " "))",
            duration: random.duration(1...6), conditions: FaultConditions(cuts: cuts),
            heal: { evidence("connections \(link)", cluster.proxy.heal(fault, closingHeld: closingHeld)) })
    }
}

/// Pauses the leader until it is replaced, and keeps the news from it when it resumes. A leader that is only cut off
/// steps down before it has a successor, and one that is only paused hears of its successor at once.
struct DeposingNemesis: Nemesis {
    /// Twice the election timeout, within which the leader steps down by itself.
    private static let ignoranceSeconds = 0.5

    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        let cluster = context.cluster
        guard let leader = cluster.leader() else { return nil }
        let others = cluster.addresses.indices.filter { $0 != leader }
        cluster.pause(leader)
        let fault = cluster.proxy.inject(.cut, on: routes(between: [leader], others[...]))
        return InjectedFault(
            members: [leader], description: "paused and cut off \(cluster.names([leader]))",
            duration: random.duration(1...2), conditions: FaultConditions(down: [leader]),
            heal: {
                cluster.resume(leader)
                Thread.sleep(forTimeInterval: Self.ignoranceSeconds)
                return evidence("connections cut", cluster.proxy.heal(fault))
            })
    }
}

/// Makes all links narrow, or long and lossy, and writes large values. The leader must stay, and the values must commit.
enum PoorLinkNemesis: Nemesis {
    case narrow, distant

    /// A sudden delay looks like a frozen leader, so the members get this long to measure their links.
    private static let settlingSeconds = 3.0
    private static let largeWriteTime = Duration.seconds(30)

    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        let cluster = context.cluster
        let members = Array(cluster.addresses.indices)
        guard members.count > 1 else { return nil }
        let megabits = [3, 10, 20][random.below(3)]
        let milliseconds = [30, 70, 150][random.below(3)]
        let link: LinkProxy.Link =
            self == .narrow ? .narrow(bitsPerSecond: megabits * 1_000_000) : .distant(.milliseconds(milliseconds))
        let description =
            self == .narrow
            ? "links of \(megabits) Mbit/s, and values of 1 MB"
            : "links with \(milliseconds) ms and 1 % loss, and values of 100 kB"
        eventually(within: .seconds(5)) { members.allSatisfy(context.judge.isServing) }
        let fault = cluster.proxy.inject(link, on: cluster.routes)
        if self == .distant { Thread.sleep(forTimeInterval: Self.settlingSeconds) }
        var conditions = FaultConditions()
        conditions.writeTime = .seconds(5)
        conditions.keepsLeader = true
        var writer = random.below(members.count)
        return InjectedFault(
            members: members, description: description, duration: random.duration(6...10), conditions: conditions,
            sustain: {
                writer = (writer + 1) % members.count
                writeLargeValue(through: writer, during: description, context)
                Thread.sleep(forTimeInterval: 2)
            }, heal: { evidence("packets held back", cluster.proxy.heal(fault)) })
    }

    private func writeLargeValue(through member: Int, during description: String, _ context: FaultContext) {
        let cluster = context.cluster
        guard cluster.target is ConcordTarget else { return }
        let period = context.judge.solitude
        let isCommitted = ConcordTarget.probe(
            port: cluster.addresses[member].clientPort, bytes: self == .narrow ? 1_000_000 : 100_000,
            within: Self.largeWriteTime)
        guard period != nil, context.judge.solitude == period else { return }
        let problem = "a large value did not commit through \(cluster.names([member])) during: \(description)"
        context.judge.note(.progress, problem: isCommitted ? nil : problem)
    }
}

extension LocalCluster {
    /// Both directions of every link.
    var routes: [LinkProxy.Route] {
        addresses.indices.flatMap { sender in addresses.indices.map { LinkProxy.Route(from: sender, to: $0) } }
    }
}

/// Degrades all links of some members.
enum LinkNemesis: Nemesis {
    case loss, delay, slow, reset

    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        let cluster = context.cluster
        guard cluster.addresses.count > 1 else { return nil }
        let targets = cluster.targets(.any, &random)
        let (link, description, effect) = draw(&random)
        let fault = cluster.proxy.inject(link, on: routes(between: targets[...], ArraySlice(cluster.addresses.indices)))
        return InjectedFault(
            members: targets, description: "\(description) on the links of \(cluster.names(targets))",
            duration: random.duration(2...6), heal: { evidence(effect, cluster.proxy.heal(fault)) })
    }

    private func draw(_ random: inout RunRandom) -> (LinkProxy.Link, description: String, effect: String) {
        switch self {
        case .loss:
            let percent = 5 + random.below(36)
            return (.lossy(percent: percent), "\(percent) % loss", "packets retransmitted")
        case .delay:
            let milliseconds = 25 << random.below(5)
            return (.delayed(.milliseconds(milliseconds)), "up to \(milliseconds) ms of delay", "packets delayed")
        case .slow:
            let rate = 1 << random.below(5)
            return (.slow(bytesPerSecond: rate << 10), "\(rate) KiB/s", "packets throttled")
        case .reset:
            let percent = 2 + random.below(9)
            return (.resetting(percent: percent), "a reset in \(percent) % of the packets", "connections reset")
        }
    }
}
