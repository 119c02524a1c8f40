import ConcordModel
import ConcordState
import Testing

/// Shorthands for lease and lock operations.
extension StateMachine {
    /// An empty state at the feature level that introduces leases.
    static var withLeases: StateMachine {
        var machine = StateMachine()
        _ = machine.apply(Command(operation: .raiseFeatureLevel(3)))
        return machine
    }

    mutating func perform(_ operation: Operation, tokens: [LockToken] = []) -> Outcome {
        apply(Command(operation: operation, featureLevel: featureLevel, tokens: tokens))
    }

    mutating func grant(ttl: UInt64 = 10_000) -> LeaseID {
        LeaseID(perform(.lease(.grant(ttlMilliseconds: ttl))).revision.rawValue)
    }

    @discardableResult
    mutating func acquire(_ lock: String, _ lease: LeaseID, wait: UInt64 = 0, value: String? = nil) -> Outcome {
        perform(
            .lock(
                .acquire(
                    LockClaimRequest(
                        lock: Key(text: lock), lease: lease, value: value.map { Array($0.utf8) }, waitMilliseconds: wait
                    ))))
    }

    @discardableResult
    mutating func release(_ lock: String, _ lease: LeaseID, token: Revision? = nil) -> Outcome {
        perform(.lock(.release(Key(text: lock), lease, token: token)))
    }

    @discardableResult
    mutating func putOwned(
        _ key: String, _ owner: NodeOwner, _ value: String = "", condition: WriteCondition = .none,
        parents: Bool = false
    ) -> Outcome {
        perform(
            .put(
                PutOperation(
                    key: Key(text: key), value: Array(value.utf8), condition: condition, createsParents: parents,
                    owner: owner)))
    }

    func holder(_ lock: String) -> LeaseID? { lockView(Key(text: lock)).holder?.lease }
    func token(_ lock: String) -> Revision? { lockView(Key(text: lock)).holder?.token }
    func queue(_ lock: String) -> [LeaseID] { lockView(Key(text: lock)).queue }
}

extension LockToken {
    init(_ lock: String, _ token: Revision) { self.init(lock: Key(text: lock), token: token) }
}
