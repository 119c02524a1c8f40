import ConcordChecker
import Foundation

/// The fenced resources of all locks. Each line that a job prints is a write, which they accept or refuse.
struct JobLedger {
    struct Job: Sendable {
        let number: Int
        let holder: JobHolder
        /// Tells the jobs of one holder apart.
        fileprivate let words: [Substring]
        let first: Int64
        var last: Int64

        var cluster: String? { words[0] == "-" ? nil : String(words[0]) }
        var token: Int64? { Int64(words[1]) }
        var plannedEnd: Int64 { first + Int64(holder.milliseconds) * 1_000_000 }
    }

    private struct Source {
        let holder: JobHolder
        /// The beginning of a line that is still being written.
        var rest = Data()
        /// When the holder last ran or printed.
        var lastSeen: Int64
    }

    private typealias Line = (time: Int64, holder: JobHolder, words: [Substring])

    /// How long after a holder's exit its output is still read, in case a descendant has survived.
    private static let lingerNanoseconds: Int64 = 2_000_000_000

    /// The jobs of the holders that are still read.
    private(set) var jobs: [Job] = []
    private(set) var highestToken: Int64 = 0
    private(set) var workingShapes: Set<JobShape> = []
    private(set) var failure: String?
    /// While the operator replaces the cluster, writes wait from the first one that names an unknown cluster.
    var isSwitching = false

    private let recorder: HistoryRecorder
    private let stride: Int
    /// The Unix time at which the history's clock began.
    private let origin: Int64
    private var sources: [Source] = []
    private var pending: [Line] = []
    private var jobsCount = 0
    /// Tokens are comparable within a generation of clusters, and a later generation supersedes the earlier ones.
    private var generations: [String: Int] = [:]
    private var fences: [JobLock: (generation: Int, token: Int64)] = [:]

    /// - Parameter stride: process numbers that differ by a multiple of it belong to one client.
    init(_ recorder: HistoryRecorder, stride: Int) {
        self.recorder = recorder
        self.stride = stride
        // A pause between reading the two clocks can only lower the difference.
        origin = (0..<5).map { _ in Int64(Date().timeIntervalSince1970 * 1e9) - recorder.time }.max() ?? 0
    }

    mutating func follow(_ holder: JobHolder) { sources.append(Source(holder: holder, lastSeen: recorder.time)) }

    /// Lets the resources accept a cluster, as an operator would.
    /// - Parameter continuesTokens: whether its tokens are above those of the cluster before it.
    mutating func admit(_ cluster: String, continuesTokens: Bool) {
        generations[cluster] = (generations.values.max() ?? 0) + (continuesTokens ? 0 : 1)
        isSwitching = false
    }

    /// Applies the writes that were made since the last call, in the order of their times.
    mutating func advance(isFinal: Bool = false) {
        // A later line must wait, since an earlier one may reach a file just after that was read.
        let now = recorder.time
        for index in sources.indices { read(index, now) }
        pending.sort { $0.time < $1.time }
        let due = pending.prefix { line in
            let isKnown = line.words[0] == "-" || generations[String(line.words[0])] != nil
            return isFinal || line.time < now && (isKnown || !isSwitching)
        }
        pending.removeFirst(due.count)
        for line in due { apply(line) }
        for source in sources where isFinal || now - source.lastSeen > Self.lingerNanoseconds {
            if !pending.contains(where: { $0.holder === source.holder }) { close(source.holder) }
        }
    }

    private mutating func read(_ index: Int, _ now: Int64) {
        let holder = sources[index].holder
        if holder.isRunning { sources[index].lastSeen = now }
        guard let bytes = try? holder.output.read(upToCount: 1 << 16), !bytes.isEmpty else { return }
        var lines = (sources[index].rest + bytes).split(separator: 10, omittingEmptySubsequences: false)
        sources[index].rest = Data(lines.removeLast())
        sources[index].lastSeen = now
        for line in lines.map({ String(decoding: $0, as: UTF8.self) }) {
            let words = line.split(separator: " ")
            guard words.count >= 3, let time = Int64(words[0]), time >= origin,
                (Int64(words[2]) == nil) == (holder.lock.kind == .semaphore)
            else {
                failure = "a job of the shape \(holder.shape.rawValue) printed '\(line.prefix(200))'"
                continue
            }
            pending.append((time - origin, holder, Array(words.dropFirst())))
        }
    }

    private mutating func apply(_ line: Line) {
        let index = jobs.firstIndex { $0.holder === line.holder && $0.words == line.words } ?? begin(line)
        jobs[index].last = max(jobs[index].last, line.time)
        let job = jobs[index]
        let argument = HistoryValue.object(["job": .int(Int64(job.number)), "token": job.token.map { .int($0) }])
        let result = refusal(of: job).map { HistoryValue.object(["refused": .text($0)]) } ?? .null
        record(.invoke, "fenced-write", argument, of: job, at: line.time)
        record(.ok, "fenced-write", result, of: job, at: line.time)
    }

    private mutating func refusal(of job: Job) -> String? {
        let fence = fences[job.holder.lock] ?? (0, 0)
        guard let generation = job.cluster.map({ generations[$0] }) ?? 0, generation >= fence.generation else {
            return "other_cluster"
        }
        let token = job.token ?? 0
        guard (generation, token) >= fence else { return "stale_token" }
        fences[job.holder.lock] = (generation, token)
        highestToken = max(highestToken, token)
        return nil
    }

    /// - Returns: the index of the new job.
    private mutating func begin(_ line: Line) -> Int {
        let holder = line.holder
        jobsCount += 1
        let job = Job(number: jobsCount, holder: holder, words: line.words, first: line.time, last: line.time)
        let argument = HistoryValue.object([
            "job": .int(Int64(job.number)), "holder": .int(Int64(holder.number)),
            "shape": .text(holder.shape.rawValue), "command": .text(holder.command.shellLine),
            "token": job.token.map { .int($0) }, "cluster": job.cluster.map { .text($0) },
            "limit": .int(Int64(holder.lock.limit)), "ttl_ms": .int(Int64(holder.lock.ttlSeconds) * 1000),
            "route": .int(Int64(holder.route)), "checks": holder.checks ? .bool(true) : nil,
        ])
        record(.invoke, "job", argument, of: job, at: line.time)
        workingShapes.insert(holder.shape)
        jobs.append(job)
        return jobs.count - 1
    }

    private mutating func close(_ holder: JobHolder) {
        for job in jobs where job.holder === holder { record(.ok, "job", .null, of: job, at: job.last) }
        jobs.removeAll { $0.holder === holder }
        sources.removeAll { $0.holder === holder }
        try? holder.output.close()
    }

    /// A job and its writes are two processes of the history, because a process has one operation at a time.
    private func record(
        _ kind: HistoryEvent.Kind, _ function: String, _ value: HistoryValue, of job: Job, at time: Int64
    ) {
        let process = (2 * job.number + (function == "job" ? 0 : 1)) * stride + job.holder.client
        recorder.record(
            HistoryEvent(
                kind, process: .int(Int64(process)), function, value, key: .text(job.holder.lock.path), time: time))
    }
}
