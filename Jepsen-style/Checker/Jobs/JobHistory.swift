/// The jobs of a history, their writes, and what was done to them. Times are nanoseconds.
struct JobHistory {
    /// A job works from its first write to its last.
    struct Job {
        let operation: RecordedOperation
        let lock: HistoryValue
        let limit: Int
        let ttl: Int64
        var first: Int64
        var last: Int64

        subscript(name: String) -> HistoryValue? { operation.argument[name] }
    }

    struct Write {
        let operation: RecordedOperation
        /// An index into `jobs`.
        let job: Int
        let time: Int64
    }

    /// An operation with its times. One of unknown outcome never ends.
    struct Period {
        let operation: RecordedOperation
        let start: Int64
        let end: Int64

        var name: String { operation.argument["name"]?.text ?? "" }
    }

    /// No time is later, so that sums of times cannot overflow.
    static let never: Int64 = 1 << 60
    private static let takingFaults = ["release", "revoke", "delete", "rebuild", "restore"]

    private(set) var jobs: [Job] = []
    /// In the order in which the resources got them.
    private(set) var writes: [Write] = []
    /// The indices of each lock's jobs, by their first write.
    private(set) var locks: [[Int]] = []
    private(set) var faults: [Period] = []
    /// The times in which no request of a route's holders was passed on.
    private(set) var cuts: [Period] = []
    private(set) var duration: Int64 = 0
    private var strikes: [Period] = []
    private var outages: [Period] = []

    init(_ operations: [RecordedOperation]) throws(MalformedHistory) {
        var indices: [Int64: Int] = [:]
        var (earliest, latest) = (Self.never, Int64(0))
        for operation in operations.sorted(by: { $0.invoked < $1.invoked }) where operation.outcome != .fail {
            let period = try Self.period(of: operation)
            earliest = min(earliest, period.start)
            latest = max(latest, period.start)
            switch operation.function {
            case "job":
                let number = try operation.requireInteger("job", operation.argument["job"])
                guard indices.updateValue(jobs.count, forKey: number) == nil else {
                    throw MalformedHistory("job \(number) begins twice")
                }
                jobs.append(try Self.job(period))
            case "fenced-write":
                guard let job = indices[try operation.requireInteger("job", operation.argument["job"])] else {
                    throw MalformedHistory("the write at \(operation.invoked) belongs to no job")
                }
                jobs[job].first = min(jobs[job].first, period.start)
                jobs[job].last = max(jobs[job].last, period.start)
                writes.append(Write(operation: operation, job: job, time: period.start))
            case "fault": faults.append(period)
            case "strike": strikes.append(period)
            case "cut": cuts.append(period)
            case "outage": outages.append(period)
            default: continue
            }
        }
        duration = max(0, latest - earliest)
        let ordered = jobs.indices.sorted { jobs[$0].first < jobs[$1].first }
        locks = Dictionary(grouping: ordered) { jobs[$0].lock }.values.sorted { $0[0] < $1[0] }
    }

    /// The strikes that hit a job: by its number, as part of its holder, or by replacing its cluster.
    func strikes(on job: Job) -> [Period] {
        let hits = strikes.filter { strike in
            let argument = strike.operation.argument
            if let number = argument["job"] { return number == job["job"] }
            if let holder = argument["holder"] { return holder == job["holder"] }
            // Older builds do not tell a job its cluster.
            return job["cluster"].map { $0 == argument["cluster"] } ?? (job.first <= strike.end)
        }
        // A lock is lost only once, so a second loss gives no more time.
        let loss = hits.filter { Self.takingFaults.contains($0.name) }.map(\.start).min()
        return hits.filter { !Self.takingFaults.contains($0.name) || $0.start == loss }
    }

    /// The time in which a strike lets a job work beside its successor, or `nil` if it allows no overlap.
    func exception(_ strike: Period, for job: Job) -> ClosedRange<Int64>? {
        // A job that checks its lease before each write may only deliver one late.
        if strike.name == "freeze" {
            return strike.start...(job["checks"] == .bool(true) ? strike.start : strike.end + job.ttl)
        }
        guard Self.takingFaults.contains(strike.name) else { return nil }
        let reaction = job.ttl / 3 + job.ttl / 10 + JobChecker.allowance
        var reachable = strike.end
        for gap in gaps(of: job) where gap.start < reachable + reaction { reachable = max(reachable, gap.end) }
        return strike.start...min(reachable + reaction, strike.end + max(job.ttl, reaction))
    }

    /// The times in which a job's holder could not ask the cluster, by their start.
    private func gaps(of job: Job) -> [(start: Int64, end: Int64)] {
        var gaps = outages.filter { $0.operation.argument["route"].map { $0 == job["route"] } ?? true }
            .map { (start: $0.start, end: $0.end) }
        for strike in strikes(on: job) {
            if strike.name == "wrapper-stop" { gaps.append((strike.start, strike.end)) }
            if strike.name == "wrapper-kill" { gaps.append((strike.start, Self.never)) }
        }
        return gaps.sorted { $0.start < $1.start }
    }

    private static func period(of operation: RecordedOperation) throws(MalformedHistory) -> Period {
        guard let start = operation.invokedTime, let end = operation.outcome == .ok ? operation.returnedTime : never,
            0 <= start, start <= end, end <= never
        else { throw MalformedHistory("\(operation.function) at \(operation.invoked) has no valid times") }
        return Period(operation: operation, start: start, end: end)
    }

    private static func job(_ period: Period) throws(MalformedHistory) -> Job {
        let operation = period.operation
        let limit = try operation.requireInteger("limit", operation.argument["limit"])
        let ttl = try operation.requireInteger("ttl_ms", operation.argument["ttl_ms"])
        _ = try operation.requireInteger("holder", operation.argument["holder"])
        guard (1...1000).contains(limit), (1...86_400_000).contains(ttl) else {
            throw MalformedHistory("the job at \(operation.invoked) has an impossible limit or TTL")
        }
        return Job(
            operation: operation, lock: try operation.requireKey(), limit: Int(limit), ttl: ttl * 1_000_000,
            first: period.start, last: period.start)
    }
}
