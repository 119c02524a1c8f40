/// Checks ZooKeeper sessions: no ephemeral node of a living session goes, none of a dead one stays, and a session's
/// requests take effect in the order sent. docs/reference/histories.md lists the functions.
package enum SessionChecker {
    /// How long a session may stay silent in a healthy cluster before its nodes must be gone, in nanoseconds. The
    /// server aims at 1.1 timeouts. The rest allows for elections on a busy machine, which restart the timeout.
    package static func silenceMax(timeout: Int64) -> Int64 { timeout + timeout / 10 + 10_000_000_000 }

    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        .of { () throws(MalformedHistory) in
            let histories = try SessionHistories(operations)
            if let phantom = histories.phantom { return phantom }
            for session in histories.sessions {
                let check = SessionCheck(session, lists: histories.lists[session.directory] ?? [])
                if let found = check.disorder() ?? check.lifetimeViolation(healed: histories.healed) { return found }
            }
            return nil
        }
    }
}

/// The rules for one session.
private struct SessionCheck {
    /// An operation that showed that the session had ended.
    struct End {
        var operation: RecordedOperation
        /// For an empty listing, the operation that proves that the session had a node.
        var because: [RecordedOperation] = []
    }

    let session: SessionHistory
    /// The listings of the session's directory, in invocation order.
    let lists: [RecordedOperation]
    /// In invocation order.
    let sightings: [SessionHistory.Sighting]
    let subject: String

    init(_ session: SessionHistory, lists: [RecordedOperation]) {
        self.session = session
        self.lists = lists
        sightings = session.sightings.values.sorted { $0.list.invoked < $1.list.invoked }
        subject = "session \(session.name.label)"
    }

    /// Among the listings that began after `position` and that `matches` accepts, finds the one that returned first.
    func firstList(after position: Int, where matches: (Set<Int>) -> Bool) -> RecordedOperation? {
        var first: RecordedOperation?
        for list in lists[lists.prefixCount { $0.invoked < position }...] {
            guard list.invoked < first?.returned ?? .max else { break }
            if list.returned < first?.returned ?? .max, matches(session.sightings[list.invoked]?.shown ?? []) {
                first = list
            }
        }
        return first
    }
}

// MARK: Lifetime

extension SessionCheck {
    func lifetimeViolation(healed: RecordedOperation?) -> HistoryViolation? {
        if let found = partialLoss() { return found }
        if let end = firstEnd(), let found = lifeAfter(end) ?? early(end) { return found }
        return healed.flatMap(overstay)
    }

    /// Finds a listing that lacks one node and shows another. Nodes go only with their session, in one revision.
    private func partialLoss() -> HistoryViolation? {
        let proofs = session.nodes.map(\.proof)
        for sighting in sightings {
            for (index, proof) in proofs.enumerated() where !sighting.shown.contains(index) {
                guard let proof, proof.returned < sighting.list.invoked else { continue }
                return .of(
                    "the node \(session.nodes[index].name.label) of \(subject) was gone while others remained",
                    [proof, sighting.list])
            }
        }
        return nil
    }

    private func firstEnd() -> End? {
        var ends = session.requests.filter {
            $0.refusal == "session_expired" || $0.function == "session-close" && $0.isAcknowledged
        }.map { End(operation: $0) }
        if let proof = session.nodes.compactMap(\.proof).min(by: { $0.returned < $1.returned }),
            let list = firstList(after: proof.returned, where: \.isEmpty)
        {
            ends.append(End(operation: list, because: [proof]))
        }
        return ends.min { $0.operation.returned < $1.operation.returned }
    }

    private func lifeAfter(_ end: End) -> HistoryViolation? {
        let known = end.operation.returned
        if let sighting = sightings.first(where: { $0.list.invoked > known }) {
            return .of(
                "\(subject) was known to have ended, and its nodes were listed afterwards",
                [end.operation, sighting.list] + end.because)
        }
        return session.requests.first { $0.invoked > known && $0.provesSessionAlive }.map {
            .of(
                "\(subject) was known to have ended, and \($0.function) succeeded afterwards",
                [end.operation, $0] + end.because)
        }
    }

