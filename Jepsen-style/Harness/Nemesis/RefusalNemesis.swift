import ConcordChecker
import Foundation

/// Turns a library's programs away for a while. It spares those that have not worked yet, because a library takes a
/// refusal of its first call for a mistake.
enum RefusalNemesis: String, Nemesis {
    case token = "late-token"
    case pages = "error-pages"

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        if let site = context.jobs { return try refuseHolder(of: site, context, &random) }
        guard let site = context.library else { return nil }
        // The first strike is the hardest, so that even a short run has it. Seat 0 of a service keeps its instance.
        let isFirst = context.recorder.counts.faults[rawValue] == nil
        if isFirst { eventually(within: .seconds(5)) { site.hasWorked(0) } }
        let all = site.seats.shuffled(using: &random)
        let wanted = isFirst && context.options.nemeses.count == 1 ? all : Array(all.prefix((all.count + 1) / 2))
        let seats = site.beginRefusal(of: Set(wanted + (isFirst ? [0] : [])).sorted())
        guard !seats.isEmpty else { return nil }
        let proxies = seats.compactMap(site.proxy)
        let before = proxies.map(refusalsCount)
        let admit = try refuse(seats, behind: proxies, site.access, context, &random)
        return InjectedFault(
            members: [], description: "\(rawValue): seats \(seats.map { "\($0)" }.joined(separator: ", "))",
            duration: random.duration(isFirst || random.oneIn(2) ? 3.5...4.5 : 0.2...2), conditions: FaultConditions(),
            heal: {
                if isFirst, seats.contains(0), !site.isBroken { site.lapse?.wait(for: .seconds(20)) }
                let served = proxies.map(\.counts.successes)
                try admit()
                site.endRefusal(of: seats)
                let refused = seats.indices.filter { refusalsCount(proxies[$0]) > before[$0] }
                for index in refused {
                    let isBack = context.waitInCalm(seats: [seats[index]]) {
                        site.isBroken || proxies[index].counts.successes > served[index]
                    }
                    let problem = "the program in seat \(seats[index]) did not work again after \(rawValue)"
                    context.judge.note(.comeback, problem: isBack ? nil : problem)
                    if !isBack { break }
                }
                return evidence("programs refused", refused.count)
            })
    }

    /// Refuses a holder for longer than its TTL. A leader must then win again, so its rivals are kept away.
    private func refuseHolder(of site: JobSite, _ context: FaultContext, _ random: inout RunRandom) throws
        -> InjectedFault?
    {
        let victims = Victims(among: site.locks.filter(\.isLong), countMax: 1, spareSeconds: 2, context, site, &random)
        guard let job = victims.byLock.first?.jobs.first else { return nil }
        let holder = job.holder
        let proxy = site.proxies[holder.route]
        let closed = holder.lock.kind == .elect ? site.clients(of: holder.lock) : [holder.client]
        site.close(closed, sparing: holder)
        let before = refusalsCount(proxy)
        let asked = context.recorder.time
        let admit = try refuse([holder.route], behind: [proxy], site.access, context, &random)
        let start = context.recorder.time
        let ttl = Duration.seconds(holder.lock.ttlSeconds)
        let end = ContinuousClock.now + ttl * 1.4
        return InjectedFault(
            members: [], description: "\(rawValue): \(Victims.describe([job]))", duration: end - .now,
            heal: {
                defer {
                    site.reopen(closed)
                    victims.unclaim()
                }
                Thread.sleep(forTimeInterval: max(0, (end - .now) / .seconds(1)))
                site.note("cut", ["route": .int(Int64(holder.route))], from: start)
                try admit()
                site.note("outage", ["route": .int(Int64(holder.route))], from: asked)
                guard job.plannedEnd > start + Int64(ttl * 1.1 / .nanoseconds(1)) else { return nil }
                if holder.lock.kind == .elect { judgeCampaign(of: holder, site, context) }
                return evidence("requests of a holder refused", refusalsCount(proxy) - before)
            })
    }

    private func judgeCampaign(of leader: JobHolder, _ site: JobSite, _ context: FaultContext) {
        let admitted = context.recorder.time
        var leads: Bool { site.working(on: leader.lock).contains { $0.holder === leader && $0.last > admitted } }
        let hasEnded = context.waitInCalm { !leader.isRunning || leads }
        let deed = hasEnded ? "gave up its campaign" : "did not lead again"
        let problem = "the leader of \(leader.lock.path) \(deed) after \(rawValue); see holders.log"
        context.judge.note(.comeback, problem: hasEnded && leader.isRunning ? nil : problem)
    }

    /// - Returns: a function that ends the refusal.
    private func refuse(
        _ seats: [Int], behind proxies: [ClientProxy], _ access: LibraryAccess?, _ context: FaultContext,
        _ random: inout RunRandom
    ) throws -> () throws -> Void {
        switch self {
        case .pages:
            for proxy in proxies { proxy.setErrorPages(true) }
            return { for proxy in proxies { proxy.setErrorPages(false) } }
        case .token:
            guard let access else { preconditionFailure("the fault is skipped for a program without tokens") }
            let answers = try seats.map { try access.rotate($0, context, &random) }
            return { for (seat, answer) in zip(seats, answers) { try access.deliver(answer, to: seat) } }
        }
    }

    private func refusalsCount(_ proxy: ClientProxy) -> Int {
        self == .token ? proxy.counts.refusedTokens : proxy.counts.errorPages
    }
}
