import ConcordBytes
import ConcordReplica

// Runs the replicas' jobs after random delays, so that they finish in any order, and crashes, snapshots and elections
// come between their start and their end.

extension ClusterSimulation {
    func startJobs(_ effects: ReplicaEffects, of member: SimulatedMember) {
        for job in effects.jobs {
            // A healed quorum must serve every request in time, so its jobs are never slow.
            let isSlow = healing == nil && jobRandom.chance(percent: plan.slowJobsPercent)
            let delay = jobRandom.below(isSlow ? 600_000 : 1000)
            events.schedule(.job(member, process: member.process, job), at: now + delay)
        }
        guard plan.jobThreshold != nil, member.running?.withReplica({ $0.appliesEntryInJob }) == true else { return }
        if effects.replies.contains(where: { if case .leases = $0.result { true } else { false } }), member.isLeader {
            coverage.reached(.renewalDuringJob)
        }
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
}

extension SimulatedMember {
    fileprivate var isLeader: Bool { running?.withReplica { $0.isLeader } == true }
}
