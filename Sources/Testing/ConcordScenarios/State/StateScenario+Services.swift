import ConcordBytes
import ConcordModel
import ConcordState

// Rules that depend on long times or on rare combinations.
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

    /// Only a caller who may write all that a lease owns may revoke it.
    func checkRightsOnLease() throws {
        try must(.consul(createConsulSession(5000)))
        let session = ConsulSessionID(lease: LeaseID(state.revision.rawValue), secret: 5)
        let (node, lock) = (draw(StateScenario.paths), draw(StateScenario.paths))
        try must(.consul(.transaction([ConsulStep(.lock, bytes("key"), session: session)])))
        try must(put(node, 0, .lease(session.lease)))
        try must(acquire(lock, session.lease))
        try must(.access(.initialize(id: bytes("first"), digest: filler(32), .closed)))
        try must(.access(.setRole(AccessRole(name: [1], rights: []))))
        try must(.access(.createToken(id: [2], .digest(filler(32)), TokenSettings(roles: [[1]]))))
        for _ in 0..<12 {
            let rights = (0..<8).map { _ in
                Right(draw([.kv, .locks]), draw(Right.Level.allCases), path(draw(StateScenario.paths + ["/"])))
            }
            let prefix = draw(["k", "key", "key", "keys"])
            let others = [Right(.leases, .write), Right(.consul, .write, path(prefix))]
            try must(.access(.setRole(AccessRole(name: [1], rights: rights + others))))
            let isAllowed = [(Right.Scope.kv, node), (.locks, lock)].allSatisfy { scope, name in
                rights.contains { $0.scope == scope && $0.level != .read && (name + "/").hasPrefix($0.prefix ?? "") }
            }
            let caller = Principal(token: [2], digest: filler(32))
            let denial = state.denial(of: .lease(.revoke(session.lease)), tokens: [], to: caller, clock: 0)
            let expected = isAllowed && prefix != "keys" ? nil : AccessDenial.forbidden(Right(.leases, .admin))
            try expect(denial, expected, "revoking \(node) and \(lock) with \(rights)")
        }
    }
}
