import Foundation

/// A lock, election or semaphore for which jobs compete.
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

    static func all(of workload: String) -> [JobLock] {
        guard workload != "jobs" else { return all }
        let kind = workload == "library-election" ? Kind.elect : .lock
        return [2, 2, 2, 3, 3, 3].enumerated().map { JobLock(path: "/jobs/\(kind)-\($0)", kind: kind, ttlSeconds: $1) }
    }

    /// The lock of each client. Every lock has one more client than it admits.
    static func seats(of workload: String) -> [JobLock] {
        all(of: workload).flatMap { repeatElement($0, count: $0.limit + 1) }
    }
}

/// What one holder is to do.
struct JobPlan: Sendable {
    let lock: JobLock
    let shape: JobShape
    let milliseconds: Int
    /// Whether the job asks its library before each write. Otherwise it works until it is told to stop.
    let checks: Bool
}

/// What a holder is, and how its job is built.
enum JobShape: String, CaseIterable, Sendable {
    case script, pipeline, timeout, setsid, orphan
    case dyingShell = "dying-shell"
    case slowStop = "slow-stop"
    case stubborn, swift, python, go
    /// The program of `--library`.
    case library

    /// Those of the workload `jobs`.
    static let ofJobs = allCases.filter { $0 != .library }

    /// Whether `concord` holds the lock for the job. The others are single programs.
    var isWrapped: Bool { ![.swift, .python, .go, .library].contains(self) }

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
    private let concord: String
    /// What starts the program of each shape that is not wrapped.
    private let libraries: [JobShape: [String]]

    init(_ options: RunOptions, directory: String) throws {
        if let library = options.library {
            shapes = [.library]
            skipped = []
            concord = "concord"
            libraries = [.library: try LibraryCommand.make(library, in: directory)]
            return
        }
        concord = try RunCommand.program("concord", at: options.tool)
        func obstacle(_ shape: JobShape) -> String? {
            shape.isWrapped ? nil : LibraryCommand.obstacle(to: shape.rawValue)
        }
        let wanted = JobShape.ofJobs.filter { options.shapes?.contains($0.rawValue) ?? true }
        shapes = wanted.filter { obstacle($0) == nil }
        skipped = wanted.compactMap { shape in obstacle(shape).map { "the shape \(shape): \($0)" } }
        guard !shapes.isEmpty else { throw RunError("no job can run: " + skipped.joined(separator: "; ")) }
        try Self.script.write(toFile: "\(directory)/job", atomically: false, encoding: .utf8)
        libraries = try shapes.filter { !$0.isWrapped }.reduce(into: [:]) {
            $0[$1] = try LibraryCommand.make($1.rawValue, in: directory)
        }
    }

    /// The command runs in the directory of the run.
    func command(_ plan: JobPlan) -> [String] {
        let (lock, shape, milliseconds) = (plan.lock, plan.shape, plan.milliseconds)
        let job = "bash job \(milliseconds)"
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
        case .swift, .python, .go, .library:
            let rounds = lock.isLong ? 1 : lock == .resident || shape == .library ? 50 : 5
            let numbers = [lock.ttlSeconds * 1000, milliseconds, rounds].map { "\($0)" }
            let style = plan.checks ? "check" : "told"
            return libraries[shape, default: []] + ["hold", lock.kind.rawValue, lock.path] + numbers + [style]
        }
    }
}
