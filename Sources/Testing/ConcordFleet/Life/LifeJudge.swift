import ConcordModel
import ConcordReference
import ConcordScripted
import ConcordState

/// Follows the instances of the machine through every revision, on their way from one state of the model to the next.
struct LifeJudge {
    /// What may happen on the way.
    enum Leeway {
        /// An instance that stays healthy stays listed, and no other appears.
        case nothing
        /// Healthy instances may be missing for a while.
        case gaps
        case anything
    }

    var before: [LifeInstance] = []
    var leeway = Leeway.nothing
    private(set) var rows: [String: LifeRow] = [:]
    private(set) var machineStatuses: [String: CheckStatus] = [:]
    private(set) var revision = Revision.zero
    /// The latest revision of an instance that exists.
    private(set) var lastChange = Revision.zero
    private var boot: UInt64?
    /// Parsing is slow.
    private var documents: [[UInt8]: JSON] = [:]

    mutating func follow(_ state: StateMachine, towards wanted: [LifeInstance]) throws {
        // Once the cluster knows of a boot, nothing from before it is an excuse.
        let current = state.machine(named: Array("m1".utf8))?.machine.identity?.boot
        let earlier = current == boot ? rows : [:]
        boot = current
        read(state)
        guard leeway != .anything else { return }
        for key in Set(rows.keys).union(earlier.keys).sorted() where rows[key]?.isListed != earlier[key]?.isListed {
            let (old, new) = (before.first { $0.key == key }, wanted.first { $0.key == key })
            // Such a check changes its id when another service gains or loses one.
            guard ![old, new].contains(where: { $0?.row.checks[DrawnCheck.sharedID] != nil }) else { continue }
            let added = new?.checks.filter { old?.has($0) != true } ?? []
            if rows[key]?.isListed == true {
                guard new?.row.isListed != true, !added.contains(where: \.check.startsPassing) else { continue }
                throw Violation("\(key) has appeared as \(text(rows[key])), but should be \(text(new?.row))")
            }
            guard leeway == .nothing, old?.row.isListed == true, new?.row.isListed == true, added.isEmpty else {
                continue
            }
            throw Violation("\(key) has become \(text(rows[key])), although it has stayed healthy")
        }
    }

    func difference(from wanted: [LifeInstance]) -> String? {
        if let wrong = wanted.first(where: { rows[$0.key] != $0.row }) {
            return "\(wrong.key) is \(text(rows[wrong.key])), not \(wrong.row)"
        }
        return rows.keys.sorted().first { key in !wanted.contains { $0.key == key } }.map { "\($0) should be gone" }
    }

    private func text(_ row: LifeRow?) -> String { row?.description ?? "absent" }

    private mutating func read(_ state: StateMachine) {
        var budget = StepBudget(steps: StepBudget.unlimited)
        guard case .coordination(.registry(let all)) = state.answer(.coordination(.registry), &budget) else { return }
        revision = state.revision
        lastChange = all.map(\.instance.revision).max() ?? .zero
        rows = [:]
        machineStatuses = [:]
        let machine = state.answer(.coordination(.machine(name: Array("m1".utf8))), &budget)
        if case .coordination(.machine(let view?)) = machine {
            for check in view.instances.filter(\.key.isNodeCheck).flatMap(\.checks) {
                machineStatuses[check.definition.name] = check.status ?? check.definition.initialStatus
            }
        }
        for registered in all {
            let (view, health) = (registered.instance, registered.instance.health)
            let isSilent = health?.silentSince != nil
            var checks = machineStatuses.mapValues { isSilent ? .unreachable : $0 }
            for check in health?.checks ?? [] {
                let name = check.definition.name
                let isShared = name.hasPrefix(DrawnCheck.sharedID) && checks[DrawnCheck.sharedID] == nil
                checks[isShared ? DrawnCheck.sharedID : name] = isSilent ? .unreachable : check.status
            }
            rows[String(decoding: registered.service + [0x2F] + view.id, as: UTF8.self)] = LifeRow(
                document: document(in: view.document), checks: checks, isDraining: view.isDraining, isSilent: isSilent,
                isListed: view.isListed)
        }
    }

    private mutating func document(in bytes: [UInt8]) -> JSON {
        if let known = documents[bytes] { return known }
        let whole = JSON(parsing: bytes[...])
        var members = ["weight": JSON.number(1)]
        for name in ["address", "port", "tags", "metadata", "weight"] { members[name] = whole?[name] ?? members[name] }
        documents[bytes] = .object(members)
        return .object(members)
    }
}
