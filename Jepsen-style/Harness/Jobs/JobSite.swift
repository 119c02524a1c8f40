import ConcordChecker
import Foundation
import Glibc
import Synchronization

/// Everything around the cluster in a run with jobs: the holders, their resources, and the proxies in between.
final class JobSite: Sendable {
    private struct State {
        var startsByShape: [JobShape: Int] = [:]
        /// The locks whose jobs a fault is hitting.
        var claimed: Set<JobLock> = []
        /// The latest holder of each client, and the clients that may start no further one.
        var holders: [Int: JobHolder] = [:]
        var closed: Set<Int> = []
        var failures: [String] = []
    }

    /// A member that takes longer to answer a read counts as unreachable.
    private static let probeTime = Duration.milliseconds(250)
    /// A shape that never worked in this many starts is broken, and not just unlucky.
    private static let futileStartsMax = 10

    let programs: JobPrograms
    let locks: [JobLock]
    let ledger: Mutex<JobLedger>
    /// One for each route, or none if the holders talk to the members directly.
    let proxies: [ClientProxy]
    /// It is `nil` if the holders have neither TLS nor tokens. Each route is a seat.
    let access: LibraryAccess?
    let rebuildsCount = Atomic(0)
    /// The lock of each client. Every lock has one more client than it admits.
    private let seats: [JobLock]
    private let clientsCount: Int
    private let routesCount: Int
    private let cluster: LocalCluster
    private let recorder: HistoryRecorder
    private let directory: String
    private let log: FileHandle
    private let state = Mutex(State())
    private let isOver = RunSignal()
    private let threads = RunThreads()

    init(
        _ options: RunOptions, access: LibraryAccess?, cluster: LocalCluster, recorder: HistoryRecorder,
        directory: String
    ) throws {
        self.access = access
        clientsCount = options.clientsCount
        self.cluster = cluster
        self.recorder = recorder
        self.directory = directory
        programs = try JobPrograms(options, directory: directory)
        log = try LocalCluster.appending("\(directory)/holders.log")
        ledger = Mutex(JobLedger(recorder, stride: options.clientsCount + 1))
        locks = JobLock.all(of: options.workload)
        seats = JobLock.seats(of: options.workload)
        routesCount = options.library == nil ? 2 : options.clientsCount
        let hasProxies = options.library != nil || options.kinds.contains { $0.needs.contains(.holderProxy) }
        proxies = try (0..<(hasProxies ? routesCount : 0)).map { route in
            let random = RunRandom(seed: options.seed, stream: UInt64(3000 + route))
            return try ClientProxy(to: cluster.addresses.map(\.clientPort), random, tls: access?.tls)
        }
    }

    /// Neighbours share a lock, so one route being cut leaves each lock with a client on another.
    func route(of client: Int) -> Int { client % routesCount }

    /// The ID that the first member to answer reports.
    var clusterID: String? { cluster.firstAnswer(to: "/v1/cluster")?.document["cluster_id"]?.text }

    func start() throws {
        guard let clusterID else { throw RunError("the cluster did not report its ID") }
        ledger.withLock { $0.admit(clusterID, continuesTokens: true) }
        threads.start("resources") { [self] in
            while !isOver.wait(for: .milliseconds(40)) { ledger.withLock { $0.advance() } }
        }
    }

    /// Called before the first fault.
    func startProbes() {
        for address in cluster.addresses { threads.start("probe") { self.probe(address) } }
    }

