import ConcordBytes
import ConcordModel
import ConcordSimulator
import ConcordState
import Testing

@Suite struct ConsulModelTests {
    @Test(arguments: 1...Sweep.scaled(UInt64(20)))
    func `keys and sessions agree with the model, also after they were loaded from an image`(seed: UInt64) throws {
        var state = StateMachine()
        _ = state.apply(Command(operation: .raiseFeatureLevel(ConsulLimits.featureLevel)))
        var (requests, model) = (ConsulRequests(seed: seed), ConsulModel())
        for step in 1...200 {
            let (index, operation) = (state.revision.next.consulIndex, requests.operation())
            let command = Command(operation: .consul(operation), featureLevel: ConsulLimits.featureLevel)
            try #require(EncodedCommand(command).decoded == command)
            let outcome = state.apply(command)
            switch operation {
            case .transaction(let steps):
                let expected = model.run(steps, index: index)
                try #require(outcome.shows(expected), "step \(step): \(steps)")
                try #require((state.revision.consulIndex == index) == !model.touched.isEmpty, "step \(step)")
            case .createSession(let session):
                model.begin(session, lease: LeaseID(index - 1))
                requests.sessions.append(ConsulSessionID(lease: LeaseID(index - 1), secret: session.secret))
            case .destroySession(let id): model.end(id, index: index, clock: state.clock)
            default: Issue.record("\(operation) was drawn")
            }
            var lines: [String] = []
            var budget = StepBudget()
            try state.forEachConsulEntry(startingWith: [], &budget) { entry, _ in
                requests.indexes[String(decoding: entry.key, as: UTF8.self)] = entry.modifyIndex
                lines.append(entry.line)
                return true
            }
            try #require(lines == model.lines(below: ""), "step \(step): \(operation)")
            guard step % 25 == 0 else { continue }
            var (writer, reader) = (StateImageWriter(state), StateImageReader())
            while let piece = writer.next(bytes: 4096) { try reader.read(piece) }
            let copy = try reader.finish()
            try #require(copy.stateHash == state.stateHash && copy.recomputedHash() == state.stateHash)
            try #require(copy.stateBytes == state.stateBytes)
            state = copy
        }
    }
}

extension ConsulRequests {
    fileprivate mutating func operation() -> ConsulOperation {
        switch random.below(20) {
        case 0, 1:
            .createSession(
                ConsulSession(
                    secret: random.below(1000), leaseMilliseconds: 20_000,
                    lockDelayMilliseconds: random.chance(percent: 10) ? 1000 : 0,
                    deletesKeys: random.chance(percent: 50), document: []))
        case 2: .destroySession(session())
        default: .transaction(Array(steps().prefix(2)))
        }
    }
}

extension Outcome {
    fileprivate func shows(_ expected: ConsulModel.Result) -> Bool {
        switch details {
        case .consul(.entries(let entries)): expected.failed.isEmpty && entries.map(\.line) == expected.lines
        case .consul(.failures(let failures)): failures.map(\.step) == expected.failed
        default: false
        }
    }
}
