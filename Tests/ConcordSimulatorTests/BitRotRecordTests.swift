import ConcordRaft
import ConcordSimulator
import ConcordStorage
import Testing

@Suite struct BitRotRecordTests {
    @Test func `a refusal to start is excused only by rot that explains it`() {
        let log = "log-0000000000000002"
        let older = "snapshot-0000000000000004-0000000000000001"
        let newer = "snapshot-0000000000000008-0000000000000001"
        let cases: [(rotten: [String], logGap: UInt64?, refused: String, isExcused: Bool)] = [
            (["member"], nil, "member", true),
            ([log], nil, log, true),
            ([older, newer], nil, log, true),
            ([newer], 8, log, true),
            ([newer], 4, newer, true),
            ([newer], 3, log, false),
            ([newer], nil, log, false),
            ([older], 8, log, false),
            (["vote"], 8, log, false),
            ([log], nil, "member", false),
            (["\(log).new"], nil, log, false),
        ]
        for row in cases {
            var record = BitRotRecord()
            for file in row.rotten { record.recordRot(in: file) }
            if let index = row.logGap { record.recordLogGap(upTo: LogIndex(index)) }
            let refusal = StorageError.damaged(file: row.refused, offset: 0, what: "")
            let isExcused = record.explains(refusal, snapshots: [LogIndex(4), LogIndex(8)])
            #expect(isExcused == row.isExcused, "\(row)")
        }
    }
}
