import ConcordRaft
import ConcordStorage

/// The data directory of a cluster member, with the following log (segment, block and entries):
///
///     log 1   0: 1...3 of term 1         one block
///             1: 4...9 of term 1         three blocks
///             4: 10...11 of term 2       one block
///             5: 12 of term 2            one block, the last group
struct MemberDirectory {
    static let file = "log-0000000000000001"
    static let groups: [(blocks: Range<Int>, first: UInt64)] = [(0..<1, 1), (1..<4, 4), (4..<5, 10), (5..<6, 12)]

    let disk = SimulatedDisk(seed: 3)
    let contents: [String: [UInt8]]
    let entries: [Entry]

    /// - Parameter own: this member's position among the voters. If out of range, the member is a learner that has not
    ///   yet received the configuration that adds it.
    init(members: Int = 3, own: Int = 0) throws {
        var opened = try openDirectory(disk)
        var record = opened.member.record
        record.clusterID = cluster
        record.initialConfiguration = Configuration(
            members: (0..<members).map { (number: Int) in
                Configuration.Member(
                    id: number == own ? ownID : MemberID(UInt128(number) + 1), name: "m\(number)",
                    peerAddress: "m\(number):1")
            })
        try opened.member.write(record)
        let groups = [
            ConcordStorageTests.entries(1...3, term: 1), ConcordStorageTests.entries(4...9, term: 1, bytes: 1500),
            ConcordStorageTests.entries(10...11, term: 2), ConcordStorageTests.entries(12...12, term: 2),
        ]
        try opened.log.write([write(HardState(term: Term(2), votedFor: MemberID(2)), [])])
        for group in groups { try opened.log.write([write(group)]) }
        entries = groups.flatMap { $0 }
        contents = disk.allContents()
    }

    func flip(byte: Int) { disk.flipBit(byte, ofByte: byte, in: MemberDirectory.file) }

    func open() throws(StorageError) -> RecoveredLog { try openDirectory(disk).recovered }

    func possibleLogLoss(claim: Bool, isConfirmed: Bool, term: UInt64 = 3) -> HardState {
        let last = LastEntry(term: Term(2), index: LogIndex(12))
        let possibleLogLoss = PossibleLogLoss(term: Term(term), claim: claim ? last : nil, isConfirmed: isConfirmed)
        return HardState(term: Term(term), votedFor: nil, possibleLogLoss: possibleLogLoss)
    }
}
