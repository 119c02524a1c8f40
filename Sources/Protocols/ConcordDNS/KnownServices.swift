import ConcordModel
import ConcordState

/// The services that were looked up recently. Each serves further queries for as long as the state shows no change of it,
/// and at most for `DNSLimits.knownMilliseconds`.
struct KnownServices {
    /// What a lookup has read.
    struct Source {
        fileprivate let name: [UInt8]
        fileprivate var revision: Revision
        /// These take no revision. Members are instances too, and access control decides what a name stands for.
        fileprivate let members: [ClusterMember]
        fileprivate let isAccessEnabled: Bool

        init(of name: [UInt8], in state: StateMachine) {
            self.name = name
            revision = state.revision
            members = state.members.members
            isAccessEnabled = state.isAccessEnabled
        }
    }

    private var services: [Key: (service: DNSService, source: Source)] = [:]
    /// The records that were added since all were last forgotten.
    private var count = 0
    private var forgetsAt: UInt64 = 0

    /// - Parameter source: what a new lookup would read.
    mutating func service(for label: [UInt8], from source: Source, in state: StateMachine, now: UInt64) -> DNSService? {
        if now >= forgetsAt { forget(); forgetsAt = now + DNSLimits.knownMilliseconds }
        guard let position = services.index(forKey: Key(label)), case let (service, known) = services.values[position],
            known.name == source.name, known.members == source.members, known.isAccessEnabled == source.isAccessEnabled,
            known.revision <= source.revision
        else { return nil }
        for subject in [ConsulSubject.service(source.name), .nodes] where known.revision < source.revision {
            if StepBudget.without({ try state.lastChange(of: subject, &$0) }).mayFollow(known.revision) { return nil }
        }
        // The history may soon lose the older revision.
        services.values[position].source.revision = source.revision
        return service
    }

    mutating func keep(_ service: DNSService, for label: [UInt8], from source: Source) {
        let records = 1 + service.targets.count + service.addresses.count
        if count + records > DNSLimits.knownRecordsMax { forget() }
        count += records
        services[Key(label)] = (service, source)
    }

    private mutating func forget() {
        services = [:]
        count = 0
    }
}
