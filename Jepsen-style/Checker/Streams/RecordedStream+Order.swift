/// The state of the order check as it advances through a stream.
private struct StreamPlace {
    /// Every revision up to this one was delivered or precedes the start of the watch.
    var delivered: Int64?
    var last: RecordedOperation
    /// The multi-part revision in progress, and the latest part received.
    var open: (revision: Int64, part: Int64)?
    /// The paths delivered so far in the current revision or in the initial snapshot.
    var paths: Set<WatchPath> = []
    var isSynced = false
    var ended: RecordedOperation?
}

extension RecordedStream {
    /// Checks the stream on its own for reordering, duplicates, torn revisions and events outside its scope.
    func orderViolation() -> HistoryViolation? {
        var place = StreamPlace(delivered: from.map { $0 - 1 }, last: opening)
        for (document, operation) in documents {
            if let fault = fault(document, &place) {
                return .of("\(opening.place), watching \(scope.path): \(fault)", [opening, place.last, operation])
            }
            place.last = operation
        }
        return nil
    }

    private func fault(_ document: Document, _ place: inout StreamPlace) -> String? {
        if place.ended != nil { return "the stream continued after reporting compacted" }
        if let open = place.open {
            guard case .events(open.revision, open.part + 1, _, _) = document else {
                return "revision \(open.revision) was torn: something else came before its last part"
            }
        }
        switch document {
        case .initial(let path, let revision): return initial(path, revision, &place)
        case .synced(let revision):
            if from != nil || place.isSynced { return "unexpected synced" }
            place.isSynced = true
            place.paths = []
            place.delivered = revision
            return nil
        case .progress(let revision):
            guard let delivered = place.delivered else { return "progress came before synced" }
            if revision < delivered { return "progress fell back from \(delivered) to \(revision)" }
            place.delivered = revision
            return nil
        case .compacted(let firstAvailable):
            if let delivered = place.delivered, firstAvailable <= delivered + 1 {
                return "it received compacted, though \(delivered + 1), its next revision, was still available"
            }
            place.ended = place.last
            return nil
        case .events(let revision, let part, let isLast, let events):
            return self.events(revision, part, isLast, events, &place)
        }
    }

    private func initial(_ path: WatchPath, _ revision: Int64?, _ place: inout StreamPlace) -> String? {
        if opening.argument["initial"] != .bool(true) || from != nil || place.isSynced {
            return "an initial node came where none was asked for"
        }
        if !scope.contains(path) { return "\(path) is out of scope" }
        return place.paths.insert(path).inserted ? nil : "\(path) appears twice in the initial state"
    }

    private func events(
        _ revision: Int64, _ part: Int64?, _ isLast: Bool, _ events: [WatchEvent], _ place: inout StreamPlace
    ) -> String? {
        guard let delivered = place.delivered else { return "an event came before synced" }
        if revision <= delivered {
            return from == delivered + 1 && place.last == opening
                ? "revision \(revision) lies before the beginning, \(delivered + 1)"
                : "revision \(revision) came after \(delivered) had been delivered: reordered or duplicated"
        }
        if place.open == nil {
            if let part, part != 1 { return "revision \(revision) began with part \(part)" }
            place.paths = []
        }
        for event in events {
            if !scope.contains(event.path) { return "\(event.path) is out of scope" }
            if !place.paths.insert(event.path).inserted {
                return "\(event.path) came twice in revision \(revision)"
            }
        }
        place.open = isLast ? nil : (revision, part ?? 1)
        if isLast { place.delivered = revision }
        return nil
    }
}
