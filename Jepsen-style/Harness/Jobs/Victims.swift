import ConcordChecker

/// The working jobs of a few locks, which no other fault hits meanwhile.
struct Victims {
    private(set) var byLock: [(lock: JobLock, jobs: [JobLedger.Job])] = []
    private let site: JobSite
    private let recorder: HistoryRecorder

    /// - Parameter spareSeconds: by how much a job must be planned to outlast a lease that begins now.
    init(
        among locks: [JobLock], countMax: Int = 2, spareSeconds: Int = 1, _ context: FaultContext, _ site: JobSite,
        _ random: inout RunRandom,
        where fits: (JobLedger.Job) -> Bool = { _ in true }
    ) {
        self.site = site
        recorder = context.recorder
        let order = locks.shuffled(using: &random)
        eventually(within: .seconds(5)) {
            for lock in order where byLock.count < countMax {
                let jobs = site.working(on: lock)
                // Such a job would outlast its lease, unless its holder stopped it.
                let leaseEnd = context.recorder.time + Int64(lock.ttlSeconds + spareSeconds) * 1_000_000_000
                let hasTimeLeft = jobs.contains { $0.plannedEnd > leaseEnd }
                guard jobs.count == lock.limit, hasTimeLeft, jobs.allSatisfy(fits), site.claim(lock) else { continue }
                byLock.append((lock, jobs))
            }
            return !byLock.isEmpty
        }
    }

    static func describe(_ jobs: [JobLedger.Job]) -> String {
        jobs.map { "job \($0.number) (\($0.holder.shape.rawValue)) of \($0.holder.lock.path)" }.joined(separator: ", ")
    }

    /// Whether the grants, which were just read, are those of the jobs. Permits are if the jobs go on working.
    func stillHold(_ lock: JobLock, _ jobs: [JobLedger.Job], _ grants: [Grant]) -> Bool {
        let now = recorder.time
        let isSame = zip(jobs, grants).allSatisfy { $0.token == $1.token && ($0.cluster ?? $1.cluster) == $1.cluster }
        return isSame && grants.count == jobs.count
            && eventually(within: .milliseconds(300)) {
                site.working(on: lock).filter { $0.last > now }.map(\.number) == jobs.map(\.number)
            }
    }

    /// Waits until the jobs have stopped, which ends a fault that has no duration, and gives up their locks.
    /// - Returns: how many stopped, or `nil` if there are no jobs.
    func waitForEnd(of jobs: [JobLedger.Job]) -> String? {
        var working = jobs
        eventually(within: .seconds(4)) {
            working.removeAll { job in !site.working(on: job.holder.lock).contains { $0.number == job.number } }
            return working.isEmpty
        }
        unclaim()
        return jobs.isEmpty ? nil : "\(jobs.count - working.count) stopped within 4 s"
    }

    func unclaim() { for (lock, _) in byLock { site.unclaim(lock) } }
}

/// A lock or permit as the cluster reports it.
struct Grant {
    let path: String
    let lease: String
    let token: Int64?
    let cluster: String?
}

extension FaultContext {
    /// Returns who holds a lock, or `nil` if no member says so.
    func grants(of lock: JobLock) -> [Grant]? {
        let target =
            lock.kind == .semaphore ? "/v1/kv\(lock.path)?children&limit=\(lock.limit)" : "/v1/locks\(lock.path)"
        guard let answer = cluster.firstAnswer(to: target) else { return nil }
        let document = answer.document
        return (document["nodes"]?.list ?? [document["holder"] ?? .null]).compactMap { entry in
            entry["lease"]?.text.map {
                Grant(
                    path: entry["path"]?.text ?? lock.path, lease: $0, token: entry["token"]?.int,
                    cluster: answer.headers["concord-cluster"])
            }
        }
    }
}
