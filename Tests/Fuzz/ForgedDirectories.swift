import ConcordRaft
import ConcordStorage

/// Fuzzes a modified data directory with recomputed checksums, to reach the parsers that checksums normally protect.
/// The directory must either be refused, or open with a gapless log that accepts a write and reopens intact.
func fuzz(_ input: [UInt8]) {
    var parts = InputBytes(input)
    guard var directory = Directory.stages.last?.directory else { preconditionFailure("nothing was written") }
    let linksGroups = parts.byte() & 1 == 0
    while !parts.isEmpty && directory.changes < 8 { directory.change(&parts) }
    Forger(linksGroups: linksGroups).seal(&directory)
    precondition(
        directory.changes > 0 || directory.files == Directory.stages.last?.directory.files,
        "the forger computes other checksums than the storage")
    let disk = directory.disk()
    guard var opened = try? Directory.open(disk) else { return }
    let recovered = opened.recovered
    // The boot counter is exhausted, which no real member lives to see.
    guard opened.member.record.boot < UInt64.max else { return }
    for (number, entry) in recovered.entries.enumerated() {
        precondition(entry.index.rawValue == UInt64(number) + 1, "a log with a hole")
    }
    let new = Entry(
        index: LogIndex(UInt64(recovered.entries.count) + 1), term: Term(9), clock: 9, kind: .noop, payload: [])
    let isWritten: Void? = try? {
        _ = try opened.log.write([LogWrite(sequence: .zero, hardState: nil, entries: [new])])
    }()
    precondition(isWritten != nil, "the recovered log refuses a write")
    guard let again = try? Directory.open(disk).recovered else {
        precondition(Directory.hasExhaustedCounter(disk), "the directory fails to reopen")
        return
    }
    precondition(again.hardState == recovered.hardState, "reopening changed the vote")
    precondition(again.entries == recovered.entries + [new], "reopening changed the log")
}
