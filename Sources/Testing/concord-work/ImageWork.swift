import ConcordModel
import ConcordState

/// A state to write as an image and to read back. Each node has a value of 256 bytes and one older version.
struct ImageWork {
    /// The size of the pieces in snapshots and backups.
    private static let pieceBytes = 256 << 10

    private var state = StateMachine()

    init(paths: [String]) throws(WorkFailure) {
        state.beginEntry(epoch: Epoch(1), clock: 1)
        try apply(.raiseFeatureLevel(ModelLimits.featureLevel))
        for version: UInt8 in 1...2 {
            for path in paths {
                let value = [UInt8](repeating: version, count: 256)
                try apply(.put(PutOperation(key: Key(text: path), value: value, createsParents: true)))
            }
        }
    }

    func write(to take: ([UInt8]) -> Void) throws(WorkFailure) {
        var writer = StateImageWriter(state)
        while let piece = writer.next(bytes: ImageWork.pieceBytes) { take(piece) }
        guard writer.isSound else { throw WorkFailure("the image does not match the state's hash") }
    }

    func read(_ pieces: [[UInt8]]) throws(WorkFailure) {
        let restored: StateMachine
        do throws(StateImageError) {
            var reader = StateImageReader()
            for piece in pieces { try reader.read(piece) }
            restored = try reader.finish()
        } catch {
            throw WorkFailure("the image cannot be read: \(error)")
        }
        guard restored.stateHash == state.stateHash else { throw WorkFailure("the image holds another state") }
    }

    private mutating func apply(_ operation: Operation) throws(WorkFailure) {
        let outcome = state.apply(Command(operation: operation, featureLevel: state.featureLevel))
        if case .refused(let refusal) = outcome.verdict { throw WorkFailure("the setup was refused: \(refusal)") }
    }
}
