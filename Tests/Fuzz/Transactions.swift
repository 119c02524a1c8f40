import ConcordAPI
import ConcordModel
import ConcordState
import ConcordText

/// Fuzzes the body of a transaction. An accepted body must be strict JSON and survive the log encoding. Applying it
/// twice must leave states that load from their images, and a refusal must change nothing.
func fuzz(_ input: [UInt8]) {
    guard let parsed = try? ParsedTransaction(input) else { return }
    precondition((try? StrictJSON.check(input)) != nil, "a transaction is not strict JSON")
    let command = Command(operation: .transaction(parsed.transaction))
    precondition(EncodedCommand(command).decoded == command, "a transaction changed in the log encoding")
    var state = StateMachine()
    _ = state.apply(Command(operation: .raiseFeatureLevel(3)))
    _ = state.apply(Command(operation: .lease(.grant(ttlMilliseconds: 5000))))
    for _ in 0..<2 {
        let hash = state.stateHash
        if case .refused = state.apply(command).verdict {
            precondition(state.stateHash == hash, "a refusal left a trace")
        }
        var (writer, reader) = (StateImageWriter(state), StateImageReader())
        do {
            while let piece = writer.next(bytes: 1 << 16) { try reader.read(piece) }
            _ = try reader.finish()
        } catch {
            preconditionFailure("the state does not load: \(error)")
        }
    }
}
