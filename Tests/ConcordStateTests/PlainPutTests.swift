import ConcordBytes
import ConcordModel
import ConcordState
import Testing

/// A plain write has a short way through the log and the state. It must not differ from the way of all commands.
@Suite struct PlainPutTests {
    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func `plain writes have the bytes, outcomes and states of commands`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var (short, long) = (StateMachine(), StateMachine())
        var (next, shortCount) = ([UInt64](repeating: 1, count: 3), 0)
        for step in 0..<200 as Range<UInt64> {
            // Some commands are repeated, late, out of order, or of an earlier boot.
            let member = Int(random.below(3))
            next[member] += 1
            let sequence = random.chance(percent: 70) ? next[member] : 1 + random.below(next[member] + 5)
            let origin = Origin(
                member: UInt128(member + 1), boot: 1 + (step + random.below(20)) / 80, sequence: sequence,
                done: random.below(sequence))
            let key = Key(text: ["/a", "/a/b", "/c", "/missing/d"][Int(random.below(4))])
            let put = PutOperation(key: key, value: [UInt8](repeating: 7, count: Int(random.below(40))))
            // The states refuse a level above their own.
            let level: UInt16 = random.chance(percent: 10) ? 4 : 1
            let command = Command(operation: .put(put), origin: origin, featureLevel: level, wallMilliseconds: step)
            let encoded = EncodedCommand(plain: put, origin: origin, featureLevel: level, wallMilliseconds: step)
            try #require(encoded == EncodedCommand(command))

            var (batch, decoded) = (CommandBatch(), DecodedBatch())
            batch.append(command)
            let payload = batch.payload()
            try decoded.decode(payload)
            let plain = try #require(decoded.puts.first)
            short.beginEntry(epoch: Epoch(1), clock: step)
            long.beginEntry(epoch: Epoch(1), clock: step)
            let outcome = short.apply(plain, in: payload)
            if outcome != nil { shortCount += 1 }
            try #require(outcome ?? short.apply(plain.command(in: payload)) == long.apply(command))
            if random.chance(percent: 50) { short.endEntry() }
            try #require(short.stateHash == long.stateHash)
        }
        #expect(shortCount > 50 && short.image(pieceBytes: 4096) == long.image(pieceBytes: 4096))
        expectConsistent(short)
    }

    @Test func `a write with any option is not plain`() throws {
        let key = Key(text: "/a")
        let origin = Origin(member: 1, boot: 1, sequence: 1, done: 0)
        for put in [
            PutOperation(key: key, value: nil), PutOperation(key: key, value: [], condition: .absent),
            PutOperation(key: key, value: [], createsParents: true),
            PutOperation(key: key, value: [], needsParent: false),
            PutOperation(key: key, value: [], owner: .permanent),
            PutOperation(key: key, value: [], owner: .lease(LeaseID(1))),
        ] {
            #expect(EncodedCommand(plain: put, origin: origin, featureLevel: 1, wallMilliseconds: 0) == nil)
            var (batch, decoded) = (CommandBatch(), DecodedBatch())
            batch.append(Command(operation: .put(put), origin: origin))
            try decoded.decode(batch.payload())
            #expect(decoded.puts.isEmpty && decoded.commands.count == 1)
        }
    }
}
