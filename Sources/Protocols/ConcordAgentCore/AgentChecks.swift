package import ConcordModel
internal import ConcordReplica
package import ConcordServiceFiles

/// Decides when the checks of a machine run, and which changes of status its agent reports.
///
/// Invariant: a check has one run at a time, and the result of an earlier definition finds no check.
package struct AgentChecks {
    package enum Work: Equatable, Sendable {
        case probe(Probe)
        case command(ServiceFile.Command)
    }

    private struct Name: Hashable {
        var instance: ServiceInstanceKey
        var check: String
    }

    private struct Check {
        let name: Name
        let definition: CheckDefinition
        let work: Work
        let schedule: ProbeSchedule
        /// What the cluster has; `nil` before the first result.
        var status: CheckStatus?
        var streak = CheckStreak()
        var dueAt: UInt64
        var isRunning = false
        var hasJustFailed = false
        /// Whether it began while its instance waited to be checked.
        var isTrial: Bool
    }

    private var checks: [ProbeID: Check] = [:]
    private var ids: [Name: ProbeID] = [:]
    private var lastID: UInt64 = 0

    package init() {}

    package var nextDeadline: UInt64 { checks.values.filter { !$0.isRunning }.map(\.dueAt).min() ?? .max }

    /// Follows the cluster's view. A program runs only if the agent's own files name it, whatever the cluster says.
    package mutating func adopt(
        _ instances: [MachineView.Instance], commands: [ServiceInstanceKey: [ServiceFile.Command]], now: UInt64
    ) {
        var kept: [ProbeID: Check] = [:]
        for instance in instances {
            for stated in instance.checks {
                let definition = stated.definition
                let command = commands[instance.key]?.first { $0.check == definition.name }
                let (work, schedule): (Work, ProbeSchedule)
                switch (definition.source, command) {
                case (.local(let probe, let probed), _): (work, schedule) = (.probe(probe), probed)
                case (.reported(nil), let command?): (work, schedule) = (.command(command), command.schedule)
                default: continue
                }
                let name = Name(instance: instance.key, check: definition.name)
                if let id = ids[name], var check = checks[id], check.work == work, check.schedule == schedule,
                    check.isTrial || !instance.isSilent
                {
                    // The cluster keeps no record of a first result that only confirms a good initial status.
                    let isConfirmed = check.status == definition.initialStatus && definition.initialStatus.isGood
                    let isAwaited = instance.isSilent && check.status == nil
                    if stated.status != nil || !isConfirmed, !isAwaited { check.status = stated.status }
                    check.isTrial = instance.isSilent
                    kept[id] = check
                    continue
                }
                // The status of a silent instance is from before, so the first result replaces it at once.
                lastID += 1
                kept[ProbeID(lastID)] = Check(
                    name: name, definition: definition, work: work, schedule: schedule,
                    status: instance.isSilent ? nil : stated.status,
                    dueAt: now + (command?.isLeaving == true ? schedule.intervalMilliseconds : 0),
                    isTrial: instance.isSilent)
            }
        }
        checks = kept
        ids = Dictionary(kept.map { ($1.name, $0) }) { first, _ in first }
    }

    /// Makes the checks of silent instances start afresh, because their results may be from before the silence.
    mutating func endTrials() { for id in checks.keys { checks[id]?.isTrial = false } }

    /// The instances with a check whose first result the cluster has yet to learn of.
    var unchecked: Set<ServiceInstanceKey> { Set(checks.values.filter { $0.status == nil }.map(\.name.instance)) }

    /// In the order in which they began, so that a seed decides the order of the work.
    private var sorted: [(key: ProbeID, value: Check)] { checks.sorted { $0.key.rawValue < $1.key.rawValue } }

    package mutating func takeDue(now: UInt64) -> [(id: ProbeID, work: Work)] {
        sorted.filter { !$1.isRunning && $1.dueAt <= now }.map { id, check in
            checks[id]?.isRunning = true
            checks[id]?.dueAt = now + check.schedule.intervalMilliseconds
            return (id, check.work)
        }
    }

    /// No partition lies between an agent and its own machine, so a target that is out of reach is `failing`.
    package mutating func record(_ result: ProbeResult, of id: ProbeID) {
        checks[id]?.isRunning = false
        guard var finding = Finding(result) else { return }
        if finding.status == .unreachable { finding.status = .failing }
        checks[id]?.streak.add(finding)
        checks[id]?.hasJustFailed = !finding.status.isGood
    }

    /// The worst status of each instance that does not pass, whether or not the cluster has learned of it.
    var troubles: [ServiceInstanceKey: CheckStatus] {
        let found = checks.values.compactMap { check -> (ServiceInstanceKey, CheckStatus)? in
            let status = check.streak.change(from: check.status, check.schedule)?.status ?? check.status
            return status.map { (check.name.instance, $0) }
        }
        return Dictionary(found.filter { $1 != .passing }, uniquingKeysWith: max)
    }

    /// The instances with a check whose latest run has failed.
    var failingNow: [ServiceInstanceKey] { checks.values.filter(\.hasJustFailed).map(\.name.instance) }

    /// The instances with a check of which the cluster has no good result.
    var notGood: [ServiceInstanceKey] { checks.values.filter { $0.status?.isGood != true }.map(\.name.instance) }

    /// The instances with a check that has turned good, while the cluster takes it for failing.
    var recoveries: [ServiceInstanceKey] {
        checks.values.filter {
            $0.status?.isGood == false && $0.streak.change(from: $0.status, $0.schedule)?.status.isGood == true
        }.map(\.name.instance)
    }

    /// The changes that the cluster has yet to learn of.
    package var reports: [MachineReport] {
        sorted.compactMap { _, check in
            check.streak.change(from: check.status, check.schedule).map {
                MachineReport(
                    check.name.instance, CheckReport(check: check.name.check, status: $0.status, reason: $0.reason))
            }
        }
    }

    package mutating func reported(_ reports: [MachineReport], now: UInt64) {
        for entry in reports {
            guard let id = ids[Name(instance: entry.instance, check: entry.report.check)], var check = checks[id] else {
                continue
            }
            let isGood = entry.report.status.isGood
            if check.status?.isGood == !isGood { check.streak.turned(good: isGood, check.definition, now: now) }
            check.status = entry.report.status
            checks[id] = check
        }
    }
}