    /// Finds an end within two thirds of the timeout after an answered request was sent.
    private func early(_ end: End) -> HistoryViolation? {
        let before = session.requests.filter { $0.invoked < end.operation.returned }
        guard !before.contains(where: { $0.function == "session-close" }),
            let last = before.last(where: \.provesSessionAlive), let sent = last.invokedTime,
            let seen = end.operation.returnedTime
        else { return nil }
        let until = sent + session.timeout * 2 / 3
        guard seen < until else { return nil }
        let what = end.because.isEmpty ? "was reported expired" : "had lost its nodes"
        return .of(
            "\(subject) had to live until \(until) ns, and \(what) at \(seen) ns, \(until - seen) ns too early",
            [last, end.operation] + end.because)
    }

    /// Finds a node that outlasts the session's silence. Faults may delay both packets and expiry, so the silence
    /// counts only from their end.
    private func overstay(healed: RecordedOperation) -> HistoryViolation? {
        for sighting in sightings where sighting.list.invoked > healed.invoked {
            guard let last = session.requests.last(where: { $0.invoked < sighting.list.returned }),
                let began = sighting.list.invokedTime,
                let silent = [healed.invokedTime, last.invokedTime, last.returnedTime].compactMap({ $0 }).max()
            else { continue }
            let deadline = silent + SessionChecker.silenceMax(timeout: session.timeout)
            guard began > deadline else { continue }
            return .of(
                "\(subject) was silent and had to expire by \(deadline) ns, but its nodes were listed at \(began) ns",
                [last, healed, sighting.list])
        }
        return nil
    }
}

// MARK: Order

extension SessionCheck {
    func disorder() -> HistoryViolation? { fallingRevision() ?? misplacedRead() ?? gap() ?? writeAfterMove() }

    private func fallingRevision() -> HistoryViolation? {
        let acknowledged = session.nodes.filter { $0.revision != nil }
        for (earlier, later) in zip(acknowledged, acknowledged.dropFirst()) {
            guard let first = earlier.revision, let second = later.revision, second <= first else { continue }
            return .of(
                "\(subject) sent \(earlier.name.label) before \(later.name.label), but they were created out of "
                    + "order, at revisions \(first) and \(second)", [earlier.create, later.create])
        }
        return nil
    }

    /// Finds a read within a pipeline that does not show exactly the writes before it.
    private func misplacedRead() -> HistoryViolation? {
        for create in session.requests where create.function == "session-create" {
            guard let read = create.result["read"]?.list, let names = create.argument["names"]?.list,
                let count = create.argument["read_after"]?.int,
                Set(read) != Set(names.prefix(Int(clamping: max(0, count))))
            else { continue }
            return .of(
                "\(subject) sent a read after \(count) writes of a pipeline, but it ran out of order and showed "
                    + HistoryValue.list(read).label, [create])
        }
        return nil
    }

    /// Finds a listing that shows a node without the one before it in the same pipeline.
    private func gap() -> HistoryViolation? {
        for sighting in sightings {
            for index in sighting.shown.sorted() where index > 0 && !sighting.shown.contains(index - 1) {
                let (missing, shown) = (session.nodes[index - 1], session.nodes[index])
                guard missing.create.invoked == shown.create.invoked else { continue }
                return .of(
                    "\(subject) sent \(missing.name.label) before \(shown.name.label), but only the second was listed",
                    [shown.create, sighting.list])
            }
        }
        return nil
    }

    /// Finds a write that took effect after a later connection of the session had been answered.
    private func writeAfterMove() -> HistoryViolation? {
        let moves = session.requests.filter { $0.function == "session-resume" && $0.isAcknowledged }
        for (index, node) in session.nodes.enumerated() {
            guard let proof = node.proof,
                let move = moves.first(where: { $0.argument["connection"]?.int ?? 0 > node.connection })
            else { continue }
            var evidence = [node.create, move, proof]
            if node.create.invoked < move.returned {
                guard proof.invoked > move.returned,
                    let absence = firstList(after: move.returned, where: { !$0.contains(index) }),
                    absence.returned < proof.invoked
                else { continue }
                evidence.append(absence)
            }
            return .of(
                "\(subject) had moved to a new connection when an earlier one created \(node.name.label)", evidence)
        }
        return nil
    }
}

extension RecordedOperation {
    /// Whether the server answered a request of the session. A pipeline may be answered only in part.
    fileprivate var provesSessionAlive: Bool {
        guard function != "session-close" else { return false }
        return function == "session-create" ? result["revisions"]?.list?.isEmpty == false : isAcknowledged
    }
}
