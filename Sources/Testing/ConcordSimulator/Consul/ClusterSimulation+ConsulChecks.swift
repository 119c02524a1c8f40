import ConcordModel
import ConcordState

// Replays the committed log on `ConsulModel`, and compares everything that Consul's clients were told with it.

/// The model after every revision, and what each transaction in the log must have been told.
private struct ConsulPast {
    struct Version {
        var model = ConsulModel()
        /// The revision of the last change of each key, and of each service by its name in lower case.
        var keyChanges: [String: UInt64] = [:]
        var serviceChanges: [String: UInt64] = [:]
    }

    /// By revision.
    var versions = [Version()]
    var current = Version()
    var transactions: [(steps: [ConsulStep], result: ConsulModel.Result, before: UInt64)] = []

    var revision: UInt64 { UInt64(versions.count - 1) }

    mutating func commit(services names: [String?] = []) {
        for key in current.model.touched { current.keyChanges[key] = revision + 1 }
        for case let name? in names { current.serviceChanges[name.lowercased()] = revision + 1 }
        versions.append(current)
        _ = current.model.run([], index: 0)
    }

    func versions(at revisions: ClosedRange<UInt64>) -> [(revision: UInt64, version: Version)] {
        revisions.clamped(to: 0...revision).map { ($0, versions[Int($0)]) }
    }
}

extension ClusterSimulation {
    func checkConsulClients() {
        var past = replayOnConsulModel()
        var sent = consul.calls.compactMap { if case .steps(let steps, _) = $0.request { steps } else { nil } }
        for (steps, _, _) in past.transactions {
            guard let position = sent.firstIndex(of: steps) else {
                return problem("\(steps) was applied more often than sent")
            }
            sent.remove(at: position)
        }
        for call in consul.calls where problems.isEmpty && !call.isUnanswered {
            guard let wrong = check(call, &past) else { continue }
            problem(
                "\(wrong): \(call.request.http) at \(call.invokedAt) µs, in \(call.revisions) → \(call.status) at \(call.index) \(call.body)"
            )
        }
    }

    private func replayOnConsulModel() -> ConsulPast {
        var past = ConsulPast()
        forEachCommittedCommand { committed, state in
            guard problems.isEmpty, !committed.outcome.replayed, committed.outcome.refusalCode == nil else { return }
            let index = past.revision + 2
            switch committed.command.operation {
            case .consul(.transaction(let steps)):
                let result = past.current.model.run(steps, index: index)
                past.transactions.append((steps, result, past.revision))
                if result.isDelayed { coverage.reached(.consulLockDelayed) }
                if result.failed.count > 1 { coverage.reached(.consulTransactionFailed) }
                if !past.current.model.touched.isEmpty { past.commit() }
            case .consul(.createSession(let session)):
                past.current.model.begin(session, lease: LeaseID(past.revision + 1))
                past.commit()
            case .consul(.destroySession(let id)):
                if past.current.model.end(id, index: index, clock: state.clock) { past.commit() }
            case .lease(.expire(let leases)):
                let sessions = past.current.model.sessions.keys.filter { leases.contains($0.lease) }
                let ending = Set(committed.expired + sessions.map(\.lease))
                for lease in ending.sorted(by: { $0.rawValue < $1.rawValue }) {
                    if let id = sessions.first(where: { $0.lease == lease }) {
                        past.current.model.end(id, index: past.revision + 2, clock: state.clock)
                    }
                    if !past.current.model.touched.isEmpty { coverage.reached(.consulSessionExpired) }
                    past.commit()
                }
                // The leases of other protocols may have emptied containers.
                while ending.count > sessions.count, past.revision < state.revision.rawValue { past.commit() }
            case let operation:
                if operation == .expireNodes { past.current.model.endDelays(clock: state.clock) }
                let names = past.current.model.apply(operation)
                while past.revision < state.revision.rawValue { past.commit(services: names) }
            }
            guard past.revision != state.revision.rawValue else { return }
            problem("the model is at revision \(past.revision) after \(committed.command) → \(committed.outcome)")
        }
        return past
    }

    private func check(_ call: ConsulExchange, _ past: inout ConsulPast) -> String? {
        let models = past.versions(at: call.revisions).map(\.version.model)
        func require(_ complaint: String, _ holds: (ConsulModel) -> Bool) -> String? {
            models.contains(where: holds) ? nil : complaint
        }
        switch call.request {
        case .read(let subject, let known, let wait, let isStale):
            return check(call, subject, known, wait, isStale: isStale, past)
        case .steps(let steps, _) where !steps.contains(where: \.verb.isWrite):
            return require("no revision has this result") { model in
                var model = model
                return call.shows(model.run(steps, index: 0))
            }
        case .steps(let steps, _):
            let match = past.transactions.firstIndex {
                $0.steps == steps && call.revisions.contains($0.before) && call.shows($0.result)
            }
            guard let match else {
                return "the log has \(past.transactions.filter { $0.steps == steps }.map { ($0.before, $0.result) })"
            }
            past.transactions.remove(at: match)
            return nil
        case .createSession(let seconds, let deletes, let delay):
            let id = call.document.messages(-1, "all").first.flatMap { ConsulSessionID(uuid: $0.text("ID")) }
            return require("the session is not as asked for") { model in
                guard let session = id.flatMap({ model.sessions[$0] }) else { return false }
                return session.deletesKeys == deletes && session.lockDelayMilliseconds == delay
                    && (seconds == 0
                        ? session.leaseMilliseconds > 1 << 40 : session.leaseMilliseconds == 2000 * seconds)
            }
        case .renew(let id):
            return require("the session's life is another") { ($0.sessions[id] != nil) == (call.status == 200) }
        case .destroy(let id):
            return require("the session is still there") { $0.sessions[id] == nil && call.status == 200 }
        case .register(let id, let name, let port):
            return require("the service is not there") {
                $0.services[id]?.name == name && $0.services[id]?.port == port
            }
        case .report(let id, let isPassing):
            // The check is looked up before the report is made, so a service that gets a new name meanwhile may be missed.
            guard call.status == 200 || Set(models.map { $0.services[id]?.name }).count == 1 else { return nil }
            return require("the status is another") {
                $0.services[id]?.isPassing == (call.status == 200 ? isPassing : nil)
            }
        case .maintain(let id, let isOn):
            return require("the maintenance is another") {
                $0.services[id]?.isInMaintenance == (call.status == 200 ? isOn : nil)
            }
        case .deregister(let id):
            return require("the service is still there") { $0.services[id] == nil && call.status == 200 }
        }
    }

