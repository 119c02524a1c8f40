import Foundation

/// Kills members with SIGKILL and restarts them.
struct KillNemesis: Nemesis {
    let scope: FaultScope

    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        let cluster = context.cluster
        let targets = cluster.targets(scope, &random)
        let killed = cluster.hold(targets)
        return InjectedFault(
            members: targets, description: "killed \(cluster.names(targets))", duration: random.duration(0...3),
            conditions: FaultConditions(down: targets),
            heal: {
                try cluster.release(targets)
                return evidence("processes ended", killed)
            })
    }
}

/// Pauses members with SIGSTOP and resumes them, simulating a VM migration or a long GC pause.
struct PauseNemesis: Nemesis {
    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        let cluster = context.cluster
        let targets = cluster.targets(.any, &random)
        targets.forEach(cluster.pause)
        // Pauses range from about one election timeout to longer than the workloads' lease TTLs.
        return InjectedFault(
            members: targets, description: "paused \(cluster.names(targets))", duration: random.duration(0.2...5),
            conditions: FaultConditions(down: targets),
            heal: {
                defer { targets.forEach(cluster.resume) }
                return evidence("processes seen stopped", targets.count(where: cluster.isStopped))
            })
    }
}

/// Lets members run only in short slices, as a cgroup's CPU quota does. Signals need no privileges.
struct StarvationNemesis: Nemesis {
    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        let cluster = context.cluster
        let targets = cluster.targets(.any, &random)
        let milliseconds = 50 + random.below(250)
        var stops = 0
        return InjectedFault(
            members: targets, description: "5 ms of CPU every \(milliseconds) ms for \(cluster.names(targets))",
            duration: random.duration(2...6),
            sustain: {
                targets.forEach(cluster.pause)
                Thread.sleep(forTimeInterval: Double(milliseconds) / 1000)
                stops += targets.count(where: cluster.isStopped)
                targets.forEach(cluster.resume)
                Thread.sleep(forTimeInterval: 0.005)
            }, heal: { evidence("stops seen", stops) })
    }
}

/// Lowers a member's limit of open files, and uses up the rest with idle connections.
struct DescriptorNemesis: Nemesis {
    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let cluster = context.cluster
        let target = cluster.targets(.one, &random)[0]
        try context.require("\(cluster.names([target])) served") { cluster.isServing(target) }
        guard let process = cluster.processID(target) else { return nil }
        let table = "/proc/\(process)/fd"
        /// Fails if another fault has killed the process.
        func prlimit(_ arguments: String...) -> String? {
            guard cluster.processID(target) == process else { return nil }
            return try? HostTools.run("prlimit", ["--pid", "\(process)"] + arguments)
        }
        guard let original = prlimit("--nofile", "--output=SOFT", "--noheadings") else { return nil }
        // This suffices for the member's own files, so it must survive unless it gives them to connections.
        let limit = HostTools.names(in: table).count + 16 + random.below(16)
        let isLimited = prlimit("--nofile=\(limit):") != nil
        var idle = (0..<48).compactMap { _ in try? LoopbackSocket.connecting(to: cluster.addresses[target].clientPort) }
        let isFull =
            isLimited
            && eventually(within: .seconds(1)) {
                // An idle connection becomes readable when the member closes it.
                HostTools.names(in: table).count >= limit
                    || idle.last?.wait(reading: true, until: .now + .milliseconds(20)) == true
            }
        return InjectedFault(
            members: [target], description: "limited \(cluster.names([target])) to \(limit) descriptors",
            duration: random.duration(1...5), conditions: FaultConditions(impaired: [target]),
            heal: {
                _ = prlimit("--nofile=\(original):")
                idle.removeAll()
                try context.require("\(cluster.names([target])) served again") {
                    cluster.processID(target) != process || cluster.isServing(target)
                }
                return isFull ? "it took no more connections" : nil
            })
    }
}

extension LocalCluster {
    /// Whether the kernel reports a member's process as stopped.
    func isStopped(_ index: Int) -> Bool {
        processID(index).map { HostTools.text(of: "/proc/\($0)/stat").contains(") T ") } ?? false
    }
}