    /// - Returns: `nil` if the run is over, the client is closed, no shape fits its lock, or the start failed.
    func startHolder(for client: WorkloadClient) -> JobHolder? {
        guard !state.withLock({ $0.closed.contains(client.index) }) else { return nil }
        let lock = seats[client.index % seats.count]
        guard let shape = programs.shapes.filter({ $0.fits(lock) }).randomElement(using: &client.random) else {
            return nil
        }
        let route = route(of: client.index)
        let ports = proxies.isEmpty ? cluster.addresses.map(\.clientPort) : proxies[route].ports
        let plan = JobPlan(
            lock: lock, shape: shape, milliseconds: Int.random(in: lock.workMilliseconds, using: &client.random),
            checks: !shape.isWrapped && client.random.oneIn(2))
        let number = state.withLock { state in
            state.startsByShape[shape, default: 0] += 1
            return state.startsByShape.values.reduce(0, +)
        }
        // The reaper kills a holder that starts while the run is being interrupted.
        guard !isOver.isSet else { return nil }
        do {
            let holder = try JobHolder(
                number, client: client.index, route: route, plan, programs,
                ports: ports.shuffled(using: &client.random), credentials: access?.environment(of: route),
                directory: directory, log: log)
            state.withLock { state in
                state.holders[client.index] = holder
                if state.closed.contains(client.index) { holder.process.signal(SIGKILL) }
            }
            ledger.withLock { $0.follow(holder) }
            return holder
        } catch {
            state.withLock { $0.failures = ["a holder could not be started: \(error)"] }
            return nil
        }
    }

    /// Kills all holders and completes the history.
    /// - Returns: what makes the run inconclusive.
    @discardableResult
    func end() -> [String] {
        state.withLock { state in
            guard !isOver.isSet else { return state.failures }
            isOver.set()
            threads.join()
            // The history ends first, since killing wrappers and jobs one by one could make overlaps.
            ledger.withLock { ledger in
                ledger.advance(isFinal: true)
                state.failures += ledger.failure.map { [$0] } ?? []
                for (shape, count) in state.startsByShape
                where count >= Self.futileStartsMax && !ledger.workingShapes.contains(shape) {
                    state.failures.append("no job of the shape \(shape.rawValue) worked; see holders.log")
                }
            }
            if !MarkedProcess.killAll(in: directory) {
                state.failures.append("some processes of jobs could not be killed")
            }
            for proxy in proxies { proxy.stop() }
            recorder.noteFaults()
            LibraryCommand.removeFiles(in: directory)
            return state.failures
        }
    }

    // MARK: Faults

    /// Records something that is over, as an operation that the checker can read.
    func note(
        _ function: String, _ fields: KeyValuePairs<String, HistoryValue?>, on lock: JobLock? = nil, from start: Int64,
        to end: Int64? = nil
    ) {
        recorder.note(function, .object(fields), key: lock?.path, from: start, to: end)
    }

    /// Returns the jobs that have written in the last quarter of a second.
    func working(on lock: JobLock) -> [JobLedger.Job] {
        ledger.withLock { ledger in
            let since = recorder.time - 250_000_000
            ledger.advance()
            return ledger.jobs.filter { $0.holder.lock == lock && $0.last > since }
        }
    }

    func clients(of lock: JobLock) -> [Int] { (0..<clientsCount).filter { seats[$0 % seats.count] == lock } }

    /// Kills the holders of these clients but one, and starts no others until `reopen`.
    func close(_ clients: [Int], sparing spared: JobHolder) {
        state.withLock { state in
            state.closed.formUnion(clients)
            for holder in clients.compactMap({ state.holders[$0] }) where holder !== spared {
                holder.process.signal(SIGKILL)
            }
        }
    }

    func reopen(_ clients: [Int]) { state.withLock { $0.closed.subtract(clients) } }

    /// Reserves a lock for one fault until `unclaim`, and returns whether it was free.
    func claim(_ lock: JobLock) -> Bool { state.withLock { $0.claimed.insert(lock).inserted } }

    func unclaim(_ lock: JobLock) { state.withLock { _ = $0.claimed.remove(lock) } }

    /// Records the times in which a member served no linearizable read, which excuse a holder for noticing a loss late.
    private func probe(_ address: LocalCluster.MemberAddress) {
        let http = HTTPClient()
        var outage: Int64?
        repeat {
            let sent = recorder.time
            let reply = http.send(.init("GET", "/v1/kv/probe"), to: address.clientPort, within: Self.probeTime)
            if case .refused("not_found", _) = reply.effect {
                if let outage { note("outage", ["member": .text(address.name)], from: outage) }
                outage = nil
            } else if outage == nil {
                outage = sent
            }
        } while !isOver.wait(for: .milliseconds(100))
        if let outage { note("outage", ["member": .text(address.name)], from: outage) }
    }
}
