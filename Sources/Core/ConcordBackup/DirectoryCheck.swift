import ConcordModel
package import ConcordRaft
import ConcordReplica
package import ConcordState
package import ConcordStorage

/// Checks a stopped member's data directory for damage, and rebuilds its state from the snapshot and log.
package struct DirectoryCheck: Sendable {
    /// A summary of the state at a log index.
    package struct Position: Equatable, Sendable {
        package var index: UInt64
        package var revision: UInt64
        package var epoch: UInt64
        package var hash: String
        package var nodes: UInt64
    }

    package let inspection: DirectoryInspection
    package private(set) var findings: [DirectoryFinding]
    /// The state in the newest usable snapshot, if any. It reflects only committed entries.
    package private(set) var snapshot: Position?
    /// The state after replaying the log. Entries after the snapshot may be uncommitted and could still be overwritten;
    /// only the other members can tell.
    package private(set) var end: Position?
    /// The replayed state and its log position, or `nil` if the base state or the log cannot be read.
    package private(set) var content: (state: StateMachine, position: LogPosition)?

    /// - Throws: if the directory cannot be listed. All other problems are reported as findings.
    package init(_ disk: some Disk) throws(StorageError) {
        inspection = try DirectoryInspection(disk)
        findings = inspection.findings
        guard let base = baseState(disk) else { return }
        if inspection.snapshots.first != nil { snapshot = Position(base.state, index: base.index) }
        guard inspection.isLogReadable else { return }
        replay(base)
    }

    package var isDamaged: Bool { findings.contains { $0.severity == .damage } }

    /// When a key was last changed, since 1970; `nil` if the history is empty.
    package var lastChangeWallMilliseconds: UInt64? { content?.state.lastChangeWallMilliseconds }

    /// The last index known to be committed. This is the snapshot's index, since only committed entries are applied.
    package var committedIndex: UInt64 { inspection.snapshots.first?.identity.index.rawValue ?? 0 }

    private struct Base {
        var state: StateMachine
        var index: LogIndex
    }

    /// Returns the state on which to replay the log: the newest snapshot, or else the cluster's initial state.
    private mutating func baseState(_ disk: some Disk) -> Base? {
        guard let newest = inspection.snapshots.first else {
            guard let initial = inspection.record?.initialConfiguration else { return nil }
            var state = StateMachine()
            state.configure(initial.members.map(\.applied))
            return Base(state: state, index: .zero)
        }
        do throws(RestoreError) {
            let state = try StateMachine.restored(from: newest, on: disk)
            return Base(state: state, index: newest.identity.index)
        } catch {
            let what =
                switch error {
                case .storage(let error): "it cannot be read: \(error)"
                case .image(let error): BackupError.image(error, offset: nil).description
                }
            findings.append(DirectoryFinding(.damage, file: newest.fileName, offset: 0, what: what))
            return nil
        }
    }

    private mutating func replay(_ base: Base) {
        var replay = LogReplay(state: base.state, index: base.index)
        for entry in inspection.entries where entry.index > base.index {
            do throws(LogReplay.EntryError) {
                try replay.apply(entry)
            } catch {
                let what =
                    switch error {
                    case .malformed: "cannot be read by this version"
                    case .newerFeatureLevel(let level):
                        "needs feature level \(level), and this version knows levels up to \(ModelLimits.featureLevel)"
                    }
                findings.append(
                    DirectoryFinding(
                        .damage, file: "log", offset: 0, what: "entry \(entry.index.rawValue) is intact, but \(what)"))
                break
            }
        }
        end = Position(replay.state, index: replay.index)
        let last = inspection.entries.last { $0.index == replay.index }
        let position = last.map { LogPosition(index: $0.index, term: $0.term, clock: $0.clock) }
        content = (replay.state, position ?? inspection.snapshots.first?.header.base.position ?? .start)
    }
}

extension DirectoryCheck.Position {
    fileprivate init(_ state: StateMachine, index: LogIndex) {
        self.init(
            index: index.rawValue, revision: state.revision.rawValue, epoch: state.epoch.rawValue,
            hash: HexadecimalNumber.text(state.recomputedHash()), nodes: state.nodesCount)
    }
}
