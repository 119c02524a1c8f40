/// The operations in a history that concern one lock. Shared grants are exempt from the checks for exclusive ones.
struct LockHistory {
    /// The identity of a requester. A repeated request with the same identity keeps its queue position and token.
    struct Holder: Hashable {
        var lease: HistoryValue
        var owner: HistoryValue

        init(_ value: HistoryValue, or other: HistoryValue = .null) {
            lease = value["lease"] ?? other["lease"] ?? .null
            owner = value["owner"] ?? other["owner"] ?? .text("")
        }

        var label: String { owner == .text("") ? lease.label : "\(lease.label) (\(owner.label))" }
    }

    struct Grant {
        var token: Int64
        var holder: Holder
        var operation: RecordedOperation
    }

    private var acquires: [RecordedOperation] = []
    private var releases: [Int64: RecordedOperation] = [:]
    /// For each token, the invocation position of the first release that may have taken effect.
    private var releaseBegins: [Int64: Int] = [:]
    private var reads: [RecordedOperation] = []
    /// The exclusive grants known from responses and deliveries, in invocation order.
    private var grants: [Grant] = []
    /// Writes to the nodes that this lock guards.
    private let guardedWrites: [RecordedOperation]
    private let leases: LeaseHistories

    init(
        _ operations: [RecordedOperation], guardedWrites: [RecordedOperation], _ leases: LeaseHistories
    ) throws(MalformedHistory) {
        self.guardedWrites = guardedWrites
        self.leases = leases
        for operation in operations {
            switch operation.function {
            case "acquire":
                acquires.append(operation)
                guard operation.isAcknowledged else { continue }
                try add(operation)
            case "grant": try add(operation)
            case "release":
                let token = try operation.requireInteger("token", operation.argument["token"])
                guard operation.outcome != .fail, operation.refusal == nil else { continue }
                releaseBegins[token] = min(releaseBegins[token] ?? .max, operation.invoked)
                let isWorse = releases[token].map { $0.isAcknowledged || !operation.isAcknowledged } ?? false
                if !isWorse { releases[token] = operation }
            case "lock": if operation.isAcknowledged { reads.append(operation) }
            default: break
            }
        }
    }

    private mutating func add(_ operation: RecordedOperation) throws(MalformedHistory) {
        let token = try operation.requireInteger("token", operation.result["token"])
        guard operation.argument["shared"] != .bool(true), operation.result["shared"] != .bool(true) else { return }
        grants.append(
            Grant(
                token: token, holder: Holder(operation.result, or: operation.argument), operation: operation))
    }

    func violation() throws(MalformedHistory) -> HistoryViolation? {
        let found = twoHoldersOfAToken() ?? tokenNotRisen() ?? grantToTerminatedLease() ?? twoHoldersAtOnce()
        if let found { return found }
        if let found = try refusedHolder() { return found }
        for read in reads {
            if let found = try twoHoldersRead(read) { return found }
            if let found = try overtaken(read) { return found }
        }
        return forgotten()
    }

    private func twoHoldersOfAToken() -> HistoryViolation? {
        var known: [Int64: Grant] = [:]
        for grant in grants {
            guard let other = known[grant.token] else {
                known[grant.token] = grant
                continue
            }
            if other.holder == grant.holder { continue }
            return .of(
                "token \(grant.token) was granted to \(other.holder.label) and to \(grant.holder.label)",
                [other.operation, grant.operation])
        }
        return nil
    }

    /// Finds a grant whose token is lower than one known before its request. An equal token is the same grant.
    private func tokenNotRisen() -> HistoryViolation? {
        let done = grants.sorted { $0.operation.returned < $1.operation.returned }
        var next = 0
        var highest: Grant?
        for grant in grants {
            while next < done.count && done[next].operation.returned < grant.operation.invoked {
                if highest.map({ $0.token < done[next].token }) ?? true { highest = done[next] }
                next += 1
            }
            guard let highest, grant.token < highest.token else { continue }
            // A watch of the lock may lag behind the responses that other processes receive.
            if grant.operation.function == "grant", highest.operation.process != grant.operation.process { continue }
            return .of(
                "token \(grant.token) was granted after token \(highest.token) was known",
                [highest.operation, grant.operation])
        }
        return nil
    }

    private func grantToTerminatedLease() -> HistoryViolation? {
        for grant in grants {
            guard let history = leases[grant.holder.lease],
                let death = history.terminations.first(where: { ($0.revision ?? .max) < grant.token })
            else { continue }
            return .of(
                "lease \(history.name.label) was dead at revision \(death.revision ?? 0), and was granted the lock at "
                    + "\(grant.token)", [death.operation, grant.operation])
        }
        return nil
    }

