import Glibc

/// Crashes or freezes the machine on which a scheduled job has just begun to work.
enum RunNemesis: String, Nemesis {
    case kill = "run-kill"
    case freeze = "run-freeze"

    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        var run: (number: Int, process: MarkedProcess)?
        eventually(within: .seconds(ScheduleSite.periodSeconds + 1)) {
            run = context.schedule?.freshRun()
            return run != nil || context.end.isSet
        }
        guard let run else { return nil }
        let processes = run.process.freeze()
        let killed = self == .kill ? processes.count { Glibc.kill($0, SIGKILL) == 0 } : 0
        return InjectedFault(
            members: [], description: "\(rawValue): attempt \(run.number)",
            // Most freezes outlast the lease, and some the period.
            duration: self == .kill ? .zero : random.duration(1...7),
            heal: {
                guard self == .freeze else { return evidence("processes killed", killed) }
                let isStopped = run.process.isStopped
                for process in processes { _ = Glibc.kill(process, SIGCONT) }
                return evidence("runs seen stopped", isStopped ? 1 : 0)
            })
    }
}
