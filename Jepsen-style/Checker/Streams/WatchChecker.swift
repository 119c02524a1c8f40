/// Checks watches. From its start revision, each stream delivers exactly the changes in its scope, in revision order,
/// with each revision complete and delivered once. All streams agree, and no read returns a state older than a revision
/// already delivered. docs/reference/histories.md lists the functions.
package enum WatchChecker {
    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        .of { () throws(MalformedHistory) in
            let ordered = operations.sorted { ($0.invoked, $0.returned) < ($1.invoked, $1.returned) }
            let streams = try RecordedStream.all(ordered)
            for stream in streams {
                if let found = stream.orderViolation() { return found }
            }
            var changes = try KnownChanges(ordered)
            for stream in streams {
                for event in stream.events {
                    if let found = changes.learn(event) { return found }
                }
            }
            if let found = changes.wrongPrevious() { return found }
            if let found = changes.missing(in: streams) { return found }
            return staleRead(ordered, streams)
        }
    }

    /// Finds a read that began after an event had arrived but was served from an older revision.
    private static func staleRead(_ operations: [RecordedOperation], _ streams: [RecordedStream]) -> HistoryViolation? {
        let reading: Set<String> = ["get", "list", "count"]
        let heard = streams.flatMap(\.progressMarks).sorted { $0.operation.returned < $1.operation.returned }
        var next = 0
        var highest: RecordedStream.ProgressMark?
        for read in operations where reading.contains(read.function) && read.outcome == .ok {
            if read.argument["local"] == .bool(true) || read.argument["at"] != nil { continue }
            while next < heard.count && heard[next].operation.returned < read.invoked {
                if highest.map({ $0.revision < heard[next].revision }) ?? true { highest = heard[next] }
                next += 1
            }
            guard let highest, let revision = read.revision, revision < highest.revision else { continue }
            return .of(
                "revision \(highest.revision) had been delivered to \(highest.operation.place), and a read that began "
                    + "afterwards was answered from revision \(revision)", [highest.operation, read])
        }
        return nil
    }
}
