import ConcordAPI
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordRaft
import ConcordReference
import ConcordState

// Hands the committed log and the clients' history to `HistoryChecker`.

extension ClusterSimulation {
    func checkAPIClients() {
        guard let api else { return }
        checkBackups(among: api.history.calls)
        var history = api.history
        history.log = committedLog(api)
        history.hasGuests = plan.kind == .mixed
        history.hasTrueClocks = plan.hasTrueClocks
        // The scripts that race with jobs hold some of them back.
        if plan.jobThreshold != nil { history.slack = 150_000 }
        if plan.classes.isEmpty, plan.world == nil, plan.jobThreshold == nil || plan.slowJobsPercent == 0,
            plan.pendingWriteBytesMax > 1 << 20
        {
            history.calmTimes.append(0...Int(plan.faultyMicroseconds))
        }
        history.mayShed = history.mayShed || plan.pendingWriteBytesMax <= 1 << 20
        if plan.classes.contains(.membership) {
            // A member that is removed ends its requests and its streams.
            for conversation in history.processes.flatMap(\.conversations) { conversation.isHindered = true }
        } else if let mustServeSince {
            history.calmTimes.append(Int(mustServeSince)...Int(now))
        }
        let checker = HistoryChecker(checking: history)
        for complaint in checker.problems { problem(complaint) }
        shapes = checker.coverage
        let situations: [String: Sometimes] = [
            "a claim that waited": .lockPassedOn, "stale_token": .staleTokenRefused, "line compacted": .watcherCutOff,
            "a compacted topic": .subscriberCutOff, "line forbidden": .watchLostItsRight,
        ]
        for case let situation? in shapes.outcomes.map({ situations[$0] }) { coverage.reached(situation) }
    }

    private func committedLog(_ api: APIWorkload) -> [LogEntry] {
        var log = invariants.committedEntries.map {
            LogEntry(epoch: $0.term.rawValue, clock: $0.clock, committedAt: committedAt($0.index))
        }
        let issued = api.history.calls.compactMap { $0.response?.document?["token"]?.string }
        var origins: Set<[UInt128]> = []
        var operations: [Operation] = []
        forEachCommittedCommand { committed, state in
            let command = committed.command
            if let situation = committed.situation { coverage.reached(situation) }
            let isCopy =
                command.origin.map { !origins.insert([$0.member, UInt128($0.boot), UInt128($0.sequence)]).inserted }
                ?? false
            var action = LoggedCommand.Action.none
            if !isCopy, ![.superseded, .otherTerm].contains(committed.outcome.refusalCode) {
                let calls = api.labels.calls(for: command)
                if calls.count > 2, command.retry == .none { coverage.met(.equalWrites) }
                if command.retry != .none, !operations.contains(command.operation.essence) {
                    operations.append(command.operation.essence)
                }
                let number = command.retry == .none ? nil : operations.firstIndex(of: command.operation.essence)
                if plan.kind == .mixed && command.operation.isOfGuest
                    || plan.hasHealthChecks && command.operation.isOfRegistrant
                {
                    action = .ofGuest
                } else {
                    action = (calls.isEmpty ? command.operation.action : nil) ?? .call(calls, operation: number ?? 0)
                }
            }
            var logged = LoggedCommand(
                action, wallMilliseconds: command.wallMilliseconds, revision: state.revision.rawValue,
                floor: state.historyFloor.rawValue)
            logged.lacksRetryRecord = committed.lacksRetryRecord
            if case .lease(.grant(_, _, .some)) = command.operation { logged.hasFirstLock = true }
            logged.featureLevel = Int(state.featureLevel)
            if plan.kind == .mixed { logged.expiredLeases = committed.expired.map { Int($0.rawValue) } }
            if case .lock(.schedule(.start(let start))) = command.operation {
                logged.leaderMilliseconds = Int(start.leaderTime)
            } else if case .lock(.schedule(.startOccurrence(let start))) = command.operation {
                logged.leaderMilliseconds = Int(start.leaderTime)
            }
            if let digest = command.operation.issue?.digest {
                logged.issuedToken = issued.first { SHA256.digest(ArraySlice($0.utf8)) == digest }
            }
            log[Int(committed.index.rawValue) - 1].commands.append(logged)
        }
        return log
    }
}

extension ShapeCoverage {
    /// What a batch of runs has failed to cover of the product's table of routes.
    var gaps: [String] {
        gaps(
            among: zip(Endpoints.table, Endpoints.parameters).map {
                Route(method: "\($0.method.name)", template: $0.pathTemplate, parameters: $1)
            })
    }
}

