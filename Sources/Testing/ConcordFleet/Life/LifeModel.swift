import ConcordModel
import ConcordReference

/// What the cluster has of an instance.
struct LifeRow: Equatable, CustomStringConvertible {
    let document: JSON
    /// The statuses by name. Those of a silent instance mean nothing, and are all `unreachable` here.
    let checks: [String: CheckStatus]
    let isDraining: Bool
    let isSilent: Bool
    let isListed: Bool

    var description: String {
        let flags = [(isListed, "listed"), (isDraining, "draining"), (isSilent, "silent")].filter(\.0).map(\.1)
        return "\(flags) \(checks.map { "\($0)=\($1)" }.sorted()) \(document)"
    }
}

/// An instance that should exist.
struct LifeInstance {
    let service: DrawnService
    let isFromFile: Bool
    let checks: [(name: String, check: DrawnCheck)]
    let row: LifeRow

    var key: String { service.key }

    func has(_ named: (name: String, check: DrawnCheck)) -> Bool { checks.contains { $0 == named } }
}

/// What is true of one machine, and what docs/reference/agent.md makes of it.
struct LifeModel {
    struct Report: Hashable {
        let key: String
        let name: String
        let target: Int
    }

    var address = "10.2.0.1"
    var rack = 1
    var isAway = false
    var departure: String?
    var isInMaintenance = false
    var drained: Set<String> = []

    var disk: [String: DrawnFile] = [:]
    /// The versions that count.
    private(set) var held: [String: DrawnFile] = [:]
    /// The files that the latest reading must refuse.
    private(set) var refused: Set<String> = []
    /// A file whose good version only an earlier run of the agent has read.
    private var forgotten: String?

    /// By name.
    var programs: [String: DrawnService] = [:]
    var remembered: Set<String> = []

    /// By target; the others pass.
    var health: [Int: CheckStatus] = [DrawnCheck.lost.target: .failing]
    /// The checks with a TTL that no longer have their initial status.
    var reports: [Report: CheckStatus] = [:]

    // MARK: Files

    mutating func reload() {
        refused = []
        held = held.filter { disk[$0.key] != nil }
        if forgotten.flatMap({ disk[$0] })?.isBad != true { forgotten = nil }
        for path in LifeAuthor.serviceFiles + LifeAuthor.checkFiles {
            guard let file = disk[path] else { continue }
            let references = held.filter { $0.key != forgotten }.values.flatMap(\.services).map(\.reference)
            if file.isBad || file.serviceID.map(references.contains) == false {
                refused.insert(path)
            } else {
                held[path] = file
            }
        }
    }

    /// At most one file may be bad, and the others must then be as they were.
    mutating func restartAgent() {
        forgotten = disk.first { $0.value.isBad }?.key
        remembered = []
        reload()
    }

    // MARK: Instances

    var instances: [LifeInstance] {
        let files = held.sorted { $0.key < $1.key }
        var all = programs.sorted { $0.key < $1.key }.map { instance($1, isFromFile: false, checks(of: $1)) }
        for (path, file) in files {
            for service in file.services {
                var checks = checks(of: service)
                for (other, separate) in files where separate.serviceID == service.reference {
                    guard let check = separate.check, let id = check.id else { continue }
                    checks.append((service.isConsul ? id : "file:\(id)", other == forgotten ? .lost : check))
                }
                if path == forgotten { checks = checks.map { ($0, $1.kind == .command ? .lost : $1) } }
                all.append(instance(service, isFromFile: true, checks))
            }
        }
        return all
    }

    /// The checks of the whole machine. They count among those of every instance.
    var machineChecks: [(name: String, check: DrawnCheck)] {
        held.sorted { $0.key < $1.key }.compactMap { path, file in
            guard file.serviceID == nil, let check = file.check, let id = check.id else { return nil }
            return (id, path == forgotten ? .lost : check)
        }
    }

    var machineStatuses: [String: CheckStatus] {
        Dictionary(uniqueKeysWithValues: machineChecks.map { ($0.name, health[$0.check.target] ?? .passing) })
    }

    private func checks(of service: DrawnService) -> [(name: String, check: DrawnCheck)] {
        (service.checks + (service.addedCheck.map { [$0] } ?? [])).enumerated().map { position, check in
            (check.id ?? "service:\(service.consulID)" + (service.checks.count > 1 ? ":\(position + 1)" : ""), check)
        }
    }

    private func instance(_ service: DrawnService, isFromFile: Bool, _ own: [(name: String, check: DrawnCheck)])
        -> LifeInstance
    {
        let checks = own + machineChecks
        var statuses: [String: CheckStatus] = [:]
        for (name, check) in checks {
            let reported = reports[Report(key: service.key, name: name, target: check.target)]
            let status =
                check.kind == .ttl ? reported ?? (check.startsPassing ? .passing : .failing) : health[check.target]
            statuses[name] = isAway ? .unreachable : status ?? .passing
        }
        let isDraining = isInMaintenance || drained.contains(service.key)
        let row = LifeRow(
            document: service.document(address: address), checks: statuses, isDraining: isDraining, isSilent: isAway,
            isListed: !isDraining && !isAway && !statuses.values.contains(.failing))
        return LifeInstance(service: service, isFromFile: isFromFile, checks: checks, row: row)
    }

    func reports(of instances: [LifeInstance]) -> [Report] {
        instances.flatMap { instance in
            instance.checks.filter { $1.kind == .ttl }.map { Report(key: instance.key, name: $0, target: $1.target) }
        }
    }

    mutating func failReports(of instances: [LifeInstance]) {
        for report in reports(of: instances) { reports[report] = .failing }
    }

    /// Drops what is known about instances and checks that are gone.
    mutating func keepOnly(_ instances: [LifeInstance]) {
        let known = Set(reports(of: instances))
        reports = reports.filter { known.contains($0.key) }
        drained.formIntersection(instances.map(\.key))
        remembered.formIntersection(programs.keys)
    }
}
