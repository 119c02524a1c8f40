/// Checks the programs that keep an instance registered and follow its service, against lookups that the harness made
/// itself. docs/reference/histories.md lists the functions.
package enum RegistrationChecker {
    /// How much a history has exercised.
    package struct Coverage: Equatable, Sendable {
        /// Undisturbed lookups of an instance that was listed before.
        package var steady = 0
        /// Instances that were listed again after they had been missing.
        package var returns = 0
        /// Undisturbed drains.
        package var drains = 0
        /// Changes of the list that a follower reached.
        package var followed = 0
    }

    /// Nanoseconds beyond a TTL without a fault, after which a listed instance has a lease that its library counts on.
    package static let recovery: Int64 = 1_000_000_000

    /// Nanoseconds of calm in which a follower must reach a list. The end of a long poll would bring it later anyway.
    fileprivate static let followingTime: Int64 = 10_000_000_000

    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        .of { () throws(MalformedHistory) in
            let services = try FollowedService.all(in: operations)
            if let violation = services.compactMap(\.violation).first { return violation }
            let coverage = coverage(of: services)
            let losesLeases = ["library-cut", "library-pause", "late-token", "error-pages"].contains(
                where: operations.hasFault)
            let needs = [
                (!services.isEmpty && services.allSatisfy(\.isSettled), "the final state of a service was not read"),
                (coverage.followed > 0, "no follower saw a change"),
                (coverage.drains > 0, "no drain was undisturbed"),
                (coverage.returns > 0 || !losesLeases, "no instance had to be registered again"),
            ]
            for (isMet, reason) in needs where !isMet { throw MalformedHistory(reason) }
            return nil
        }
    }

    /// - Returns: `nil` if the history is malformed.
    package static func coverage(_ operations: [RecordedOperation]) -> Coverage? {
        (try? FollowedService.all(in: operations)).map(coverage(of:))
    }

    private static func coverage(of services: [FollowedService]) -> Coverage {
        func sum(_ part: (Coverage) -> Int) -> Int { services.reduce(0) { $0 + part($1.coverage) } }
        return Coverage(
            steady: sum(\.steady), returns: sum(\.returns), drains: sum(\.drains), followed: sum(\.followed))
    }
}

/// Replays the operations on one service, which one process has recorded, up to the first violation.
private struct FollowedService {
    private struct Lookup {
        let operation: RecordedOperation
        let time: Int64
        let ids: Set<HistoryValue>
        /// Since when nothing had disturbed the cluster or the two programs.
        let calmSince: Int64
    }

    /// The instance of the latest registering program.
    private struct Instance {
        let start: RecordedOperation
        let id: HistoryValue
        let ttl: Int64
        let drainPeriod: Int64
        var wasListed = false
        var drain: (operation: RecordedOperation, time: Int64)?
        var stop: (operation: RecordedOperation, time: Int64)?

        func isSteady(at time: Int64, calmSince: Int64) -> Bool {
            time - calmSince >= ttl + RegistrationChecker.recovery
        }
    }

    private(set) var coverage = RegistrationChecker.Coverage()
    private(set) var violation: HistoryViolation?
    private(set) var isSettled = false
    private var lookups: [Lookup] = []
    private var instance: Instance?
    private var everRegistered: Set<HistoryValue> = []
    /// The instances that the harness has removed for good.
    private var removed: Set<HistoryValue> = []
    /// The follower's latest list, and the removed instances that it has dropped.
    private var shown: (operation: RecordedOperation, ids: Set<HistoryValue>)?
    private var dropped: Set<HistoryValue> = []
    /// The first lookup of the current list, if the follower does not have that list.
    private var unreached: Lookup?
    private var lastReached: Set<HistoryValue>?

    static func all(in operations: [RecordedOperation]) throws(MalformedHistory) -> [FollowedService] {
        var services: [FollowedService] = []
        var indices: [HistoryValue: Int] = [:]
        for operation in operations.sorted(by: { $0.invoked < $1.invoked }) {
            guard let key = operation.key, operation.outcome != .fail else { continue }
            let index = indices[key] ?? services.count
            indices[key] = index
            if index == services.count { services.append(FollowedService()) }
            guard services[index].violation == nil else { continue }
            let violation = try services[index].apply(operation)
            services[index].violation = violation
        }
        return services
    }

    private mutating func apply(_ operation: RecordedOperation) throws(MalformedHistory) -> HistoryViolation? {
        let id = operation.argument["id"] ?? .null
        switch operation.function {
        case "register": everRegistered.insert(id)
        case "deregister": if operation.isAcknowledged { removed.insert(id) }
        case "instance-start":
            everRegistered.insert(id)
            instance = Instance(
                start: operation, id: id, ttl: try Self.duration("ttl_ms", in: operation.argument, operation),
                drainPeriod: try Self.duration("drain_ms", in: operation.argument, operation))
        case "instance-drain": instance?.drain = (operation, try Self.time(of: operation))
        case "instance-stop": instance?.stop = (operation, try Self.time(of: operation))
        case "instance-kill": instance = nil
        case "follow":
            shown = nil
            unreached = nil
        case "event": return show(try Self.ids(in: operation), operation)
        case "lookup" where operation.outcome == .ok:
            let time = try Self.time(of: operation)
            let calm = try Self.duration("calm_ms", in: operation.result, operation)
            return look(
                Lookup(operation: operation, time: time, ids: try Self.ids(in: operation), calmSince: time - calm))
        case "settle": return settle(operation)
        default: break
        }
        return nil
    }

