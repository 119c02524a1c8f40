/// Checks that no more jobs work at once than their lock allows, unless one was frozen or has just lost its lock, and
/// that fencing then refuses its late writes. docs/reference/histories.md lists the functions.
package enum JobChecker {
    /// How much a history has exercised.
    package struct Coverage: Equatable, Sendable {
        /// Jobs that followed a job of another holder.
        package var handOvers = 0
        /// Those with a fault active at some time between the old job's last write and the new job's first.
        package var duringFault = 0
        package var locks = 0
        package var refusedWrites = 0
        /// Jobs that were working when their holder was cut off for more than a TTL.
        package var cutOff = 0
    }

    /// Nanoseconds for round trips and scheduling, added to the time in which a job must stop after losing its lock.
    package static let allowance: Int64 = 250_000_000
    private static let handOversPerMinute = 200
    private static let duringFaultPerMinute = 20
    private static let locksMin = 3

    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        .of { () throws(MalformedHistory) in
            let history = try JobHistory(operations)
            if let violation = history.overdue() ?? history.overlap() ?? history.fencingViolation() { return violation }
            try requireCoverage(history)
            return nil
        }
    }

    /// - Returns: `nil` if the history is malformed.
    package static func coverage(_ operations: [RecordedOperation]) -> Coverage? {
        (try? JobHistory(operations))?.coverage
    }

    private static func requireCoverage(_ history: JobHistory) throws(MalformedHistory) {
        let coverage = history.coverage
        func share(_ count: Int) -> Int { max(1, Int((Double(count) * Double(history.duration) / 60e9).rounded(.up))) }
        let needs = [
            ("hand-overs", coverage.handOvers, share(handOversPerMinute)),
            ("locks with a hand-over", coverage.locks, locksMin),
            (
                "hand-overs during a fault", coverage.duringFault,
                history.faults.isEmpty ? 0 : share(duringFaultPerMinute)
            ),
        ]
        for (what, count, needed) in needs where count < needed {
            throw MalformedHistory("too few \(what): \(count), and \(seconds(history.duration)) need \(needed)")
        }
    }
}

extension JobHistory {
    private typealias Stretch = (job: Int, time: ClosedRange<Int64>)

    fileprivate var coverage: JobChecker.Coverage {
        var coverage = JobChecker.Coverage()
        for lock in locks {
            let pairs = zip(lock, lock.dropFirst(jobs[lock[0]].limit)).map { (old: jobs[$0], new: jobs[$1]) }
                .filter { $0.old["holder"] != $0.new["holder"] }
            coverage.handOvers += pairs.count
            coverage.locks += pairs.isEmpty ? 0 : 1
            coverage.duringFault += pairs.count { old, new in
                faults.contains { $0.start <= new.first && $0.end >= min(old.last, new.first) }
            }
        }
        coverage.refusedWrites = writes.count { $0.operation.refusal != nil }
        coverage.cutOff = cuts.reduce(0) { count, cut in
            count + cutOff(by: cut).count { jobs[$0].first <= cut.start && cut.start <= jobs[$0].last }
        }
        return coverage
    }

    /// The jobs whose leases no holder could count on at the end of a cut.
    private func cutOff(by cut: Period) -> [Int] {
        jobs.indices.filter {
            jobs[$0]["route"] == cut.operation.argument["route"] && cut.start + jobs[$0].ttl < cut.end
        }
    }

    /// Finds a job that worked when its lease could have ended, whether or not it had.
    fileprivate func overdue() -> HistoryViolation? {
        for cut in cuts {
            for index in cutOff(by: cut) {
                let deadline = cut.start + jobs[index].ttl
                let late = stretches(of: index).first { $0.time.upperBound > deadline && $0.time.lowerBound < cut.end }
                guard let late else { continue }
                return violation(
                    "A holder of \(jobs[index].lock.label) was cut off at \(seconds(cut.start)), so its lease could end at "
                        + "\(seconds(deadline)), but it worked until \(seconds(late.time.upperBound)).", [index],
                    at: deadline, [cut.operation])
            }
        }
        return nil
    }

