import ConcordModel
import ConcordSimulator
import ConcordState
import Testing

@Suite struct EtcdModelTests {
    @Test(arguments: 1...Sweep.scaled(UInt64(20)))
    func `the state agrees with the model, also after it was loaded from its image`(seed: UInt64) throws {
        var state = StateMachine(settings: [SettingValue(.historyRevisionsMax, seed % 2 == 0 ? 5 : 1000)])
        _ = state.apply(Command(operation: .raiseFeatureLevel(EtcdLimits.featureLevel)))
        var (requests, model) = (EtcdRequests(seed: seed), EtcdModel())
        for step in 1...200 {
            let operation = requests.operation()
            let command = Command(operation: .etcd(operation), featureLevel: EtcdLimits.featureLevel)
            var batch = CommandBatch()
            batch.append(command)
            try #require(try CommandBatch.decode(batch.payload()) == [command])
            let (floor, events, before) = (state.etcdFloor, model.events.count, model.revision)
            let outcome = state.apply(command)
            let expected = model.apply(operation, floor: floor, chosenID: outcome.chosenID)
            try #require(
                outcome.etcdResult == expected && state.etcdRevision == model.revision, "step \(step): \(operation)")
            var cursor = EtcdEventCursor(state, from: before + 1, through: model.revision)
            var found: [EtcdEvent?] = []
            while cursor.revision != nil { found.append(cursor.advance()) }
            try #require(found == Array(model.events[events...]), "step \(step): \(operation)")
            requests.revision = model.revision
            guard step % 25 == 0 else { continue }
            var (writer, reader) = (StateImageWriter(state), StateImageReader())
            while let piece = writer.next(bytes: 4096) { try reader.read(piece) }
            let copy = try reader.finish()
            try #require(copy.stateHash == state.stateHash && copy.recomputedHash() == state.stateHash)
            try #require(copy.etcdFloor == state.etcdFloor && copy.stateBytes == state.stateBytes)
            state = copy
        }
    }
}

extension Outcome {
    fileprivate var chosenID: Int64 {
        if case .applied(let results) = verdict { results.first?.number ?? 0 } else { 0 }
    }

    fileprivate var etcdResult: Result<EtcdResponse?, EtcdRule>? {
        if case .refused(let refusal) = verdict {
            return EtcdRule(rawValue: UInt8(refusal.number ?? 0)).map { .failure($0) }
        }
        return if case .etcd(let response) = details { .success(response) } else { .success(nil) }
    }
}
