import ConcordAPI
import ConcordText

/// One process of a service, with its network address.
public struct ServiceInstance: Hashable, Sendable {
    /// Unique within the service. Defaults to `ADDRESS:PORT`, so a restarted process replaces its old registration.
    public var id: String
    /// An IP address or host name. IPv6 addresses have no brackets.
    public var address: String
    /// The port, from 1 to 65535.
    public var port: Int
    /// The zone the instance runs in, for callers that prefer nearby instances.
    public var zone: String?
    /// The instance's relative share of calls; at least 1.
    public var weight = 1
    /// Tags that callers can filter by.
    public var tags: Set<String> = []
    /// Arbitrary key-value data for callers.
    public var metadata: [String: String] = [:]

    /// `HOST:PORT`, with brackets around an IPv6 address.
    public var authority: String { ServiceInstance.authority(address, port) }

    /// Creates an instance at the given address.
    /// - Parameter id: defaults to `ADDRESS:PORT`.
    public init(address: String, port: Int, zone: String? = nil, id: String? = nil) {
        self.address = address
        self.port = port
        self.zone = zone
        self.id = id ?? ServiceInstance.authority(address, port)
    }

    private static func authority(_ address: String, _ port: Int) -> String {
        AuthorityText.text(address: address, port: UInt16(clamping: port))
    }
}

extension ServiceInstance {
    init(_ document: InstanceDocument) {
        self.init(address: document.address, port: Int(document.port), zone: document.zone, id: document.id)
        weight = Int(min(max(1, document.weight), UInt64(ClientLimits.instanceWeightMax)))
        tags = Set(document.tags)
        metadata = document.metadata
    }

    func request(lease: String, checks: [ServiceCheck]) -> RegistrationRequest {
        RegistrationRequest(
            lease: lease, address: address, port: UInt16(clamping: port), tags: tags.sorted(), zone: zone,
            weight: UInt64(clamping: weight), metadata: metadata, checks: checks.isEmpty ? nil : checks.map(\.request))
    }

    func check() throws(ConcordError) {
        guard AddressLiteral.isHost([UInt8](address.utf8)[...]), (1...65535).contains(port),
            (1...ClientLimits.instanceWeightMax).contains(weight)
        else {
            throw ConcordError(
                .invalidArgument,
                detail: "an instance needs a valid address, a port from 1 to 65535 and a weight from 1 to 1,000,000")
        }
    }
}
