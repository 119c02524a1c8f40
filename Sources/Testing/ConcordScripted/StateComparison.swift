import ConcordState

/// Compares a state with the one that is rebuilt from its image, field by field. An image has only the sources, so a
/// difference is an index, a counter or a shadow field that has not followed its source.
///
/// Fields are found by reflection, so a new one is compared unless `exception(for:)` names it.
struct StateComparison {
    private enum Rule {
        /// The field is local to a member, or has many forms for one content.
        case skip
        /// The number of an event. A rebuilt history counts from 1.
        case event
        /// The field is a bound that need not be tight.
        case bound((_ live: Any, _ rebuilt: Any) -> Bool)
    }

    private static func exception(for field: String) -> Rule? {
        switch field {
        case "lastEvent", "previousOfKey", "previousOfParent", "lastChildChange": .event
        case "entryRevision", "writers", "turnStepsLeft", "bytesSeen", "statusChangesCount", "writesCount": .skip
        case "settledClaims", "changedLocks", "changedTopics", "changedLeases": .skip
        case "lastFreed", "panicSettingRevision", "oldest", "droppedBytes": .skip
        // Its keys hold the numbers of events, which an image does not keep.
        case "_closedDeletions": .skip
        // It forgets its outdated records late, so an invariant compares the others.
        case "catalogChanges": .skip
        // The image's hash covers these.
        case "origins", "compiled", "detail": .skip
        case "bodyBytesMax": .bound { $0 as? Int ?? 0 >= $1 as? Int ?? .max }
        case "hasACLs": .bound { $0 as? Bool == true || $1 as? Bool == false }
        case "lengths": .bound { ~($0 as? UInt64 ?? 0) & ($1 as? UInt64 ?? .max) == 0 }
        default: nil
        }
    }

    /// The number of the oldest event in each of the two states.
    private let firstEvents: (live: UInt64, rebuilt: UInt64)

    /// - Returns: the first difference, or `nil`.
    static func difference(inImageOf state: StateMachine) -> String? {
        var (writer, reader) = (StateImageWriter(state), StateImageReader(featureLevelMax: .max))
        var (live, rebuilt) = (state, StateMachine())
        do throws(StateImageError) {
            while let piece = writer.next(bytes: 1 << 16) { try reader.read(piece) }
            rebuilt = try reader.finish()
        } catch {
            return "its image cannot be read: \(error)"
        }
        let comparison = StateComparison(firstEvents: (live.eventCounts().evicted, rebuilt.eventCounts().evicted))
        return comparison.difference(live, rebuilt).map { "state\($0) in the state that its image gives" }
    }

    private func difference(_ live: Any, _ rebuilt: Any) -> String? {
        if let live = live as? any Equatable { return live.equals(rebuilt) ? nil : " is \(live), but \(rebuilt)" }
        if let live = (live as? any Listed)?.elements, let rebuilt = (rebuilt as? any Listed)?.elements {
            guard live.count == rebuilt.count else { return " has \(live.count) elements, but \(rebuilt.count)" }
            return live.indices.lazy.compactMap { position in
                difference(live[position], rebuilt[position]).map { "[\(position)]\($0)" }
            }.first
        }
        let (one, other) = (Mirror(reflecting: live).children, Mirror(reflecting: rebuilt).children)
        guard one.count == other.count else { return " is \(live), but \(rebuilt)" }
        for (one, other) in zip(one, other) {
            let name = one.label ?? ""
            if let found = difference(one.value, other.value, by: Self.exception(for: name)) {
                return ".\(name)\(found)"
            }
        }
        return nil
    }

    private func difference(_ live: Any, _ rebuilt: Any, by rule: Rule?) -> String? {
        switch rule {
        case nil: return difference(live, rebuilt)
        case .skip: return nil
        case .bound(let holds): return holds(live, rebuilt) ? nil : " is \(live), but \(rebuilt)"
        case .event:
            func position(_ number: Any, after first: UInt64) -> UInt64? {
                (number as? UInt64).flatMap { $0 < first ? nil : $0 - first }
            }
            let (one, other) = (position(live, after: firstEvents.live), position(rebuilt, after: firstEvents.rebuilt))
            return difference(one as Any, other as Any)
        }
    }
}

extension Equatable {
    fileprivate func equals(_ other: Any) -> Bool { self == other as? Self }
}

/// A container whose layout depends on the order of its changes.
private protocol Listed {
    var elements: [Any] { get }
}

extension OrderedIndex: Listed {
    fileprivate var elements: [Any] { all }
}

extension PagedQueue: Listed {
    fileprivate var elements: [Any] { (first..<next).map { self[$0] } }
}