    private func check(
        _ call: ConsulExchange, _ subject: ConsulRequest.Subject, _ known: UInt64, _ wait: UInt64, isStale: Bool,
        _ past: ConsulPast
    ) -> String? {
        let shown = call.lines(of: subject)
        let changes = past.versions(at: (isStale ? 0 : call.revisions.lowerBound)...call.revisions.upperBound)
            .compactMap { revision, version in
                let (lines, change) = version.view(of: subject)
                return lines == shown && change < call.index && call.index <= revision + 1 ? change : nil
            }
        guard !changes.isEmpty else { return "no revision has this result and index" }
        if !changes.contains(call.index - 1) {
            guard consul.hasShortHistory else { return "the index has moved without a change" }
            coverage.reached(.consulIndexGuessed)
        }
        guard known > 0, known <= call.revisions.lowerBound + 1, !isStale else { return nil }
        let waited = call.returnedAt - call.invokedAt
        guard call.index <= known else {
            if call.index > call.revisions.lowerBound + 1 { coverage.reached(.consulQueryWoken) }
            return nil
        }
        coverage.reached(.consulQueryTimedOut)
        return plan.hasTrueClocks && !call.isHindered && waited + 2000 < wait * 980 ? "the query did not wait" : nil
    }
}

extension ConsulModel {
    /// Applies an operation of the catalog, and returns the names of the services that it concerns.
    fileprivate mutating func apply(_ operation: Operation) -> [String?] {
        func text(_ bytes: some Collection<UInt8>) -> String { String(decoding: bytes, as: UTF8.self) }
        switch operation {
        case .consul(.register(let registration)):
            guard let id = registration.serviceID.map(text), let instance = registration.instance else { return [] }
            let (old, name) = (services[id]?.name, text(instance.name.service))
            services[id, default: Service(name: name, port: 0)].name = name
            services[id]?.port = WireMessage(json: instance.document)?.number(-1, "port") ?? 0
            return [old, name]
        case .consul(.deregister(_, .service(let id)?)): return [services.removeValue(forKey: text(id))?.name]
        case .consul(.maintain(_, let id?, let reason)):
            services[text(id)]?.isInMaintenance = reason != nil
            return [services[text(id)]?.name]
        case .service(.report(let instance, let report)):
            let id = instance.id.contains(UInt8(ascii: "%")) ? "s/1" : "s"
            services[id]?.isPassing = report.status == .passing
            return [services[id]?.name]
        default: return []
        }
    }
}

extension ConsulPast.Version {
    /// What a read shows, and the revision of its last change.
    fileprivate func view(of subject: ConsulRequest.Subject) -> (lines: [String], change: UInt64) {
        switch subject {
        case .key(let key): return (model.keys[key].map { [$0.line(key)] } ?? [], keyChanges[key] ?? 0)
        case .prefix(let prefix):
            return (model.lines(below: prefix), keyChanges.filter { $0.key.hasPrefix(prefix) }.values.max() ?? 0)
        case .service(let name):
            let listed = model.services.filter {
                $1.name.lowercased() == name.lowercased() && $1.isPassing && !$1.isInMaintenance
            }
            return (listed.map { "\($0) \($1.name) \($1.port)" }.sorted(), serviceChanges[name.lowercased()] ?? 0)
        }
    }
}

extension ConsulExchange {
    /// Whether the client has learned nothing. Only the errors about a missing session or check are answers.
    fileprivate var isUnanswered: Bool {
        status == 0 || status == 429
            || status == 500 && !body.hasPrefix("invalid session") && !body.hasPrefix("CheckID")
    }

    fileprivate func lines(of subject: ConsulRequest.Subject) -> [String] {
        guard case .service = subject else { return document.messages(-1, "all").map(\.entryLine) }
        return document.messages(-1, "all").flatMap { $0.messages(-1, "Service") }
            .map { "\($0.text("ID")) \($0.text("Service")) \($0.text("Port"))" }.sorted()
    }

    fileprivate func shows(_ result: ConsulModel.Result) -> Bool {
        guard case .steps(_, true) = request else {
            return result.hasInvalidSession ? status == 500 : status == 200 && body == "\(result.failed.isEmpty)"
        }
        let reply = document.messages(-1, "all").first ?? WireMessage()
        return status == (result.failed.isEmpty ? 200 : 409)
            && reply.messages(-1, "Errors").map { Int($0.number(-1, "OpIndex")) } == result.failed
            && reply.messages(-1, "Results").flatMap { $0.messages(-1, "KV") }.map(\.entryLine) == result.lines
    }
}

extension WireMessage {
    fileprivate var entryLine: String {
        let rest = ["Flags", "LockIndex", "Session", "CreateIndex", "ModifyIndex"].map(text).joined(separator: " ")
        return "\(text("Key"))=\(String(decoding: bytes(-1, "Value"), as: UTF8.self)) \(rest)"
    }
}
