import Foundation

/// Makes syncs slow, or holds them until the fault is healed.
struct StalledDiskNemesis: Nemesis {
    let fault: MemberDisk.Fault

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let cluster = context.cluster
        let targets = cluster.targets(.any, &random)
        try cluster.begin(fault, on: targets)
        var conditions = FaultConditions(impaired: fault == .slow ? [] : targets)
        conditions.writeTime = .seconds(2)
        return InjectedFault(
            members: targets, description: "\(fault == .slow ? "slow" : "hanging") disk on \(cluster.names(targets))",
            duration: random.duration(1...6), conditions: conditions,
            heal: { evidence("syncs held", try cluster.end(fault, on: targets)) })
    }
}

/// Slows the syncs of all members, and then kills the leader, so that an election has to succeed on slow disks.
enum SlowElectionNemesis: Nemesis {
    case fixed, erratic

    private static let fixedMilliseconds = [120, 250, 500, 1000, 2000]

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let cluster = context.cluster
        guard let delay = cluster.syncDelay else { return nil }
        let fixed = Self.fixedMilliseconds[random.below(Self.fixedMilliseconds.count)]
        let range = self == .fixed ? fixed...fixed : 10...500
        let sync = Duration.milliseconds(range.upperBound)
        eventually(within: .seconds(5)) { cluster.addresses.indices.allSatisfy(context.judge.isServing) }
        try delay.begin(milliseconds: range)
        Thread.sleep(forTimeInterval: (random.duration(0.5...2) + sync) / .seconds(1))
        let victim = cluster.leader() ?? 0
        cluster.hold([victim])
        var conditions = FaultConditions(down: [victim])
        conditions.patience = sync * 10 + .seconds(2)
        conditions.writeTime = conditions.patience
        let time = self == .fixed ? "\(fixed)" : "\(range.lowerBound) to \(range.upperBound)"
        return InjectedFault(
            members: [victim], description: "syncs of \(time) ms on all members, and killed \(cluster.names([victim]))",
            duration: .zero, conditions: conditions,
            heal: {
                let delayed = delay.end()
                try cluster.release([victim])
                return evidence("syncs delayed", delayed)
            })
    }
}

/// Refuses to let files grow, and writes until the members need space.
struct FullDiskNemesis: Nemesis {
    private static let name = "disk-full"
    private static let fillerBytes = 1 << 19

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let cluster = context.cluster
        let targets = cluster.targets(.any, &random)
        // A running member of Concord must survive, but one that another fault restarts needs space to start.
        let survivors = targets.map { target in
            let process = cluster.processID(target)
            return cluster.target is ConcordTarget && cluster.isServing(target) ? process : nil
        }
        for (target, survivor) in zip(targets, survivors) {
            cluster.allowExit(target, with: cluster.target.storageExits, for: Self.name, except: survivor)
        }
        try cluster.begin(.full, on: targets)
        // A little filler makes a snapshot due. 18 MiB also use up a preallocated log segment.
        let isExhausting = random.oneIn(3)
        var fillers = 36
        return InjectedFault(
            members: targets, description: "full disk on \(cluster.names(targets))", duration: random.duration(3...6),
            conditions: FaultConditions(impaired: targets),
            sustain: {
                Thread.sleep(forTimeInterval: 0.03)
                guard fillers > 0, isExhausting || cluster.disks[targets[0]].hits(.full) == 0 else { return }
                fillers -= 1
                _ = cluster.target.probe(port: cluster.addresses[targets[0]].clientPort, bytes: Self.fillerBytes)
            },
            heal: {
                let refused = try cluster.end(.full, on: targets)
                let others = zip(targets, survivors).filter { $1 == nil || cluster.processID($0) != $1 }.map(\.0)
                cluster.hold(others)
                for target in targets { cluster.forbidExit(target, for: Self.name) }
                try cluster.release(others)
                return evidence("calls failed with ENOSPC", refused)
            })
    }
}

