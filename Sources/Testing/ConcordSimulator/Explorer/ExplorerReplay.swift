import ConcordBytes
package import ConcordRaft

/// The result of replaying a list of steps.
package struct ExplorerReplay: Equatable, Sendable {
    /// The number of steps that could be taken.
    package var stepsTaken = 0
    /// The invariant that the last step violated, if any.
    package var rule: String?
    /// The digest of the final state, comparable across explorer instances.
    package var digest: UInt128 = 0
}

extension Explorer {
    /// Replays `steps` in a fresh explorer, so that no memoized result from another path is used.
    package static func replay(
        _ steps: [ExplorerStep], _ settings: ExplorerSettings,
        extraRule: (@Sendable ([RaftStatus]) -> String?)? = nil
    ) -> ExplorerReplay {
        var explorer = Explorer(settings, extraRule: extraRule)
        var state = explorer.firstState()
        var replay = ExplorerReplay()
        for step in steps {
            guard let code = explorer.steps(in: state).first(where: { explorer.describe($0) == step }) else { break }
            let successor = explorer.take(code, in: state)
            if let successor {
                state = successor
                explorer.problem = explorer.brokenRule(in: state, changed: code.member)
            }
            guard successor != nil || explorer.problem != nil else { break }
            replay.stepsTaken += 1
            replay.rule = explorer.problem
            if explorer.problem != nil { break }
        }
        replay.digest = explorer.digest(of: state)
        return replay
    }

    /// Hashes the state's contents rather than its interned IDs, which differ between explorer instances.
    func digest(of state: ExplorerState) -> UInt128 {
        var hash = SipHashStream()
        for member in 0..<3 { hash.add(interner.members[Int(state[member])].digest) }
        let history = histories[Int(state.history)]
        interner.logs[Int(history.committed)].digest(into: &hash)
        for term in history.committedIn { hash.add(term) }
        for leader in history.leaders { hash.add(UInt64(leader)) }
        for barrier in history.barriers {
            hash.add(UInt64(barrier.asker))
            hash.add(barrier.committed.map { UInt64($0) + 1 } ?? 0)
        }
        for message in state.messages.map({ interner.messageDigests[Int($0)] }).sorted() { hash.add(message) }
        return hash.finish()
    }
}
