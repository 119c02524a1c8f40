import ConcordBytes
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordState

/// Hosts without agents, each with a service of its own that the members probe. Twice, half of those that are alive fall
/// silent, or one more. See "Panic" in docs/reference/services.md.
package final class ProbedHosts {
    private let cluster: FleetCluster
    private var alive: [String]
    private var silent: Set<String> = []

    /// The rounds until the check falls, and two more in which the leader hears from the others.
    private static let promise: UInt64 = 7000

    /// - Returns: the problem, if there is one.
    package static func run(seed: UInt64) -> String? {
        do {
            let cluster = try FleetCluster(seed: seed)
            defer { cluster.end() }
            try ProbedHosts(cluster).run()
            return nil
        } catch {
            return "seed \(seed), probed hosts: \(error)"
        }
    }

    private init(_ cluster: FleetCluster) {
        self.cluster = cluster
        alive = (0..<2 + cluster.random.below(5)).map { "host\($0)" }
    }

    private func run() throws {
        for host in alive {
            let probe = Probe(kind: .tcp, host: host, port: 80, timeoutMilliseconds: 300)
            let schedule = ProbeSchedule(intervalMilliseconds: 1000, fall: 2, rise: 1)
            let registration = InstanceRegistration(
                lease: nil, document: Array("{}".utf8),
                checks: [CheckDefinition(name: "up", source: .probed(probe, schedule))])
            try cluster.perform(
                .service(.registerWithHealth(ServiceInstanceKey(service: Array(host.utf8), id: [0x31]), registration)))
        }
        try pass(1500, keeping: [])
        for _ in 0..<2 {
            let victims = alive.prefix(alive.count / 2 + Int(cluster.random.below(2)))
            let isPartition = victims.count >= 2 && 2 * victims.count > alive.count
            silent.formUnion(victims)
            if !isPartition { alive.removeFirst(victims.count) }
            try pass(Self.promise, keeping: alive)
            guard listed == alive else { throw Violation("of the probed hosts, \(listed) are listed, not \(alive)") }
            silent.subtract(alive)
            if isPartition { try pass(2500, keeping: alive) }
        }
    }

    private var listed: [String] {
        var budget = StepBudget(steps: StepBudget.unlimited)
        guard case .coordination(.registry(let all)) = cluster.state.answer(.coordination(.registry), &budget) else {
            return []
        }
        return all.filter(\.instance.isListed).map { String(decoding: $0.service, as: UTF8.self) }.filter {
            $0.hasPrefix("host")
        }
    }

    private func pass(_ milliseconds: UInt64, keeping hosts: [String]) throws {
        for _ in 0..<milliseconds / 100 {
            for member in cluster.scripted.members {
                for (id, probe, _) in exchange(&member.probes, with: []) {
                    let result: ProbeResult =
                        silent.contains(probe.host)
                        ? .unanswered(.unreachable, reason: "") : .answered(.passing, reason: "")
                    member.inputs.append(.probed(id, result))
                }
            }
            try cluster.pass(100)
            guard !Set(hosts).isSubset(of: listed) else { continue }
            throw Violation("while \(silent.sorted()) are silent, only \(listed) of \(hosts) are listed")
        }
    }
}
