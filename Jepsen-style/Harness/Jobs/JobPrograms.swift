import Foundation

/// A lock, election or semaphore of the workload `jobs`.
struct JobLock: Hashable, Sendable {
    /// The cases are also the commands of `concord`.
    enum Kind: String { case lock, elect, semaphore }

    let path: String
    let kind: Kind
    let ttlSeconds: Int

    var limit: Int { kind == .semaphore ? 2 : 1 }
    /// Short jobs make the hand-overs. Long ones outlast a lease, so that a holder which fails to stop them shows.
    var isLong: Bool { ttlSeconds > 2 }
    var workMilliseconds: ClosedRange<Int> { isLong ? (ttlSeconds * 2300)...(ttlSeconds * 3000) : 50...250 }

    /// Its holder survives the outage of a rebuild, and so meets the new cluster.
    static let patient = JobLock(path: "/jobs/patient", kind: .lock, ttlSeconds: 6)
    /// Only library programs take it. They start no process for a job, so it changes hands even on a busy machine.
    static let resident = JobLock(path: "/jobs/resident", kind: .lock, ttlSeconds: 2)

    static let all =
        [("short", 2), ("long", 3)].flatMap { name, ttl in
            [Kind.lock, .lock, .elect, .semaphore].enumerated().map { number, kind in
                JobLock(path: "/jobs/\(name)-\(kind)-\(number)", kind: kind, ttlSeconds: ttl)
            }
        } + [patient, resident]

    /// The lock of each client. Every lock has one more client than it admits.
    static let seats = all.flatMap { repeatElement($0, count: $0.limit + 1) }
}

/// What a holder is, and how its job is built.
enum JobShape: String, CaseIterable, Sendable {
    case script, pipeline, timeout, setsid, orphan
    case dyingShell = "dying-shell"
    case slowStop = "slow-stop"
    case stubborn, swift, python, go

    /// Whether `concord` holds the lock for the job. The others are single programs.
    var isWrapped: Bool { ![.swift, .python, .go].contains(self) }

    func fits(_ lock: JobLock) -> Bool {
        lock == .resident ? self == .swift : lock.kind != .semaphore || ![.python, .go].contains(self)
    }
}

/// Makes the command lines of holders. Every job prints `UNIX_NANOSECONDS CLUSTER TOKEN [ROUND]` while it works, with
/// `-` for what it was not told.
struct JobPrograms: Sendable {
    /// It waits with `read`, since a process for every `sleep` would keep the machine busy.
    private static let script = """
        # Usage: bash job MILLISECONDS [slow|stubborn]
        end=$((${EPOCHREALTIME/[.,]/} + $1 * 1000))
        case ${2:-} in
            slow) trap 'end=$((${EPOCHREALTIME/[.,]/} + 1000000))' TERM INT ;;
            stubborn) trap '' TERM INT ;;
        esac
        exec 9<> <(:)
        while :; do
            now=${EPOCHREALTIME/[.,]/}
            echo "${now}000 ${CONCORD_LOCK_CLUSTER:--} ${CONCORD_FENCING_TOKEN:--}"
            ((now < end)) || exit 0
            read -r -t 0.025 -u 9
        done

        """

    let shapes: [JobShape]
    /// The shapes that this machine cannot run, each with the reason.
    let skipped: [String]
    private let directory: String
    private let concord: String
    private let harness: String
    private let python = HostTools.bundled("../docs/examples/python/lock.py")

    init(_ options: RunOptions, directory: String) throws {
        self.directory = directory
        concord = try RunCommand.program("concord", at: options.tool)
        harness = try RunCommand.besideThisProgram("concord-jepsen")
        let go = HostTools.bundled("../docs/examples/go/lock.go")
        var obstacles: [JobShape: String] = [:]
        for (shape, program, source) in [(JobShape.python, "python3", python), (.go, "go", go)] {
            if source == nil { obstacles[shape] = "needs docs/examples/\(shape)" }
            if HostTools.program(program) == nil { obstacles[shape] = "needs \(program)" }
        }
        let wanted = JobShape.allCases.filter { options.shapes?.contains($0.rawValue) ?? true }
        shapes = wanted.filter { obstacles[$0] == nil }
        skipped = wanted.compactMap { shape in obstacles[shape].map { "the shape \(shape): \($0)" } }
        guard !shapes.isEmpty else { throw RunError("no job can run: " + skipped.joined(separator: "; ")) }
        try Self.script.write(toFile: "\(directory)/job", atomically: false, encoding: .utf8)
        if shapes.contains(.go), let go { try HostTools.run("go", ["build", "-o", "\(directory)/lock-go", go]) }
    }

    /// The command runs in the directory of the run.
    func command(_ shape: JobShape, _ lock: JobLock, milliseconds: Int) -> [String] {
        let job = "bash job \(milliseconds)"
        let example = [lock.path, "\(lock.ttlSeconds)", "\(Double(milliseconds) / 1000)"]
        let limit = lock.kind == .semaphore ? ["--limit", "\(lock.limit)"] : []
        let wrapper = [concord, lock.kind.rawValue, lock.path, "--ttl", "\(lock.ttlSeconds)s"] + limit + ["--"]
        let direct = wrapper + ["bash", "job", "\(milliseconds)"]
        let shell = wrapper + ["sh", "-c"]
        switch shape {
        case .script: return direct
        case .slowStop: return direct + ["slow"]
        case .stubborn: return direct + ["stubborn"]
        case .pipeline: return shell + ["\(job) | cat"]
        case .timeout: return shell + ["timeout 60 \(job); true"]
        case .setsid: return shell + ["setsid \(job) & wait"]
        // The job's parent exits at once. The shell still waits, because the job keeps the pipe open.
        case .orphan: return shell + ["exec 3>&1; (setsid \(job) 4>&1 >&3 &) | cat"]
        case .dyingShell: return shell + ["\(job) slow; true"]
        case .swift:
            let rounds = lock.isLong ? 1 : lock == .resident ? 50 : 5
            return [harness, "hold-job", lock.kind.rawValue, lock.path]
                + [lock.limit, lock.ttlSeconds, milliseconds, rounds].map { "\($0)" }
        case .python: return ["python3", python ?? ""] + example
        case .go: return ["./lock-go"] + example
        }
    }

    func removeFiles() { try? FileManager.default.removeItem(atPath: "\(directory)/lock-go") }
}
