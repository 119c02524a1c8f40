import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReference
import ConcordReplica

// Runs the replicas' jobs after random delays, so that they finish in any order, and crashes, snapshots and elections
// come between their start and their end. Scripts arrange the races that random delays would rarely produce.

/// The state of the scripts that race with jobs.
struct JobRaces {
    /// A follower's entry job that waits for a snapshot to replace the state.
    struct Overtaken {
        var member: Int
        var process: UInt64
        var jobs: [ReplicaJob]
        var until: UInt64
        var hasSnapshot = false
    }

    /// The random source for the delays of jobs, and for the scripts.
    var random: SeededRandom
    var overtaken: Overtaken?
    /// The member whose next read job is slow.
    var slowReader: Int?
    var readRacesLeft = 5
    var listings: [RequestID] = []
}

extension ClusterSimulation {
    func startJobs(_ effects: ReplicaEffects, of member: SimulatedMember) {
        guard plan.jobThreshold != nil else { return }
        guard plan.neighbours == nil else { return effects.jobs.forEach { runInTime($0, of: member) } }
        let appliesEntry = member.running?.withReplica { $0.appliesEntryInJob } == true
        followOvertakenJob(of: member, effects, appliesEntry: appliesEntry)
        let scripted = healing == nil && !effects.jobs.isEmpty ? race(effects.jobs, of: member, appliesEntry) : nil
        for job in effects.jobs {
            // A healed quorum must serve every request in time, so its jobs are never slow.
            let isSlow = healing == nil && jobRaces.random.chance(percent: plan.slowJobsPercent)
            let delay = scripted ?? jobRaces.random.below(isSlow ? 600_000 : 1000)
            events.schedule(.job(member, process: member.process, job), at: now + delay)
        }
        guard appliesEntry, member.isLeader else { return }
        if effects.replies.contains(where: { if case .leases = $0.result { true } else { false } }) {
            coverage.reached(.renewalDuringJob)
        }
    }

    /// A step takes three times as long as usual, so that fewer of them make a long job.
    private func runInTime(_ job: ReplicaJob, of member: SimulatedMember) {
        guard let result = job.run() else { return }
        let finish = { [unowned self, process = member.process] in
            if member.process == process, member.isUp { step(member, .jobFinished(result)) }
        }
        events.schedule(.call(finish), at: now + UInt64(3000 * result.stepsTaken / ReplicaLimits.stepsPerMillisecond))
    }

    func finish(_ job: ReplicaJob, of member: SimulatedMember) {
        // In seeds with slow jobs, a job outlasts its member's time without a leader.
        let isLeaderless = member.running?.withReplica { $0.appliesEntryInJob && !$0.hasLeader } == true
        if healing == nil, plan.slowJobsPercent > 0, isLeaderless {
            return events.schedule(.job(member, process: member.process, job), at: now + 600_000)
        }
        guard let result = job.run() else { return }
        coverage.count(.jobs)
        step(member, .jobFinished(result))
    }

    /// - Returns: the delay of a turn's jobs if a script races with them.
    private func race(_ jobs: [ReplicaJob], of member: SimulatedMember, _ appliesEntry: Bool) -> UInt64? {
        guard appliesEntry else { return raceWithReadJob(of: member) }
        guard member.isLeader else { return overtake(jobs, of: member) }
        guard api?.generator.renewBehindRecentChange(at: Int(now)) == true else { return nil }
        scheduleErrands()
        return 10_000
    }

    // MARK: A snapshot overtakes an entry job

    /// Sometimes isolates a follower until the leader has compacted its log, and holds its job back meanwhile.
    private func overtake(_ jobs: [ReplicaJob], of member: SimulatedMember) -> UInt64? {
        let until = min(now + 2_500_000, plan.faultyMicroseconds)
        guard jobRaces.overtaken == nil, plan.members > 2, plan.snapshots.logBytes <= 10_000, !plan.classes.isEmpty,
            until > now + 1_000_000, jobRaces.random.chance(percent: 10)
        else { return nil }
        traceEvent("\(member.name) is isolated while a job applies an entry")
        jobRaces.overtaken = JobRaces.Overtaken(
            member: member.position, process: member.process, jobs: jobs, until: until)
        let links = members.indices.filter { $0 != member.position }.map { (from: $0, to: member.position) }
        for (from, to) in links { network.cut(from: from, to: to) }
        events.schedule(.perform(.cuts(links)), at: now + 600_000)
        let writer = members[(member.position + 1) % plan.members]
        startBackgroundLoad(
            BackgroundLoad(
                reader: writer, until: now + 1_000_000, intervalMicroseconds: 10_000, writesAtReaderPercent: 100))
        return until - now
    }

    /// Finishes the old job as soon as a new one works on the snapshot's state. A job that has run does nothing later.
    private func followOvertakenJob(of member: SimulatedMember, _ effects: ReplicaEffects, appliesEntry: Bool) {
        guard var held = jobRaces.overtaken, held.member == member.position, held.process == member.process,
            now < held.until
        else { return }
        if effects.notices.contains(where: { if case .snapshotInstalled = $0 { true } else { false } }) {
            coverage.reached(.snapshotDuringJob)
            held.hasSnapshot = true
        }
        if held.hasSnapshot, appliesEntry {
            for job in held.jobs { events.schedule(.job(member, process: member.process, job), at: now) }
            held.until = now
        }
        jobRaces.overtaken = held
    }

    // MARK: A read meets an older job for the same query

    /// Lists the tree, writes, and lists it again while the first listing's job still runs.
    private func raceWithReadJob(of member: SimulatedMember) -> UInt64? {
        if jobRaces.slowReader == member.position, jobRaces.listings.contains(where: { member.waiting[$0] != nil }) {
            jobRaces.slowReader = nil
            events.schedule(.perform(.burst(member, process: member.process, requests: 2)), at: now + 1000)
            events.schedule(.perform(.listing(member)), at: now + 20_000)
            return 40_000
        }
        guard jobRaces.readRacesLeft > 0, jobRaces.random.chance(percent: 5) else { return nil }
        jobRaces.readRacesLeft -= 1
        jobRaces.slowReader = member.position
        events.schedule(.perform(.listing(member)), at: now + 2000)
        return nil
    }

    func requestListing(at member: SimulatedMember) {
        guard member.isUp, !member.isPaused else { return }
        let sound = members.filter { $0.damage == nil }
        let least = sound.compactMap { $0.running?.withReplica { $0.revision } }.max() ?? .zero
        let query = ListQuery(key: .root, scope: .subtree, detail: .names, nodesMax: 100, bytesMax: 1 << 20)
        let body = ReplicaRequest.Body.read(.list(query), .linearizable, minimum: .zero)
        let id = ask(member, body, timeout: 500) { simulation, reply, member in
            guard case .answer = reply.result, reply.revision < least, member.damage == nil else { return }
            simulation.problem(
                "\(member.name) lists revision \(reply.revision.rawValue) after \(least.rawValue) was applied")
        }
        jobRaces.listings.append(id)
    }
}

extension SimulatedMember {
    var isLeader: Bool { running?.withReplica { $0.isLeader } == true }
}
