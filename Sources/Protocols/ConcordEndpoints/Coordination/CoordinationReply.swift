import ConcordAPI
import ConcordModel

/// Selects the response format for a lease, lock, guard or service request.
enum CoordinationReply: Equatable, Sendable {
    case grantedLease
    /// `isOne` distinguishes a single-lease keep-alive from a batch.
    case keepAlive(isOne: Bool)
    case lease
    /// A lease whose lock or permit is younger than a claim of the other kind.
    case secondLease
    case leases
    case endedLease(LeaseID)
    case lockClaim(LeaseID)
    case lock
    case locks
    case releasedLock
    /// `lock` is the lock being set as the guard, or `nil` for a read.
    case pathGuard(lock: Key?)
    case guards
    case removedGuard
    case instance(ServiceInstanceKey, InstanceContent?, LeaseID?)
    /// `ifNoneMatch` holds the entity tags that the client has cached.
    case service(name: [UInt8], InstanceFilter, ifNoneMatch: [[UInt8]])
    case services(ServicesFormat)
    case serviceChanges(name: [UInt8])
    indirect case runStart(Timetable, callerTime: Int64?)
    /// A run was asked for in a zone that this member does not know. The job's record tells whether others do.
    indirect case unknownZone(String, message: String)
    case changedSchedule
    case schedule
    case schedules
    case machines
    case changedMachine(name: [UInt8])
    /// The front end answers with the view, which it reads afterwards. It also supplies an address if there is none.
    case attachment(name: [UInt8], datacenter: String)
    /// `attachedAt` is the revision of the write that this read answers.
    case machine(datacenter: String, attachedAt: Revision?)
}

/// Selects the instances to include in a service listing.
struct InstanceFilter: Hashable, Sendable {
    var tag: [UInt8]?
    var zone: [UInt8]?
    var isDraining: Bool
    var includesUnlisted = false
}

/// The output format of the service list.
enum ServicesFormat: Sendable {
    case names
    /// The format of Prometheus HTTP service discovery.
    case prometheus
    /// The format of Traefik's HTTP provider.
    case traefik
}

extension PendingReply {
    var coordinationReply: CoordinationReply? {
        if case .coordination(let reply) = kind { reply } else { nil }
    }

    @inline(__always) var isRunStart: Bool {
        if case .coordination(.runStart) = kind { true } else { false }
    }

    @inline(__always) var showsLease: Bool {
        if case .coordination(.lease) = kind { true } else { false }
    }

    var isMachineChange: Bool {
        if case .coordination(.changedMachine) = kind { true } else { false }
    }

    /// Whether `HTTPFrontEnd+Machines` has a part in the request.
    @inline(__always) var showsMachine: Bool {
        switch kind {
        case .coordination(.attachment), .coordination(.machine): true
        default: false
        }
    }

    var isLockClaim: Bool {
        if case .coordination(.lockClaim) = kind { true } else { false }
    }
}

/// An instance's registration data, excluding its lease. The state machine stores this JSON as opaque bytes.
struct InstanceContent: Codable, Equatable, Sendable {
    var address: String
    var port: UInt16
    var tags: [String]?
    var zone: String?
    var weight: UInt64?
    var metadata: [String: String]?

    init(_ request: RegistrationRequest) {
        address = request.address
        port = request.port
        tags = request.tags
        zone = request.zone
        weight = request.weight
        metadata = request.metadata
    }

    func document(id: [UInt8], isDraining: Bool, lease: LeaseID?, revision: Revision) -> InstanceDocument {
        InstanceDocument(
            id: String(decoding: id, as: UTF8.self), address: address, port: port, tags: tags ?? [], zone: zone,
            weight: weight ?? 1, metadata: metadata ?? [:], draining: isDraining,
            lease: lease?.text ?? RegistrationRequest.noLease,
            revision: revision.rawValue)
    }
}

extension LeaseID {
    /// The id as 16 hexadecimal digits.
    var text: String { HexadecimalText.text(rawValue) }

    init(_ digits: ArraySlice<UInt8>) throws(Problem) {
        guard let number = HexadecimalText.number64(digits), number > 0 else {
            throw Problem(.invalidRequest, "a lease's id has 16 hexadecimal digits, as returned by POST /v1/leases")
        }
        self.init(number)
    }

    init(_ text: String) throws(Problem) {
        try self.init([UInt8](text.utf8)[...])
    }
}