extension CommittedCommand {
    fileprivate var lacksRetryRecord: Bool {
        if case .client(let call) = command.retry, call.sequence > 1 { return outcome.refusalCode == .clientExpired }
        // A conflict with a number is about a client's sequence.
        if case .refused(let refusal) = outcome.verdict, refusal.code == .conflict, refusal.number != nil {
            return false
        }
        return !outcome.replayed && outcome.refusalCode != .idempotencyConflict
    }

    fileprivate var situation: Sometimes? {
        if [.forbidden, .unauthenticated].contains(outcome.refusalCode) { return .deniedInApply }
        return switch (command.operation, outcome.verdict) {
        case (_, .refused(let refusal)) where refusal.code == .overQuota && refusal.setting != .stateNodesMax:
            refusal.setting == .stateBytesMax ? .bytesOverQuota : .writesOverQuota
        case (.zooKeeper(.raiseRevision), .applied): .revisionRaised
        case (.lease(.expire), _) where !expired.isEmpty: expired.count > 1 ? .leasesExpiredTogether : .leaseExpired
        case (.transaction, _) where outcome.replayed: .transactionReplayed
        case (.transaction, _) where outcome.refusalCode == .readsTooLarge: .transactionReadsRefused
        case (.transaction, .refused(let refusal)) where refusal.step ?? 0 > 0: .transactionRolledBack
        case (.topic(.expire), .applied): .messageExpired
        case (.access(.expire), .applied): .tokenExpired
        case (.access(.revokeToken), .applied): .tokenRevoked
        default: nil
        }
    }
}

extension Operation {
    /// Whether the model of etcd or of Consul checks it, in a run that has them. Services are left to Consul's clients.
    fileprivate var isOfGuest: Bool {
        switch self {
        case .etcd, .consul, .service: true
        default: false
        }
    }

    /// Whether `HealthModel` checks it.
    fileprivate var isOfRegistrant: Bool {
        switch self {
        case .service, .lease: true
        case .changeSettings(let values): values.first?.setting == .servicePanicPercent
        default: false
        }
    }

    /// What the model must do for a command that is no request of the HTTP API; `nil` if it must be one.
    fileprivate var action: LoggedCommand.Action? {
        func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
        switch self {
        case .raiseFeatureLevel, .memberInfo, .changeMembers, .cancelMemberChange, .lease(.prolong),
            .capacity(.setRoom):
            return LoggedCommand.Action.none
        case .put(let put) where put.key.isRegister:
            return .direct(APIRequest(put: put.key.text, value: put.value ?? []))
        case .lease(.expire(let leases)):
            let timers = leases.filter(\.isHidden).map {
                LoggedCommand.Timer(revision: Int(($0.rawValue << 2) >> 5), position: Int($0.rawValue & 7))
            }
            return .expireLeases(leases.filter { !$0.isHidden }.map { Int($0.rawValue) }, timers: timers)
        case .lock(.expireWaits(let waits)):
            return .expireWaits(
                waits.map { LoggedCommand.Wait(lock: $0.lock.text, lease: $0.lease.rawValue, deadline: $0.deadline) })
        case .expireNodes: return .expireNodes
        case .topic(.expire): return .expireMessages
        case .access(.expire): return .expireTokens
        case .service(.changeHealth(let changes)) where changes.allSatisfy({ $0.kind == .remove }):
            return .removeInstances(changes.map { (text($0.instance.service), text($0.instance.id)) })
        case .zooKeeper(.openSession(let ttl, _)): return .openSession(ttlMilliseconds: Int(ttl))
        case .zooKeeper(.resumeSession(let session, _)): return .resumeSession(Int(session.rawValue))
        case .zooKeeper(.closeSession(let attachment)):
            return .closeSession(Int(attachment.session.rawValue), attachment: Int(attachment.number))
        case .zooKeeper(.write(let write)):
            let attachment = write.attachment
            return .writeInSession(
                Int(attachment.session.rawValue), attachment: Int(attachment.number),
                requests: write.requests.map { $0.map(\.label) })
        default: return nil
        }
    }
}

extension ZNodeStep {
    fileprivate var label: LoggedCommand.StepLabel? {
        switch self {
        case .create(let node): LoggedCommand.StepLabel(path: node.key.text, value: node.value)
        case .setValue(let key, let value, _): LoggedCommand.StepLabel(path: key.text, value: value)
        case .delete(let key, _), .setACL(let key, _, _), .check(let key, _):
            LoggedCommand.StepLabel(path: key.text, value: nil)
        case .fail, .failToCreate: nil
        }
    }
}
