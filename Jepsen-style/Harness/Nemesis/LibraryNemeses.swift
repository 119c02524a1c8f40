import ConcordChecker
import Foundation
import Glibc

/// Kills, pauses or cuts off the programs of a library.
enum LibraryNemesis: String, Nemesis {
    case kill = "library-kill"
    case pause = "library-pause"
    case cut = "library-cut"

    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        if let site = context.jobs {
            switch self {
            case .kill: return HolderNemesis.kill.strike(context, &random)
            case .pause: return HolderNemesis.freeze.strike(context, &random)
            case .cut: return cutHolders(of: site, context, &random)
            }
        }
        guard let site = context.library else { return nil }
        // The first strike is the hardest, so that even a short run has it.
        let isFirst = context.recorder.counts.faults[rawValue] == nil && self != .kill
        let all = site.seats.shuffled(using: &random)
        let seats = (isFirst ? all : Array(all.prefix((all.count + 1) / 2))).sorted()
        site.noteStrike(on: seats, hasEnded: false)
        let heal = inject(into: seats, of: site, closesHeld: isFirst || random.oneIn(2))
        let duration = self == .kill ? .zero : random.duration(isFirst || random.oneIn(2) ? 3.5...6 : 0.2...2)
        return InjectedFault(
            members: [], description: "\(rawValue): seats \(seats.map { "\($0)" }.joined(separator: ", "))",
            duration: duration, conditions: FaultConditions(),
            heal: {
                // A lease lasts longer while the cluster has no leader.
                if isFirst { site.lapse?.wait(for: .seconds(20)) }
                defer { site.noteStrike(on: seats, hasEnded: true) }
                return heal()
            })
    }

    /// - Returns: a function that ends the fault, and returns its evidence.
    private func inject(into seats: [Int], of site: LibrarySite, closesHeld: Bool) -> () -> String? {
        let programs = seats.compactMap(site.program)
        switch self {
        case .kill:
            let killed = programs.count { $0.kill() }
            return { evidence("processes ended", killed) }
        case .pause:
            for program in programs { program.process.signal(SIGSTOP) }
            return {
                let stopped = programs.count(where: \.process.isStopped)
                for program in programs { program.process.signal(SIGCONT) }
                return evidence("processes seen stopped", stopped)
            }
        case .cut:
            let proxies = seats.compactMap(site.proxy)
            let before = proxies.sum(\.held)
            for proxy in proxies { proxy.cut() }
            return {
                for proxy in proxies { proxy.mend(closingHeld: closesHeld) }
                return evidence("connections cut off", proxies.sum(\.held) - before)
            }
        }
    }

    /// Cuts a holder off just after a renewal whose answer comes late. A library that counts from that answer works on
    /// for more than a TTL.
    private func cutHolders(of site: JobSite, _ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        let victims = Victims(among: site.locks.filter(\.isLong), countMax: 1, spareSeconds: 2, context, site, &random)
        guard let job = victims.byLock.first?.jobs.first else { return nil }
        let route = site.route(of: job.holder.client)
        let proxy = site.proxies[route]
        let ttl = Duration.seconds(job.holder.lock.ttlSeconds)
        let lateBefore = proxy.counts.lateRenewals
        let asked = context.recorder.time
        proxy.cutAfterRenewal(answeredAfter: ttl * 0.35, patience: ttl / 2)
        let start = context.recorder.time
        let end = ContinuousClock.now + ttl * 1.4
        let closesHeld = random.oneIn(2)
        return InjectedFault(
            members: [], description: "\(rawValue): \(Victims.describe([job]))", duration: end - .now,
            heal: {
                Thread.sleep(forTimeInterval: max(0, (end - .now) / .seconds(1)))
                site.note("cut", ["route": .int(Int64(route))], from: start)
                proxy.mend(closingHeld: closesHeld)
                site.note("outage", ["route": .int(Int64(route))], from: asked)
                victims.unclaim()
                let wouldGoOn = job.plannedEnd > start + Int64(ttl * 1.1 / .nanoseconds(1))
                return evidence(
                    "holders cut off after a late answer", wouldGoOn ? proxy.counts.lateRenewals - lateBefore : 0)
            })
    }
}

/// Breaks the connections of a library's programs after their requests were forwarded.
struct LostAnswersNemesis: Nemesis {
    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        let site = context.library
        let seats = site?.seats ?? []
        let proxies = context.jobs?.proxies ?? seats.compactMap { site?.proxy(of: $0) }
        let percent = 20 + random.below(31)
        let before = proxies.sum(\.lostAnswers)
        let start = context.recorder.time
        site?.noteStrike(on: seats, hasEnded: false)
        for proxy in proxies { proxy.setLoss(percent: percent) }
        return InjectedFault(
            members: [], description: "\(percent) % of the answers are lost", duration: random.duration(2...4),
            conditions: FaultConditions(),
            heal: {
                for proxy in proxies { proxy.setLoss(percent: 0) }
                site?.noteStrike(on: seats, hasEnded: true)
                context.jobs?.note("outage", [:], from: start)
                return evidence("answers lost", proxies.sum(\.lostAnswers) - before)
            })
    }
}

extension [ClientProxy] {
    fileprivate func sum(_ count: (ClientProxy.Counts) -> Int) -> Int { reduce(0) { $0 + count($1.counts) } }
}