    /// Finds a grant made while the previous holder's lease was certainly alive and its release had not begun.
    private func twoHoldersAtOnce() -> HistoryViolation? {
        var earliest: Grant?
        for grant in grants.sorted(by: { $0.token > $1.token }) {
            if let later = earliest, later.token > grant.token, later.holder != grant.holder,
                let sure = sureHold(grant, at: later.operation)
            {
                return .of(
                    "\(later.holder.label) was granted token \(later.token) while \(grant.holder.label) held token "
                        + "\(grant.token) with a lease alive until \(sure.until) ns",
                    [grant.operation, later.operation] + sure.renewals)
            }
            if earliest.map({ grant.operation.returned < $0.operation.returned }) ?? true { earliest = grant }
        }
        return nil
    }

    /// If `grant` was certainly held when `operation` returned, returns the lease's guaranteed deadline and the renewal
    /// that set it. This requires an acknowledged renewal covering that time, and that no revoke or release had begun.
    private func sureHold(
        _ grant: Grant, at operation: RecordedOperation
    ) -> (until: Int64, renewals: [RecordedOperation])? {
        guard let history = leases[grant.holder.lease], let until = history.guaranteedUntil,
            let answered = operation.returnedTime, answered < until,
            releaseBegins[grant.token].map({ $0 > operation.returned }) ?? true,
            !history.revocations.contains(where: { $0.outcome != .fail && $0.invoked < operation.returned })
        else { return nil }
        let renewal = history.renewals.last { $0.operation.isAcknowledged && $0.began + history.ttl == until }
        return (until, [renewal?.operation].compactMap { $0 })
    }

    /// Finds a guarded write that was refused although its sender certainly held the lock throughout the request. Other
    /// refusals may be correct, because a release or lease expiry may have come first.
    private func refusedHolder() throws(MalformedHistory) -> HistoryViolation? {
        for write in guardedWrites {
            guard let refusal = write.refusal, ["stale_token", "guarded"].contains(refusal) else { continue }
            let token = try write.requireInteger("token", write.argument["token"])
            guard let grant = grants.first(where: { $0.token == token && $0.operation.returned < write.invoked }),
                let sure = sureHold(grant, at: write)
            else { continue }
            return .of(
                "\(grant.holder.label) held token \(token) with a lease alive until \(sure.until) ns, but its write "
                    + "was refused: \(refusal)", [grant.operation, write] + sure.renewals)
        }
        return nil
    }

    private func twoHoldersRead(_ read: RecordedOperation) throws(MalformedHistory) -> HistoryViolation? {
        let holders = (read.result["holders"]?.list ?? []).filter { $0["shared"] != .bool(true) }
        if holders.count > 1 { return .of("the lock had \(holders.count) holders at once", [read]) }
        guard let holder = holders.first else { return nil }
        let token = try read.requireInteger("token", holder["token"])
        let revision = try read.requireRevision()
        if let newer = grants.first(where: { $0.token > token && $0.token <= revision }) {
            return .of(
                "token \(token) was valid at revision \(revision), though token \(newer.token) had been granted",
                [newer.operation, read])
        }
        return nil
    }

    /// Finds a waiter that was granted the lock while another one ahead of it in the queue was still waiting.
    private func overtaken(_ read: RecordedOperation) throws(MalformedHistory) -> HistoryViolation? {
        let revision = try read.requireRevision()
        var latest: (holder: Holder, operation: RecordedOperation, token: Int64)?
        for value in read.result["queue"]?.list ?? [] {
            let holder = Holder(value)
            if let latest,
                let granted = grants.first(where: {
                    $0.holder == holder && $0.token > revision && $0.token <= latest.token
                })
            {
                return .of(
                    "\(latest.holder.label) was queued ahead of \(holder.label), which was granted the lock "
                        + "first, at \(granted.token)", [read, latest.operation, granted.operation])
            }
            // An acquire that began after the read has a different queue position.
            let wait = acquires.first {
                Holder($0.argument, or: $0.result) == holder && $0.invoked < read.invoked && $0.returned > read.returned
            }
            guard let wait, let waited = wait.isAcknowledged ? wait.result["token"]?.int : wait.timedOutAt else {
                continue
            }
            if latest.map({ $0.token < waited }) ?? true { latest = (holder, wait, waited) }
        }
        return nil
    }

    /// Finds an acquire that timed out although the lock was free.
    private func forgotten() -> HistoryViolation? {
        for wait in acquires {
            guard let revision = wait.timedOutAt,
                !acquires.contains(where: { $0.outcome == .unknown && $0.invoked < wait.returned }),
                let last = grants.filter({ $0.token <= revision }).max(by: { $0.token < $1.token }),
                let release = releases[last.token], release.isAcknowledged, let free = release.revision,
                free <= revision
            else { continue }
            return .of(
                "\(Holder(wait.argument).label) timed out at revision \(revision); the lock was free since "
                    + "\(free)", [last.operation, release, wait])
        }
        return nil
    }
}

extension RecordedOperation {
    /// The revision at which this acquire timed out, if it did.
    fileprivate var timedOutAt: Int64? { refusal == "lock_timeout" ? revision : nil }
}
