import ConcordClient
import Synchronization

/// The events of one client, with the rules of docs/reference/swift.md that hold under any fault.
final class EventLedger: Sendable {
    private let events = Mutex<[ConcordEvent]>([])

    /// The level and the details of each kind.
    private static let forms: [ConcordEvent.Kind: (level: ConcordEvent.Level?, details: [String])] = [
        .retry: (.info, ["endpoint", "reason"]), .clusterUnavailable: (.warning, ["endpoint", "reason"]),
        .clusterAvailable: (.info, ["endpoint", "seconds"]), .memberChanged: (.info, ["endpoint", "previous"]),
        .renewalFailed: (.warning, ["lease", "endpoint", "reason"]), .leaseLost: (.error, ["lease", "reason"]),
        .registered: (.info, ["service", "instance"]), .draining: (.info, ["service", "instance"]),
        .registrationFailing: (.warning, ["service", "instance", "reason"]),
        .checkChanged: (nil, ["service", "instance", "check", "status"]),
    ]

    var count: Int { events.withLock { $0.count } }

    func add(_ event: ConcordEvent) { events.withLock { $0.append(event) } }

    /// - Parameter mark: an earlier `count`.
    func all(_ kind: ConcordEvent.Kind, since mark: Int = 0) -> [ConcordEvent] {
        events.withLock { $0[mark...].filter { $0.kind == kind } }
    }

    var problems: [String] {
        var (problems, isUnavailable, lost) = ([String](), false, Set<String?>())
        for event in events.withLock({ $0 }) {
            let form = Self.forms[event.kind]
            let level = form?.level ?? (event.metadata["status"] == "passing" ? .info : .warning)
            if event.level != level || form?.details.allSatisfy({ event.metadata[$0] != nil }) != true {
                problems.append("an event has the level \(event.level) and the wrong details: \(event)")
            }
            let isRepeated =
                switch event.kind {
                case .clusterUnavailable: exchange(&isUnavailable, with: true)
                case .clusterAvailable: !exchange(&isUnavailable, with: false)
                case .leaseLost: !lost.insert(event.metadata["lease"]).inserted
                case .renewalFailed: lost.contains(event.metadata["lease"])
                default: false
                }
            if isRepeated { problems.append("an event tells nothing new: \(event)") }
        }
        return problems
    }
}
