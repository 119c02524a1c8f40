import ConcordChecker
import Foundation
import Glibc

/// Does what an operator can do to the holders of locks and permits.
enum TakingNemesis: String, Nemesis {
    case release, revoke, delete, evict

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        guard let site = context.jobs else { return nil }
        let locks = site.locks.filter { lock in
            lock.isLong && (lock.kind == .semaphore ? self != .release : self != .delete)
        }
        let victims = Victims(among: locks, context, site, &random)
        var taken: [JobLedger.Job] = []
        for (lock, jobs) in victims.byLock {
            guard let grants = context.grants(of: lock), victims.stillHold(lock, jobs, grants) else { continue }
            let start = context.recorder.time
            let count = try grants.count { try take($0, of: lock, context) }
            guard count > 0 else { continue }
            // Nothing tells which job has which permit, so all permits are taken together.
            for job in jobs {
                site.note("strike", ["name": .text(rawValue), "job": .int(Int64(job.number))], on: lock, from: start)
            }
            taken += jobs
        }
        guard !taken.isEmpty else {
            victims.unclaim()
            return nil
        }
        return InjectedFault(
            members: [], description: "\(rawValue): \(Victims.describe(taken))", duration: .zero,
            heal: { victims.waitForEnd(of: taken).map { "\(taken.count) taken from working jobs, \($0)" } })
    }

    /// Repeats the request until it is answered, and returns whether it may have taken effect.
    private func take(_ grant: Grant, of lock: JobLock, _ context: FaultContext) throws -> Bool {
        var request: HTTPClient.Request =
            switch self {
            case .release: .init("DELETE", "/v1/locks\(lock.path)?lease=\(grant.lease)&token=\(grant.token ?? 0)")
            case .revoke: .init("DELETE", "/v1/leases/\(grant.lease)")
            case .delete: .init("DELETE", "/v1/kv\(grant.path)")
            case .evict: .init("POST", "/v1/leases/\(grant.lease)/evict", body: [])
            }
        // After a rebuild, the same lease ID belongs to somebody else.
        if let cluster = grant.cluster { request.headers = [("Concord-Cluster", cluster)] }
        var mayBeTaken = false
        try context.require("the cluster answered the \(rawValue)") {
            context.cluster.addresses.contains { address in
                let reply = HTTPClient().send(request, to: address.clientPort, within: .seconds(1))
                switch reply.effect {
                case .done, .unknown: mayBeTaken = true
                case .refused, .none: break
                }
                guard case .answered(let answer) = reply else { return false }
                return answer.status < 500 && answer.status != 429
            }
        }
        return mayBeTaken
    }
}

/// Signals the first process of holders, which is `concord` for wrapped jobs, or freezes all their processes.
enum HolderNemesis: String, Nemesis {
    case terminate = "wrapper-term"
    case interrupt = "wrapper-int"
    case kill = "wrapper-kill"
    case stop = "wrapper-stop"
    case freeze

    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        guard let site = context.jobs else { return nil }
        // Stopping a program that holds its own lock would freeze the whole holder.
        let victims = Victims(among: site.locks.filter(\.isLong), context, site, &random) {
            self != .stop || $0.holder.shape.isWrapped
        }
        // A short job is likely to be hit while it ends.
        let short = site.locks.filter { !$0.isLong }.randomElement(using: &random).map(site.working) ?? []
        let jobs = victims.byLock.flatMap(\.jobs) + short.filter(\.holder.shape.isWrapped).prefix(1)
        guard !jobs.isEmpty else { return nil }
        let start = context.recorder.time
        let frozen = self == .freeze ? jobs.flatMap { $0.holder.process.freeze() } : []
        let hit = self == .freeze ? jobs : jobs.filter { $0.holder.process.signal(signal) }
        let lasts = self == .stop || self == .freeze
        return InjectedFault(
            members: [], description: "\(rawValue): \(Victims.describe(hit))",
            // Most stops outlast the lease.
            duration: lasts ? random.duration(random.oneIn(4) ? 0.5...3 : 3.5...4.5) : .zero,
            heal: {
                let stopped = hit.count(where: \.holder.process.isStopped)
                // The worst order is the one in which a job runs before the wrapper that would end it.
                for process in frozen where Glibc.kill(process, SIGCONT) == 0 { Thread.sleep(forTimeInterval: 0.03) }
                for job in hit {
                    if self == .stop { job.holder.process.signal(SIGCONT) }
                    site.note(
                        "strike", ["name": .text(rawValue), "holder": .int(Int64(job.holder.number))],
                        on: job.holder.lock, from: start, to: lasts ? nil : start)
                }
                guard lasts else { return victims.waitForEnd(of: hit).map { "\(hit.count) signalled, \($0)" } }
                victims.unclaim()
                return evidence("holders seen stopped", stopped)
            })
    }

    private var signal: Int32 {
        switch self {
        case .terminate: SIGTERM
        case .interrupt: SIGINT
        case .kill: SIGKILL
        case .stop, .freeze: SIGSTOP
        }
    }
}

/// Cuts off the holders behind one proxy, while the other proxy times out waiters and closes idle connections.
struct ProxyNemesis: Nemesis {
    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        guard let site = context.jobs else { return nil }
        let route = random.below(2)
        let (cut, impatient) = (site.proxies[route], site.proxies[1 - route])
        let start = context.recorder.time
        _ = cut.takeCounts()
        cut.cut()
        impatient.setImpatient(true)
        return InjectedFault(
            members: [], description: "route \(route) cut, timeouts on route \(1 - route)",
            duration: random.duration(random.oneIn(4) ? 0.5...3 : 3.5...4.5),
            heal: {
                cut.mend()
                impatient.setImpatient(false)
                site.note("outage", ["route": .int(Int64(route))], from: start)
                let counts = impatient.takeCounts()
                return evidence("connections cut off", cut.takeCounts().held).map {
                    "\($0), answered with 504: \(counts.timedOut), closed as idle: \(counts.idleClosed)"
                }
            })
    }
}
