internal import ConcordLinux
internal import ConcordModel
internal import ConcordText

/// Resolves names on a bounded number of threads. All probes that wait for one name share its lookup.
///
/// Names whose last lookup was slow get only half of the threads, so that a dead name server delays only its own names.
final class NameLookups {
    struct Answer {
        var name: String
        /// Empty if the name did not resolve, and `nil` if this machine lacked the means to ask.
        var addresses: [[UInt8]]?
        var waiters: Set<UInt64> = []
        /// When a thread took the name.
        var startedAt: UInt64 = 0
    }

    /// A thread ends when it gets `nil`.
    private typealias Worker = Mailbox<String?>

    private let lookup: Prober.Lookup
    private let answers: Mailbox<(Worker, Answer)>
    private var workers: [Worker] = []
    private var idle: [Worker] = []
    /// The names that wait for a thread, oldest first. Each has a waiter, so the probes in flight bound it.
    private var queue: [String] = []
    private var slowQueue: [String] = []
    private var slowNames: Set<String> = []
    /// The slow names that occupy a thread.
    private var slowRunning: Set<String> = []
    private var pending: [String: (waiters: Set<UInt64>, startedAt: UInt64?)] = [:]

    init(waking wakeup: Wakeup, lookup: @escaping Prober.Lookup) {
        self.lookup = lookup
        answers = Mailbox(waking: wakeup)
    }

    deinit {
        for worker in workers { worker.post(nil) }
    }

    func add(_ waiter: UInt64, for name: String, now: UInt64) {
        if pending[name] == nil {
            if slowNames.contains(name) { slowQueue.append(name) } else { queue.append(name) }
        }
        pending[name, default: ([], nil)].waiters.insert(waiter)
        dispatch(now: now)
    }

    func remove(_ waiter: UInt64, for name: String) {
        pending[name]?.waiters.remove(waiter)
        guard let entry = pending[name], entry.waiters.isEmpty, entry.startedAt == nil else { return }
        pending[name] = nil
        if let index = queue.firstIndex(of: name) { queue.remove(at: index) }
        if let index = slowQueue.firstIndex(of: name) { slowQueue.remove(at: index) }
    }

    /// When a thread took the name, or `nil` if it still waits for one.
    func startTime(of name: String) -> UInt64? { pending[name]?.startedAt }

    func takeAnswers(now: UInt64) -> [Answer] {
        defer { dispatch(now: now) }
        return answers.takeAll().map { worker, found in
            idle.append(worker)
            let entry = pending.removeValue(forKey: found.name)
            var answer = found
            answer.waiters = entry?.waiters ?? []
            answer.startedAt = entry?.startedAt ?? now
            noteEnd(of: found.name, isSlow: now - answer.startedAt >= ProbeLimits.slowLookupMilliseconds)
            return answer
        }
    }

    private func noteEnd(of name: String, isSlow: Bool) {
        slowRunning.remove(name)
        slowNames.remove(name)
        guard isSlow else { return }
        // Only names that no check has any more can exceed this.
        if slowNames.count > HealthLimits.probedChecksMax { slowNames = [] }
        slowNames.insert(name)
    }

    private func dispatch(now: UInt64) {
        while !queue.isEmpty || !slowQueue.isEmpty && slowRunning.count < ProbeLimits.lookupThreadsMax / 2 {
            guard let worker = idle.popLast() ?? startWorker() else { return }
            let isSlow = queue.isEmpty
            let name = isSlow ? slowQueue.removeFirst() : queue.removeFirst()
            if isSlow { slowRunning.insert(name) }
            pending[name]?.startedAt = now
            worker.post(name)
        }
    }

    private func startWorker() -> Worker? {
        guard workers.count < ProbeLimits.lookupThreadsMax, let wakeup = try? Wakeup() else { return nil }
        let worker = Worker(waking: wakeup)
        let thread = try? Thread.start(name: "probe-names") { [answers, lookup] in
            while true {
                for name in worker.waitAndTakeAll() {
                    guard let name else { return }
                    let found = (try? lookup(HostAndPort(host: name, port: 0)))?.map(\.ipBytes) ?? []
                    // Without a free descriptor, the resolver reports that the name does not exist.
                    let isShort = found.isEmpty && (try? Wakeup()) == nil
                    answers.post((worker, Answer(name: name, addresses: isShort ? nil : found)))
                }
            }
        }
        guard let thread else { return nil }
        thread.detach()
        workers.append(worker)
        return worker
    }
}
