import ConcordChecker
import Testing

@Suite struct InitialListingTests {
    /// The node is written at revisions 5 and 8.
    private func verdict(listed: Int, synced: Int) -> Verdict {
        var lines = TimedLines()
        for revision in [5, 8] { lines.call("put", key: .text("/a"), from: revision, to: revision, revision: revision) }
        lines.call(
            "watch", .fields(["initial": .bool(true)]), key: .text("/a"), from: 0, to: 10, process: .text("watch"))
        let node = HistoryValue.fields(["path": .text("/a"), "revision": .number(listed)])
        lines.deliver("event", .fields(["type": .text("initial"), "node": node]), key: .null, at: 11)
        lines.deliver("event", .fields(["type": .text("synced"), "revision": .number(synced)]), key: .null, at: 12)
        return WatchChecker.check(lines.operations)
    }

    @Test func `an initial listing shows each node as of the revision of synced`() {
        #expect(verdict(listed: 5, synced: 7) == .valid && verdict(listed: 8, synced: 8) == .valid)
        #expect(verdict(listed: 5, synced: 8).violation?.explanation.contains("had changed at 8") == true)
    }
}