/// Fails syncs and discards their data, as Linux does after a write error.
struct FailedSyncNemesis: Nemesis {
    private static let name = "fsync"

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let cluster = context.cluster
        let targets = cluster.targets(.any, &random)
        for target in targets { cluster.allowExit(target, with: cluster.target.storageExits, for: Self.name) }
        try cluster.begin(.fail, on: targets)
        return InjectedFault(
            members: targets, description: "failing syncs on \(cluster.names(targets))",
            duration: random.duration(1...3), conditions: FaultConditions(impaired: targets),
            heal: {
                cluster.hold(targets)
                let failed = try cluster.end(.fail, on: targets)
                let exits = targets.count { cluster.forbidExit($0, for: Self.name) }
                let lost = try targets.reduce(0) { try $0 + cluster.disks[$1].dropUnsynced() }
                try cluster.release(targets)
                return evidence("syncs failed", failed).map { "\($0), members stopped: \(exits), bytes lost: \(lost)" }
            })
    }
}

/// Kills members and undoes their unsynced writes, either completely or sector by sector.
struct PowerCutNemesis: Nemesis {
    let scope: FaultScope

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let cluster = context.cluster
        let targets = cluster.targets(scope, &random)
        let isTorn = random.oneIn(3)
        let duration = random.duration(0...2)
        // At a random moment a member has rarely anything to lose, so the power fails during a sync.
        try cluster.begin(.hang, on: targets)
        eventually(within: .seconds(2)) { targets.contains { cluster.disks[$0].hits(.hang) > 0 } }
        cluster.hold(targets)
        try cluster.end(.hang, on: targets)
        var lost = 0
        for target in targets { lost += try cluster.disks[target].dropUnsynced { isTorn && random.oneIn(2) } }
        return InjectedFault(
            members: targets,
            description: "power cut of \(cluster.names(targets))\(isTorn ? ", with torn writes" : "")",
            duration: duration, conditions: FaultConditions(down: targets),
            heal: {
                try cluster.release(targets)
                return evidence("unsynced bytes lost", lost)
            })
    }
}

/// Flips a bit in a stopped member's log, snapshot or vote. The member must repair it, or refuse to start.
struct RotNemesis: Nemesis {
    private static let name = "rot"
    private static let files = ["log-", "log-", "snapshot-", "vote"]

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let cluster = context.cluster
        let target = cluster.targets(.one, &random)[0]
        let file = Self.files[random.below(Self.files.count)]
        let duration = random.duration(0...1)
        cluster.hold([target])
        let disk = cluster.disks[target]
        guard let place = try disk.flipBit(inFile: file, &random) ?? disk.flipBit(inFile: "log-", &random) else {
            try cluster.release([target])
            return nil
        }
        let logged = HostTools.size(of: cluster.logFile(target))
        cluster.allowExit(target, with: [ConcordTarget.Exit.corrupt], for: Self.name)
        return InjectedFault(
            members: [target], description: "flipped a bit of \(cluster.names([target])) in \(place)",
            duration: duration,
            heal: {
                defer { cluster.forbidExit(target, for: Self.name) }
                try cluster.release([target])
                try context.require("\(cluster.names([target])) recovered from bit rot") {
                    cluster.hasExited(target, for: Self.name) || cluster.isServing(target)
                }
                if cluster.hasExited(target, for: Self.name) {
                    cluster.hold([target])
                    try context.remove(target)
                    try context.joinAgain(target)
                    return "it refused to start, and was replaced"
                }
                let log = HostTools.text(of: cluster.logFile(target), from: logged)
                return log.contains("\"recovered\"") ? "it reported the damage and recovered" : nil
            })
    }
}

extension LocalCluster {
    fileprivate func begin(_ fault: MemberDisk.Fault, on members: [Int]) throws {
        for member in members { try disks[member].begin(fault) }
    }

    /// - Returns: the number of system calls that the fault affected.
    @discardableResult
    fileprivate func end(_ fault: MemberDisk.Fault, on members: [Int]) throws -> Int {
        try members.reduce(0) { try $0 + disks[$1].end(fault) }
    }
}
