import ConcordRaft
import ConcordStorage

/// Fuzzes a data directory with damaged, swapped or outdated files. The directory must either be refused and left
/// unchanged, or open repeatably with a log that was once written. Any loss at the end of the log must be recorded,
/// unless it looks like an unfinished last write.
func fuzz(_ input: [UInt8]) {
    var parts = InputBytes(input)
    let stages = Directory.stages
    guard let last = stages.last else { preconditionFailure("nothing was written") }
    var directory = last.directory
    while !parts.isEmpty && directory.changes < 5 { directory.change(&parts) }
    let disk = directory.disk()
    let before = disk.durableSnapshot()
    guard let recovered = opened(disk) else {
        precondition(disk.durableSnapshot() == before, "a refused directory was changed")
        return
    }
    precondition(stages.contains { $0.contains(recovered) }, "a log is read that was never written")
    precondition(stages.contains { $0.explains(recovered.hardState) }, "a vote is read that was never written")
    let claim = recovered.hardState.possibleLogLoss?.claim
    precondition(claim == nil || stages.contains { $0.last == claim }, "a log is claimed that was never written")
    if directory.changes <= 1 && directory.isWithinOneBlock {
        let isBeforeLast = recovered.entries == stages[stages.count - 2].entries
        let lacksLast = isBeforeLast && directory.lacksSectors(of: last.directory)
        precondition(last.contains(recovered) || lacksLast, "one bad block caused an unrecorded loss")
        precondition(last.explains(recovered.hardState), "one bad block lost a vote")
        precondition(claim == nil || claim == last.last, "one bad block made the member claim another log")
    }
    guard let again = opened(disk) else { preconditionFailure("the directory fails to reopen") }
    precondition(
        again.entries == recovered.entries && again.hardState == recovered.hardState,
        "reopening changed the log or vote")
}

private func opened(_ disk: SimulatedDisk) -> RecoveredLog? { try? Directory.open(disk).recovered }
