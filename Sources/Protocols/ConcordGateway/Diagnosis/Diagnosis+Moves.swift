import ConcordAPI
import ConcordBytes
import ConcordModel
package import ConcordState

extension Diagnosis {
    mutating func checkMoves() {
        for move in state.moves.all where move.holdsKeys {
            let age = wallMilliseconds.reduced(by: move.reportedAt)
            let peer = move.peerName + (move.peers.first.map { " at \($0)" } ?? "")
            let task = "'concord \(move.command)' of \(move.subject) with \(peer)"
            if move.stage == .finished {
                add(
                    "keys_moved_away", .notice, subject: move.name,
                    "The keys \(move.subject) have moved to \(peer), and take no writes here.",
                    advice: "To use them here again, as they were then, run 'concord moves end \(move.name)'.")
            } else if age > 6 * MoveLimits.reportMilliseconds {
                let surrender = move.scope == .etcd && move.isWhole && move.direction == .inward
                add(
                    "move_stalled", .warning, subject: move.name,
                    "\(task) has not been heard of for \(Diagnosis.span(age)). It has not finished, so these keys take no "
                        + "writes here.",
                    advice: "Run the command again. To give the move up, run 'concord "
                        + (surrender ? "import-etcd --abandon'." : "moves end \(move.name)'."))
            } else {
                add(
                    "move_under_way", .notice, subject: move.name,
                    "\(task) has not finished, so these keys take no writes here.",
                    advice: "Finish it where it runs. If it has ended, run it again.")
            }
        }
    }
}

extension MetricsText {
    package mutating func addMoves(_ moves: MoveTable) {
        let count = moves.all.count { $0.holdsKeys && $0.stage != .finished }
        add(.gauge, "concord_moves_unfinished", count, "Imports and exports that hold keys, and have not finished.")
    }
}
