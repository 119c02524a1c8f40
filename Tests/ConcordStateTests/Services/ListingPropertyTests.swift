import ConcordBytes
import ConcordModel
import ConcordState
import Testing

/// Compares listings and counts with a plain model of permanent instances that have a probed and a reported check.
@Suite struct ListingPropertyTests {
    private struct Instance {
        var probed = CheckStatus.failing
        var hasResult = false
        var reported = CheckStatus.passing
        var isDraining = false
        var unreachableSince: UInt64?

        var isHealthy: Bool { probed.isGood && reported.isGood }
    }

    private struct World {
        var machine = StateMachine.withHealth
        var instances: [String: Instance] = [:]
        var percent = 1

        mutating func step(_ random: inout SeededRandom) {
            let id = "\(["a", "a-b"][Int(random.below(2))])/\(random.below(4))"
            let old = instances[id]
            switch random.below(16) {
            case 0...2:
                machine.register(
                    id, [.probed(), .reported("r", ttl: 1000, .passing)], document: [UInt8(random.below(2))])
                instances[id] = old ?? Instance()
            case 3:
                _ = machine.perform(.service(.deregister(ServiceInstanceKey(id), nil)))
                instances[id] = nil
            case 4:
                let isDraining = random.chance(percent: 40)
                machine.drain(id, isDraining)
                instances[id]?.isDraining = isDraining
            case 5:
                let status: CheckStatus = random.chance(percent: 30) ? .failing : .warning
                machine.report(id, status)
                instances[id]?.reported = status
            case 6:
                percent = [0, 1, 50, 51, 100][Int(random.below(5))]
                machine.set(.servicePanicPercent, UInt64(percent))
            case 7:
                machine.pass(1_200_000)
                machine.propose(id, .endGrace)
                if let since = old?.unreachableSince, machine.clock - since >= 3_600_000 {
                    instances[id]?.unreachableSince = nil
                }
            default:
                let statuses: [CheckStatus] = [.passing, .passing, .warning, .unreachable, .unreachable, .failing]
                let status = statuses[Int(random.below(6))]
                machine.probe(id, status)
                if status != .unreachable || old?.probed != .failing || old?.hasResult == false {
                    instances[id]?.probed = status
                }
                instances[id]?.hasResult = true
            }
            guard let new = instances[id], let old else { return }
            if new.probed != .unreachable || new.reported == .failing {
                instances[id]?.unreachableSince = nil
            } else if old.isHealthy, !old.isDraining {
                instances[id]?.unreachableSince = machine.clock
            }
        }

        func expected(_ service: String) -> (listed: [String], view: ServiceView?) {
            let all = instances.filter { $0.key.hasPrefix(service + "/") }.sorted { $0.key < $1.key }
            let undrained = all.filter { !$0.value.isDraining }
            let healthy = undrained.count { $0.value.isHealthy }
            let isLow = Double(healthy) < Double(percent * undrained.count) / 100
            let listed = undrained.filter { $0.value.isHealthy || isLow && $0.value.unreachableSince != nil }
            let view = ServiceView(
                name: Array(service.utf8), instancesCount: listed.count, unhealthyCount: undrained.count - healthy,
                isInPanic: listed.count > healthy)
            return (listed.map { $0.key.suffix(1) + ($0.value.isHealthy ? "" : "!") }, all.isEmpty ? nil : view)
        }

        func agrees(with machine: StateMachine) -> Bool {
            let views = ["a-b", "a"].compactMap { expected($0).view }
            let undrained = instances.values.filter { !$0.isDraining }
            return ["a", "a-b"].allSatisfy { machine.listed($0) == expected($0).listed }
                && machine.answer(.coordination(.services)) == .coordination(.services(views))
                && machine.servicesInPanicCount == views.count(where: \.isInPanic)
                && machine.probedChecksCount == instances.count
                && machine.drainingInstancesCount == instances.count - undrained.count
                && machine.hiddenLeasesCount == instances.values.count { $0.reported.isGood }
                && CheckStatus.allCases.allSatisfy { status in
                    machine.instancesCount(status) == undrained.count { max($0.probed, $0.reported) == status }
                }
        }
    }

    @Test func `listings and counts agree with the model, also after a reload`() throws {
        var panics = 0
        for seed in 0..<UInt64(Sweep.size(40, short: 6)) {
            var (world, random) = (World(), SeededRandom(seed: seed))
            for step in 0..<300 {
                world.step(&random)
                panics += world.machine.servicesInPanicCount
                if step % 100 == 99 { world.machine = try world.machine.reloaded() }
                try #require(world.agrees(with: world.machine), "seed \(seed), step \(step)")
            }
            expectConsistent(world.machine)
        }
        #expect(panics > Sweep.scaled(100))
    }

    @Test func `a damaged value is stored, listed, reloaded and removed without a trap`() throws {
        var machine = StateMachine.withHealth
        machine.register("a", [.probed("p", .passing), .reported("r", ttl: 1000, .passing)], removeAfter: 1000)
        machine.probe("a", .unreachable, reason: "é")
        let value = try #require(machine.node("services/web/a")?.value)
        let key = ServiceInstanceKey("b").key
        var random = SeededRandom(seed: 1)
        for position in value.indices {
            var changed = value
            changed[position] ^= 1 << UInt8(random.below(8))
            for damaged in [changed, Array(value[..<position])] {
                var copy = machine
                _ = copy.perform(.put(PutOperation(key: key, value: damaged, needsParent: false)))
                copy.pass(HealthLimits.panicGraceMilliseconds)
                _ = (
                    copy.views().map(\.health), copy.changes(), copy.probe("b", .failing), copy.propose("b", .endGrace)
                )
                let reloaded = try copy.reloaded()
                _ = copy.perform(.delete(DeleteOperation(key: key)))
                try #require(reloaded.views().first == machine.views().first || reloaded.listed().contains("b"))
                try #require(copy.listed() == ["a!"] && copy.probedChecksCount == 1 && copy.hiddenLeasesCount == 1)
            }
        }
    }

    @Test func `an image below feature level 4 must not hold the new value`() throws {
        var (source, machine) = (StateMachine.withHealth, StateMachine.withLeases)
        source.register("a")
        let node = try #require(source.node("services/web/a"))
        _ = machine.perform(.put(PutOperation(key: node.key, value: node.value, needsParent: false)))
        #expect(throws: StateImageError.self) { try machine.reloaded() }
    }
}
