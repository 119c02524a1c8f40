import ConcordChecker

/// The workload `watch`, whose watchers are programs of a library.
struct LibraryWatchWorkload: Workload {
    /// A short fault leaves a watch within this history, and a long one does not.
    fileprivate static let historyRevisions: Int64 = 100

    /// It is `nil` if a history is only checked.
    let site: LibrarySite?
    private let writers = WatchWorkload(isVaried: true)

    init(site: LibrarySite?) { self.site = site }

    var problems: [String] { (site?.problems ?? []) + writers.problems }

    func prepare(_ client: WorkloadClient) throws {
        let settings = HistoryValue.object(["history_revisions_max": .int(Self.historyRevisions)])
        try client.prepare("PUT", "/v1/cluster/settings", body: .object(["settings": settings]))
        try writers.prepare(client)
        try site?.requireWorkingProgram()
    }

    func actor(_ index: Int) -> any WorkloadActor {
        guard let site, WatchWorkload.isWatcher(index) else { return writers.actor(index) }
        return LibraryWatcher(site, writers)
    }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        guard history.hasAnswer("event", with: "events") else { return .unknown("no watch delivered a change") }
        return ResumedWatchChecker.check(history.operations)
    }
}

/// Records what a program prints as one stream for each full state.
private final class LibraryWatcher: WorkloadActor {
    private let site: LibrarySite
    private let writers: WatchWorkload
    private var program: LibraryProcess?
    /// The latest revision that this program has printed.
    private var reached: Int64?
    private var connectionsCount = 0

    init(_ site: LibrarySite, _ writers: WatchWorkload) {
        self.site = site
        self.writers = writers
    }

    func step(_ client: WorkloadClient) {
        guard let program else {
            program = site.start(["watch", WatchWorkload.root], in: client.index)
            reached = nil
            return client.wait(.milliseconds(100))
        }
        switch site.receive(from: program, within: .milliseconds(100)) {
        case .line(let line): if !record(try? HistoryValue(json: line), client) { site.reject(line, of: program) }
        case .silence: break
        case .end: self.program = nil
        }
    }

    func finish(_ client: WorkloadClient) {
        while writers.lastRevision == nil { step(client) }
        let last = writers.lastRevision ?? 0
        let deadline = ContinuousClock.now + WatchWorkload.catchUpTime
        while reached ?? -1 < last, !site.isBroken {
            guard .now < deadline else {
                return writers.report(
                    "the watch of client \(client.index) stayed at revision \(reached ?? 0), and did not reach \(last)")
            }
            step(client)
        }
    }

    /// - Returns: whether the line follows the protocol.
    private func record(_ line: HistoryValue?, _ client: WorkloadClient) -> Bool {
        guard let line, let revision = line["revision"]?.int else { return false }
        let opened = site.proxy(of: client.index)?.connectionsCount ?? 0
        let isResumed = exchange(&connectionsCount, with: opened) != opened
        if let nodes = Self.rows(line["state"], of: 2) {
            let history = reached.map { _ in HistoryValue.int(LibraryWatchWorkload.historyRevisions) }
            let watch = HistoryValue.object(["scope": .text("subtree"), "initial": .bool(true), "history": history])
            client.perform("watch", key: WatchWorkload.root, watch, isPaced: false) { .ok() }
            for node in nodes {
                let node = HistoryValue.object(["path": node[0], "value": node[1]])
                client.deliver("event", .object(["type": .text("initial"), "node": node]))
            }
            client.deliver("event", .object(["type": .text("synced"), "revision": .int(revision)]))
        } else if let changes = Self.rows(line["changes"], of: 3), reached != nil {
            let events = changes.map { HistoryValue.object(["type": $0[0], "path": $0[1], "value": $0[2]]) }
            client.deliver(
                "event",
                .object([
                    "type": .text("events"), "revision": .int(revision), "events": .list(events),
                    "resumed": isResumed ? .bool(true) : nil,
                ]))
        } else {
            return false
        }
        reached = revision
        return true
    }

    private static func rows(_ value: HistoryValue?, of length: Int) -> [[HistoryValue]]? {
        guard let rows = value?.list?.map({ $0.list ?? [] }) else { return nil }
        return rows.allSatisfy { $0.count == length } ? rows : nil
    }
}