    private mutating func show(_ ids: Set<HistoryValue>, _ operation: RecordedOperation) -> HistoryViolation? {
        let before = shown
        shown = (operation, ids)
        if let id = ids.subtracting(everRegistered).map(\.label).min() {
            return .of("a follower showed \(id), which nobody had registered", [operation])
        }
        if let id = ids.intersection(dropped).map(\.label).min() {
            let involved = [before?.operation, operation].compactMap { $0 }
            return .of("a follower went back to a list with \(id), after one in which it was removed", involved)
        }
        dropped.formUnion((before?.ids ?? []).subtracting(ids).intersection(removed))
        return nil
    }

    private mutating func look(_ lookup: Lookup) -> HistoryViolation? {
        defer { lookups.append(lookup) }
        if lookup.ids == shown?.ids, lookup.ids != lastReached {
            coverage.followed += lastReached == nil ? 0 : 1
            lastReached = lookup.ids
        }
        unreached = lookup.ids == shown?.ids ? nil : unreached?.ids == lookup.ids ? unreached : lookup
        if let unreached, lookup.time - max(unreached.time, lookup.calmSince) >= RegistrationChecker.followingTime {
            return lag(behind: unreached, at: lookup.operation)
        }
        guard let instance else { return nil }
        if instance.drain != nil { return judgeDrain(of: instance, after: lookup) }
        let isListed = lookup.ids.contains(instance.id)
        self.instance?.wasListed = instance.wasListed || isListed
        guard let before = lookups.last, instance.wasListed else { return nil }
        guard before.ids.contains(instance.id) else {
            coverage.returns += isListed ? 1 : 0
            return nil
        }
        guard instance.isSteady(at: before.time, calmSince: lookup.calmSince) else { return nil }
        coverage.steady += 1
        if isListed { return nil }
        return .of(
            "the instance \(instance.id.label) left the list although nothing had disturbed it",
            [instance.start, before.operation, lookup.operation])
    }

    /// The first lookup after the stop shows whether the drain was disturbed.
    private mutating func judgeDrain(of drained: Instance, after lookup: Lookup) -> HistoryViolation? {
        guard let drain = drained.drain, let stop = drained.stop else { return nil }
        instance = nil
        guard drained.isSteady(at: drain.time, calmSince: lookup.calmSince) else { return nil }
        coverage.drains += 1
        // A library may count the period from its request, so half of it is left for that request.
        let latest = stop.time - drained.drainPeriod / 2
        guard let late = (lookups + [lookup]).last(where: { $0.time > latest && $0.ids.contains(drained.id) }) else {
            return nil
        }
        return .of(
            "the instance \(drained.id.label) was still listed \(max(0, stop.time - late.time) / 1_000_000) ms before "
                + "its server stopped, with a drain period of \(drained.drainPeriod / 1_000_000) ms",
            [drained.start, drain.operation, late.operation, stop.operation])
    }

    /// Judges the state in which the harness has given up waiting, long after the last fault.
    private mutating func settle(_ operation: RecordedOperation) -> HistoryViolation? {
        guard let truth = lookups.last else { return nil }
        isSettled = true
        if let instance, let drain = instance.drain, instance.stop == nil {
            return .of("the drain of \(instance.id.label) never ended", [instance.start, drain.operation, operation])
        }
        if let instance, instance.drain == nil, !truth.ids.contains(instance.id) {
            let what = instance.wasListed ? "did not return to the list" : "was never listed"
            return .of("the instance \(instance.id.label) \(what)", [instance.start, truth.operation, operation])
        }
        return shown?.ids == truth.ids ? nil : lag(behind: truth, at: operation)
    }

    private func lag(behind truth: Lookup, at operation: RecordedOperation) -> HistoryViolation {
        func text(_ ids: Set<HistoryValue>) -> String { "[\(ids.map(\.label).sorted().joined(separator: ", "))]" }
        return .of(
            "a follower stayed at \(shown.map { text($0.ids) } ?? "no list"), while the service had \(text(truth.ids))",
            [shown?.operation, truth.operation, operation].compactMap { $0 })
    }

    private static func ids(in operation: RecordedOperation) throws(MalformedHistory) -> Set<HistoryValue> {
        guard let ids = operation.result["ids"]?.list else {
            throw MalformedHistory("\(operation.function) at \(operation.invoked) has no list \"ids\"")
        }
        return Set(ids)
    }

    private static func time(of operation: RecordedOperation) throws(MalformedHistory) -> Int64 {
        guard let time = operation.invokedTime, (0...JobHistory.never).contains(time) else {
            throw MalformedHistory("\(operation.function) at \(operation.invoked) has no valid time")
        }
        return time
    }

    /// Reads a field in milliseconds, and returns nanoseconds.
    private static func duration(
        _ name: String, in value: HistoryValue, _ operation: RecordedOperation
    ) throws(MalformedHistory) -> Int64 {
        let milliseconds = try operation.requireInteger(name, value[name])
        guard (0...JobHistory.never / 1_000_000).contains(milliseconds) else {
            throw MalformedHistory("\(operation.function) at \(operation.invoked) has an impossible \"\(name)\"")
        }
        return milliseconds * 1_000_000
    }
}
