import ConcordChecker
import ConcordHarness
import Foundation

/// Checks that leases survive leader failures, and expire on time once renewals stop.
struct LeasesTrial {
    private static let root = "/trials/leases"
    /// Each batch uses one thread.
    private static let batchesMax = 16
    private static let freezeTime = Duration.seconds(3)

    let leasesCount: Int
    let ttl: Duration
    let lateMax: Duration
    let killsCount: Int

    func run(on cluster: TrialCluster, _ random: RunRandom, _ report: inout TrialReport) throws {
        var random = random
        let client = MemberClient(cluster.ports)
        _ = try client.answer(to: .directory(Self.root))
        let nodes = (0..<leasesCount).map { "\(Self.root)/\($0)" }
        let size = (leasesCount + Self.batchesMax - 1) / Self.batchesMax
        let batches = stride(from: 0, to: leasesCount, by: size).enumerated().map { number, start in
            LeaseBatch(
                number, nodes: Array(nodes[start..<min(leasesCount, start + size)]), ttl: ttl, ports: cluster.ports)
        }
        let threads = RunThreads()
        let end = RunSignal()
        for batch in batches { threads.start("leases") { batch.run(until: end) } }
        defer { end.set() }
        try waitUntil("all leases were granted", within: .seconds(300)) {
            if let failure = batches.compactMap(\.failure).first { throw RunError(failure) }
            return batches.allSatisfy(\.isGranted)
        }
        for _ in 0..<killsCount {
            try cluster.replaceLeader(after: random.duration(0...1))
            // Wait long enough for a lease to expire if the new leader fails to renew it.
            Thread.sleep(forTimeInterval: ttl * 1.2 / .seconds(1))
        }
        let frozen = try cluster.leader()
        cluster.members.pause(frozen)
        Thread.sleep(forTimeInterval: Self.freezeTime / .seconds(1))
        cluster.members.resume(frozen)
        try cluster.waitUntilReady()
        Thread.sleep(forTimeInterval: ttl * 1.2 / .seconds(1))

        let before = try client.revision()
        let observers = cluster.ports.map { EndObserver(Self.root, after: before, port: $0) }
        let watching = RunThreads()
        let isOver = RunSignal()
        for observer in observers { watching.start("ends") { observer.run(until: isOver) } }
        end.set()
        threads.join()
        let deadline = ContinuousClock.now + ttl * 2 + lateMax + .seconds(10)
        while ContinuousClock.now < deadline, observers.contains(where: { $0.ends.count < leasesCount }) {
            Thread.sleep(forTimeInterval: 0.05)
        }
        isOver.set()
        watching.join()
        let renewalsCount = batches.map(\.renewalsCount).reduce(0, +)
        report.add("leases", "\(leasesCount) of \(ttl.secondsText), \(renewalsCount) renewals of \(size) at a time")
        report.add("leaders", "\(killsCount) killed, one paused for \(Self.freezeTime.secondsText)")
        summarizeLosses(batches, &report)
        summarizeEnds(batches, observers, cluster, &report)
        let left = try client.answer(to: .init("GET", "/v1/leases")).document["leases"]?.list ?? []
        if !left.isEmpty { report.addViolation("unrenewed leases remain, such as \(left[0].json)") }
    }

    private func summarizeLosses(_ batches: [LeaseBatch], _ report: inout TrialReport) {
        let losses = batches.map(\.losses)
        let early = losses.flatMap(\.early)
        report.add("while renewed", "\(early.count) ended early")
        report.addViolations("leases ended within a TTL of a renewal", early)
        let unrenewed = losses.map(\.unrenewed).reduce(0, +)
        if unrenewed > 0 {
            report.addInconclusive("\(unrenewed) leases ended after no member had renewed them for a TTL")
        }
        for failure in batches.compactMap(\.failure) { report.addViolation(failure) }
    }

    private func summarizeEnds(
        _ batches: [LeaseBatch], _ observers: [EndObserver], _ cluster: TrialCluster, _ report: inout TrialReport
    ) {
        for (memberAddress, observer) in zip(cluster.members.addresses, observers) {
            let ends = observer.ends
            var (first, last) = (Duration.seconds(1_000_000), Duration.zero)
            var (early, late, missing) = ([String](), [String](), [String]())
            for batch in batches {
                guard let renewal = batch.last else { continue }
                for node in batch.nodes {
                    guard let end = ends[node] else {
                        missing.append(node)
                        continue
                    }
                    first = min(first, end - renewal.sent)
                    last = max(last, end - renewal.answered)
                    if end - renewal.sent < ttl { early.append(node) }
                    if end - renewal.answered > ttl + lateMax { late.append(node) }
                }
            }
            report.add(
                "ends at \(memberAddress.name)",
                "\(ends.count) nodes gone, \(first.secondsText) to \(last.secondsText) after the last renewal")
            report.addViolations("leases ended early according to \(memberAddress.name)", early)
            report.addViolations("leases ended late according to \(memberAddress.name)", late)
            report.addViolations("nodes outlived their leases at \(memberAddress.name)", missing)
            if let failure = observer.failure {
                report.addInconclusive("the watch on \(memberAddress.name) stopped: \(failure)")
            }
        }
    }
}
