import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordState

// Rules of services that depend on long times or on rare combinations.
extension StateScenario {
    /// An instance becomes unreachable, outlasts its grace, fails and is removed.
    func checkServices() throws {
        let (name, start) = (instance("Web.App"), random.below(1000))
        try must(register(name, [healthCheck("p", isProbed: true)]))
        let definedAt = state.revision
        func changes(_ kind: HealthChange.Kind, at clock: UInt64) throws -> Bool {
            setClock(clock)
            return try must(.service(.changeHealth([HealthChange(name, kind)]))) == 1
        }
        func status(_ status: CheckStatus) -> HealthChange.Kind {
            .status(check: "p", definedAt: definedAt, status, reason: "why")
        }
        try require(try changes(status(.unreachable), at: start), "a status is ignored")
        try aside {
            let before = state.revision
            try set(.servicePanicPercent, 0)
            try must(put("/a"))
            let subjects = ["services", "services/Web.App", "services/db", "/b"].map { WatchSubject.subtree(path($0)) }
            for (since, isWoken) in [(before, true), (before.next, false)] {
                let found =
                    subjects.map { state.hasChanged($0, since: since) } + [state.subjectsChanged(since: since) == nil]
                try expect(found, [isWoken, isWoken, false, false, isWoken], "the watchers of a change of panic")
            }
            try require(try reloaded().hasChanged(subjects[1], since: before), "a change of panic was forgotten")
        }
        let end = start + 3_600_000
        try require(try !changes(.endGrace, at: end - 1) && state.servicesInPanicCount == 1, "a grace ends early")
        try require(try changes(.endGrace, at: end) && state.servicesInPanicCount == 0, "a grace does not end")
        try require(try changes(status(.failing), at: end), "a status is ignored")
        try aside {
            try expect(state.service(labelled: bytes("web-app")), name.service, "the service of a label")
            try must(register(instance("web.app")))
            try expect(state.service(labelled: bytes("web-app")), bytes("web-app"), "the service of an ambiguous label")
            let (found, next) = state.checkedInstances(after: nil, limit: 1)
            let rest = state.checkedInstances(after: next, limit: 2)
            try require(found.map(\.0) == [name] && next == name && rest.found.isEmpty && rest.next == nil, "\(rest)")
        }
        try require(
            try !changes(.remove, at: end + 4999) && changes(.remove, at: end + 5000), "a removal is not on time")
        let statuses = [CheckStatus.unreachable, .failing].map {
            InstanceChange.Kind.status(check: "p", $0, reason: "why")
        }
        let limit = 1 + below(4)
        try expect(state.checkChangesCount, 2, "the changes of status")
        try expect(
            state.statusChanges(after: .zero, limit: limit).map(\.change.kind), Array(statuses.prefix(limit)),
            "statuses")
        let answer = state.answer(.coordination(.serviceChanges(service: name.service, limit: limit)))
        guard case .coordination(.serviceChanges(let found)) = answer else { throw Violation("\(answer)") }
        let kinds: [InstanceChange.Kind] = [.removed(.ttl), statuses[1], statuses[0], .registered]
        try expect(found.map(\.kind), Array(kinds.prefix(limit)), "the changes of a service")
    }

    /// A grace lasts for as long as some check is unreachable, whatever else happens to the instance.
    func checkGrace() throws {
        let (name, node, start) = (instance("web"), bytes("n"), 1 + random.below(1000))
        var registration = ConsulRegistration(node: node)
        registration.serviceID = name.id
        registration.instance = ConsulRegistration.Instance(name, document: [])
        registration.checks = ["p", "q"].map { healthCheck($0, isProbed: true) }
        try must(.consul(.register(registration)))
        let definedAt = state.revision
        func report(_ status: CheckStatus) -> Operation {
            .service(.changeHealth([HealthChange(name, .status(check: "p", definedAt: definedAt, status, reason: ""))]))
        }
        setClock(start)
        try must(report(.unreachable))
        setClock(start + 1)
        registration.instance?.document = filler(1)
        let cases: [(Operation, UInt64?)] = [
            (.consul(.register(registration)), start), (.consul(.deregister(node: node, .check(bytes("q")))), start),
            (.consul(.deregister(node: node, .check(bytes("p")))), nil), (report(.passing), nil),
        ]
        for (operation, since) in cases {
            try aside {
                try must(operation)
                try expect(state.health(of: name).map(\.unreachableSince), .some(since), "the grace after \(operation)")
            }
        }

        // An image may hold any node below the services' prefix.
        let value = state.node(name.key)?.value ?? []
        try must(putUncounted("services/web/", value))
        try must(putUncounted("services/web/2", value.prefix(1) + [8] + value.dropFirst(2)))
        try expect(
            StepBudget.without { budget in
                var count = 0
                try state.forEachConsulInstance(of: .all, &budget) { _, _, _ in count += 1 }
                return count
            }, 1,
            "the instances among malformed nodes")
    }
}