    /// Finds the earliest time at which too many jobs of a lock worked without an exception.
    fileprivate func overlap() -> HistoryViolation? {
        var crowds: [[Stretch]] = []
        for lock in locks {
            var working: [Stretch] = []
            for stretch in lock.flatMap(stretches).sorted(by: { $0.time.lowerBound < $1.time.lowerBound }) {
                working = working.filter { $0.time.upperBound > stretch.time.lowerBound } + [stretch]
                if working.count > jobs[stretch.job].limit { crowds.append(working) }
            }
        }
        func start(_ crowd: [Stretch]) -> Int64 { crowd[crowd.count - 1].time.lowerBound }
        guard let crowd = crowds.min(by: { start($0) < start($1) }) else { return nil }
        let job = jobs[crowd[0].job]
        let end = crowd.map(\.time.upperBound).min() ?? start(crowd)
        let count = job.limit == 1 && crowd.count == 2 ? "Two" : "With a limit of \(job.limit), \(crowd.count)"
        let others = crowds.count > 1 ? " This is the first of \(crowds.count) overlaps." : ""
        let time = "from \(seconds(start(crowd))) to \(seconds(end))"
        return violation(
            "\(count) jobs of \(job.lock.label) worked at once \(time).\(others)",
            crowd.map(\.job), at: start(crowd))
    }

    /// The parts of a job's work that no exception covers.
    private func stretches(of index: Int) -> [Stretch] {
        let job = jobs[index]
        var stretches: [Stretch] = []
        var start = job.first
        for exception in exceptions(for: job) where exception.lowerBound <= job.last {
            if start < exception.lowerBound { stretches.append((index, start...exception.lowerBound)) }
            start = max(start, exception.upperBound)
        }
        return start <= job.last ? stretches + [(index, start...job.last)] : stretches
    }

    private func exceptions(for job: Job) -> [ClosedRange<Int64>] {
        strikes(on: job).compactMap { exception($0, for: job) }.sorted { $0.lowerBound < $1.lowerBound }
    }

    fileprivate func fencingViolation() -> HistoryViolation? {
        var newest: [HistoryValue: Write] = [:]
        var succeeded: Set<Int> = []
        for write in writes where write.operation.outcome == .ok {
            let job = jobs[write.job]
            let before = newest[job.lock]
            func found(_ sentence: String) -> HistoryViolation {
                let pair = (before.flatMap { $0.job == write.job ? nil : [$0] } ?? []) + [write]
                return violation(
                    "At \(seconds(write.time)), the resource of \(job.lock.label) \(sentence).", pair.map(\.job),
                    at: write.time, pair.map(\.operation))
            }
            if write.operation.refusal != nil {
                if exceptions(for: job).contains(where: { $0.lowerBound <= write.time }) { continue }
                return found("refused a write of the current holder")
            }
            newest[job.lock] = write
            // A permit has no token, so its resource cannot tell an old job from a new one.
            guard let before, before.job != write.job, let token = job["token"]?.int else { continue }
            succeeded.insert(before.job)
            let other = jobs[before.job]
            let isOlder =
                job["cluster"] != nil && job["cluster"] == other["cluster"] && token <= other["token"]?.int ?? 0
            if isOlder || succeeded.contains(write.job) {
                return found("accepted a write of an old job after one of its successor")
            }
        }
        return nil
    }

    /// Adds the jobs and the fault to the sentence that states a violation.
    private func violation(
        _ sentence: String, _ indices: [Int], at time: Int64, _ writes: [RecordedOperation] = []
    ) -> HistoryViolation {
        let involved = indices.map { jobs[$0] }.sorted { $0.first < $1.first }
        var sentences = [sentence] + involved.map(\.description)
        var causes: [RecordedOperation] = []
        for job in involved {
            guard let strike = strikes(on: job).last(where: { $0.start <= time }) else { continue }
            let allowed = exception(strike, for: job).map { "an overlap until \(seconds($0.upperBound))" }
            let hit = "\(strike.name) hit \(job.name) at \(seconds(strike.start))"
            sentences.append("The fault: \(hit), which allows \(allowed ?? "no overlap").")
            causes.append(strike.operation)
        }
        if causes.isEmpty, let fault = faults.filter({ $0.start <= time }).max(by: { $0.start < $1.start }) {
            sentences.append("The last fault: \(fault.name) at \(seconds(fault.start)).")
        }
        return .of(sentences.joined(separator: " "), involved.map(\.operation) + causes + writes)
    }
}

extension JobHistory.Job {
    fileprivate var name: String { "job \(self["job"]?.label ?? "")" }

    fileprivate var description: String {
        let facts = ["shape", "token", "cluster"].compactMap { name in
            self[name].map { "\(name) \($0.text ?? $0.label)" }
        }
        return "From \(seconds(first)) to \(seconds(last)), \(name) (\(facts.joined(separator: ", "))) ran "
            + "`\(self["command"]?.text ?? "")`."
    }
}

private func seconds(_ nanoseconds: Int64) -> String {
    let milliseconds = nanoseconds / 1_000_000
    return "\(milliseconds / 1000).\(String(1000 + milliseconds % 1000).dropFirst()) s"
}
