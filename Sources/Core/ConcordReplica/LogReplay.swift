import ConcordModel
package import ConcordRaft
package import ConcordState

/// Applies log entries to a state machine the same way a running member does.
package struct LogReplay: Sendable {
    /// Why an entry could not be applied. The state is left unchanged.
    package enum EntryError: Error, Equatable {
        case malformed
        /// The entry needs a newer build. A running member would halt at this entry too.
        case newerFeatureLevel(UInt16)
    }

    package private(set) var state: StateMachine
    /// The index of the last applied entry.
    package private(set) var index: LogIndex

    package init(state: StateMachine, index: LogIndex) {
        self.state = state
        self.index = index
    }

    /// Applies the next entry and returns its number of commands (1 for other kinds of entry).
    @discardableResult
    package mutating func apply(_ entry: Entry) throws(EntryError) -> Int {
        guard entry.index == index.next else { throw .malformed }
        switch entry.kind {
        case .noop:
            begin(entry)
            return 1
        case .configuration:
            guard let configuration = Configuration(payload: entry.payload) else { throw .malformed }
            begin(entry)
            state.configure(configuration.members.map(\.applied))
            return 1
        case .commands:
            guard let commands = try? CommandBatch.decode(entry.payload) else { throw .malformed }
            let needed = commands.map(\.requiredFeatureLevel).max() ?? 0
            guard needed <= ModelLimits.featureLevel else { throw .newerFeatureLevel(needed) }
            begin(entry)
            for command in commands { _ = state.applyUnanswered(command) }
            return commands.count
        }
    }

    private mutating func begin(_ entry: Entry) {
        state.beginEntry(epoch: Epoch(entry.term.rawValue), clock: entry.clock)
        index = entry.index
    }
}
