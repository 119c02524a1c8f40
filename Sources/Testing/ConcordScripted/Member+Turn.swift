package import ConcordGateway
package import ConcordReplica

extension Member {
    private final class Collector: MemberOwner {
        var effects = ReplicaEffects()

        func perform(_ effects: inout ReplicaEffects) { self.effects = effects }
    }

    /// Runs a whole turn of a member without front ends, and leaves all its effects to the caller.
    package func turn(now: UInt64, _ inputs: [ReplicaInput]) -> ReplicaEffects {
        let collector = Collector()
        beginTurn(now: now, wallMilliseconds: now)
        for input in inputs { step(input) }
        endTurn(collector)
        return collector.effects
    }
}
