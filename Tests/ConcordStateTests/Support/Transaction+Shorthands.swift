import ConcordModel
import ConcordState

extension Transaction.Step {
    static func put(_ path: String, _ value: String = "", owner: NodeOwner = .unspecified, tokens: [LockToken] = [])
        -> Self
    {
        .write(
            .put(PutOperation(key: Key(text: path), value: Array(value.utf8), createsParents: true, owner: owner)),
            tokens: tokens)
    }

    static func delete(_ path: String) -> Self {
        .write(.delete(DeleteOperation(key: Key(text: path), recursive: true)))
    }

    static func sequential(_ parent: String, width: UInt8 = 1) -> Self {
        .write(
            .createSequential(
                CreateSequentialOperation(
                    parent: Key(text: parent), prefix: [], value: [], width: width, createsParents: true)))
    }
}

extension StateMachine {
    @discardableResult
    mutating func transact(_ steps: [Transaction.Step], tokens: [LockToken] = []) -> Outcome {
        perform(.transaction(Transaction(success: steps)), tokens: tokens)
    }
}
