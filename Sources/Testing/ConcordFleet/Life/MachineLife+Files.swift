import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordState

// The steps that change the service files, and what the checks find.

extension MachineLife {
    // MARK: Files

    /// Gives a file new contents.
    func write(_ path: String) {
        let others = [model.disk, model.held].flatMap { $0.filter { $0.key != path }.values.flatMap(\.services) }
        guard LifeAuthor.serviceFiles.contains(path) else {
            let serviceID = chance(50) ? nil : drawAny(others.map(\.reference).sorted())
            return model.disk[path] = author.file(path, checking: serviceID)
        }
        let names = LifeAuthor.filedNames.filter { name in !others.contains { $0.name == name } }
        model.disk[path] = author.file(path, of: names)
    }

    /// Changes the ports of a file's services, and may take a check from one.
    func revise(_ path: String) {
        guard var services = model.held[path]?.services, !services.isEmpty else { return write(path) }
        for position in services.indices { services[position].port = author.newPort() }
        if chance(30) { _ = services[0].checks.popLast() }
        model.disk[path] = author.file(path, with: services)
    }

    func edit() {
        let path = draw(LifeAuthor.serviceFiles + LifeAuthor.checkFiles)
        switch cluster.random.below(4) {
        case 0: model.disk[path] = nil
        case 1: revise(path)
        default: write(path)
        }
    }

    func editAndReload() throws {
        try expect {
            edit()
            try reload()
        }
    }

    /// A file that is new stays bad for the following steps, like one that was good before.
    func spoilAndReload() throws { try spoilAndReload(draw(LifeAuthor.serviceFiles + LifeAuthor.checkFiles)) }

    func spoilAndReload(_ path: String) throws {
        try expect {
            if model.held[path] == nil { write(path) }
            model.disk[path] = (model.held[path] ?? model.disk[path]).map { author.spoil($0) }
            try reload()
        }
    }

    /// Changes the files until a start refuses none.
    func tidy() {
        for (path, file) in model.disk where file.isBad { model.disk[path] = model.held[path] }
        var next = model
        next.reload()
        for path in next.refused { model.disk[path] = nil }
    }

    func tidyAndReload() throws {
        guard !model.refused.isEmpty else { return }
        try expect {
            tidy()
            try reload()
        }
    }

    func restartAgent(stale: UInt64 = 3_600_000) throws {
        try tidyAndReload()
        try expect {
            host.killAgent()
            try startAgent(stale: stale)
        }
    }

    func startWithBadFile() throws {
        try tidyAndReload()
        guard let path = drawAny(model.held.keys.sorted()), let good = model.held[path] else { return }
        try expect {
            host.killAgent()
            model.disk[path] = author.spoil(good)
            try startAgent()
        }
        if chance(50) { try flipAny() }
        if chance(30) { try expect { try reload() } }
        try expect(in: Self.patient) {
            model.disk[path] = chance(70) ? good : nil
            try reload()
        }
    }

    /// Two files give a check the same id, and one of them is bad at a start.
    func shareIDWithBadFile() throws {
        try expect {
            model.disk = [:]
            for (path, name) in zip(LifeAuthor.serviceFiles.prefix(2), LifeAuthor.filedNames) {
                var service = author.service(name, isConsul: true)
                service.checks = [author.check([.tcp, .command], isConsul: true, id: DrawnCheck.sharedID)]
                model.disk[path] = author.file(path, with: [service])
            }
            try reload()
        }
        try startWithBadFile()
    }

    // MARK: Checks

    var checksThatRun: [DrawnCheck] {
        let common = model.machineChecks
        let own = wanted.flatMap(\.checks).filter { named in !common.contains { $0.name == named.name } }
        return (own + common).map(\.check).filter(\.isRun)
    }

    func passMachineChecks() throws { for (_, check) in model.machineChecks { try flip(check, to: .passing) } }

    func otherStatus(of check: DrawnCheck) -> CheckStatus {
        let statuses: [CheckStatus] = check.canWarn ? [.passing, .warning, .failing] : [.passing, .failing]
        return draw(statuses.filter { $0 != model.health[check.target] ?? .passing })
    }

    func flipAny() throws {
        guard let check = drawAny(checksThatRun) else { return }
        try flip(check, to: otherStatus(of: check))
    }

    /// - Returns: how many rounds the change has taken.
    @discardableResult private func flip(_ check: DrawnCheck, to status: CheckStatus) throws -> Int {
        let old = model.health[check.target] ?? .passing
        guard old != status else { return 0 }
        var rounds = 0
        for id in runs.keys { runs[id]?.count = 0 }
        try expect(in: UInt64(17 * check.interval) + 1000) {
            model.health[check.target] = status
        } reached: {
            rounds = runs.values.filter { $0.target == check.target && $0.count > 0 }.map(\.count).min() ?? 0
        }
        // Only a service in Concord's form makes a recovery wait longer.
        let mayBeDamped = wanted.contains { !$0.service.isConsul && $0.checks.contains { $0.check == check } }
        let due = status > old ? check.roundsToFall : check.roundsToRise
        guard rounds == due || rounds > due && mayBeDamped && old == .failing else {
            throw Violation("\(check) has turned from \(old) to \(status) in \(rounds) rounds, not in \(due)")
        }
        return rounds
    }

    func flap() throws {
        guard let check = drawAny(wanted.flatMap(\.service.checks).filter(\.isRun)) else { return }
        let rises = try (0..<2).map { _ in
            try flip(check, to: .failing)
            return try flip(check, to: .passing)
        }
        guard check.isConsul || rises[1] == min(2 * rises[0], 16) else {
            throw Violation("\(check) flaps, and recovers in \(rises) rounds")
        }
    }

    /// Steady health writes nothing, and neither does a repetition of what the cluster has. Just the right checks run.
    func rest() throws {
        try tidyAndReload()
        try cluster.pass(1000)
        let (revision, machine) = (judge.lastChange, stored)
        try expect {
            switch cluster.random.below(3) {
            case 0: try reload()
            case 1: for name in model.remembered.sorted() { try registerAgain(name) }
            default:
                host.killAgent()
                try cluster.pass(cluster.random.below(ttl / 2))
                try startAgent()
            }
        }
        let began = cluster.now
        try cluster.pass(1600)
        let (ran, due) = (
            runs.values.filter { $0.at >= began }.map(\.target).sorted(), checksThatRun.map(\.target).sorted()
        )
        guard ran == due else { throw Violation("the agent runs the checks \(ran), not \(due)") }
        guard judge.lastChange == revision, stored == machine else {
            throw Violation("a machine at rest has taken a revision")
        }
    }
}
