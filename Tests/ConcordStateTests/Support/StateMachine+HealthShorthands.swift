import ConcordModel
import ConcordState

extension CheckDefinition {
    static func probed(_ name: String = "p", port: UInt16 = 80, _ status: CheckStatus = .failing) -> CheckDefinition {
        let probe = Probe(kind: .tcp, host: "h", port: port, timeoutMilliseconds: 2000)
        return CheckDefinition(name: name, source: .probed(probe, ProbeSchedule()), initialStatus: status)
    }

    static func reported(_ name: String = "r", ttl: UInt64? = nil, _ status: CheckStatus = .failing) -> CheckDefinition
    {
        CheckDefinition(name: name, source: .reported(ttlMilliseconds: ttl), initialStatus: status)
    }
}

extension ServiceInstanceKey {
    /// Parses `SERVICE/ID`, or the id of an instance of `web`.
    init(_ text: String) {
        let names = text.split(separator: "/").map { Array($0.utf8) }
        self.init(service: names.count == 2 ? names[0] : Array("web".utf8), id: names[names.count - 1])
    }
}

extension Outcome {
    var rule: ServiceRule? { code == .serviceRule ? refusal?.number.flatMap { ServiceRule(rawValue: $0) } : nil }
}

/// Shorthands for instances with checks.
extension StateMachine {
    static var withHealth: StateMachine {
        var machine = StateMachine()
        _ = machine.apply(Command(operation: .raiseFeatureLevel(HealthLimits.featureLevel)))
        return machine
    }

    @discardableResult
    mutating func register(
        _ id: String, _ checks: [CheckDefinition] = [], lease: LeaseID? = nil, removeAfter: UInt64? = nil,
        document: [UInt8] = [7]
    ) -> Outcome {
        let registration = InstanceRegistration(
            lease: lease, document: document, checks: checks, removeAfterMilliseconds: removeAfter)
        return perform(.service(.registerWithHealth(ServiceInstanceKey(id), registration)))
    }

    @discardableResult
    mutating func drain(_ id: String, lease: LeaseID? = nil, _ isDraining: Bool = true) -> Outcome {
        perform(.service(.setDraining(ServiceInstanceKey(id), lease, isDraining)))
    }

    @discardableResult
    mutating func report(
        _ id: String, _ status: CheckStatus, check: String = "r", reason: String = "", lease: LeaseID? = nil
    ) -> Outcome {
        let report = CheckReport(check: check, status: status, reason: reason, lease: lease)
        return perform(.service(.report(ServiceInstanceKey(id), report)))
    }

    /// - Returns: whether the change took a revision.
    @discardableResult
    mutating func propose(_ id: String, _ kind: HealthChange.Kind) -> Bool {
        let before = revision
        return perform(.service(.changeHealth([HealthChange(ServiceInstanceKey(id), kind)]))).revision > before
    }

    /// Applies the result of a round for the current definition of a check.
    @discardableResult
    mutating func probe(_ id: String, _ status: CheckStatus, check name: String = "p", reason: String = "") -> Bool {
        propose(id, .status(check: name, definedAt: check(id, name)?.definedAt ?? .zero, status, reason: reason))
    }

    mutating func pass(_ milliseconds: UInt64) { beginEntry(epoch: epoch, clock: clock + milliseconds) }

    func check(_ id: String, _ name: String) -> HealthCheck? {
        health(of: ServiceInstanceKey(id))?.checks.first { $0.definition.name == name }
    }

    func views(of service: String = "web") -> [ServiceInstanceView] {
        guard
            case .coordination(.instances(let views)) = answer(.coordination(.instances(service: Array(service.utf8))))
        else { return [] }
        return views
    }

    /// The ids of the listed instances, each followed by `!` if only panic lists it.
    func listed(_ service: String = "web") -> [String] {
        views(of: service).filter(\.isListed).map { String(decoding: $0.id, as: UTF8.self) + ($0.isInPanic ? "!" : "") }
    }

    func changes(limit: Int = 100) -> [InstanceChange] {
        let query = Query.coordination(.serviceChanges(service: Array("web".utf8), limit: limit))
        guard case .coordination(.serviceChanges(let changes)) = answer(query) else { return [] }
        return changes
    }
}
