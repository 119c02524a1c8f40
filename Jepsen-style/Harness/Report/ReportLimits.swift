/// These limits keep a report small enough for a phone, however long the run was.
enum ReportLimits {
    /// Clients beyond this number share the last lane of the timeline.
    static let lanesMax = 40
    /// The rows of a counterexample. Of a longer one, the first and the last operations are shown.
    static let stepsMax = 200
    /// The operations listed on each side of the end of a counterexample.
    static let contextOperations = 20
    static let valueCharactersMax = 600
    /// The end of a member's log that the report of a failed run includes.
    static let logBytesMax: UInt64 = 32 << 10
    /// How deep the index looks for runs: a store, its suites, their runs.
    static let directoryLevelsMax = 3
    /// The connections that `serve` handles at once. A browser opens six.
    static let connectionsMax = 32
    static let requestBytesMax = 16 << 10
}
