package import ConcordAPI
import ConcordBytes
package import ConcordModel

/// The instance or the check that a request to an agent registers.
package struct RegistrationSubject: Equatable, Sendable {
    /// `nil` if the request names only the id.
    package private(set) var service: [UInt8]?
    package private(set) var id: [UInt8]
    package private(set) var check: String?
    /// Whether the registration has `remove_after`. It does not tell subjects apart.
    package private(set) var mayLapse = false

    package static func == (one: Self, other: Self) -> Bool {
        one.service == other.service && one.id == other.id && one.check == other.check
    }

    package init(service: [UInt8]?, id: [UInt8], check: String?, mayLapse: Bool) {
        self.service = service
        self.id = id
        self.check = check
        self.mayLapse = mayLapse
    }

    package init?(path: ArraySlice<UInt8>, body: [UInt8], isConsul: Bool, on machine: MachineHeader) {
        guard isConsul else {
            guard let names = try? NodePath(percentEncoded: path).bytes.split(separator: Key.separator),
                names.count == 4
            else { return nil }
            service = Array(names[2])
            id = Array(names[3])
            mayLapse = (try? JSONDocument.decodeRequest(RegistrationRequest.self, from: body))?.removeAfter != nil
            return
        }
        let reader = RegistrationReader(machine)
        let isCheck = path.equals("/v1/agent/check/register")
        guard isCheck || path.equals("/v1/agent/service/register"), let fields = try? Fields(GoJSON(stored: body)),
            let registration = try? isCheck ? reader.agentCheck(fields) : reader.agentService(fields),
            let serviceID = registration.serviceID
        else { return nil }
        service = registration.instance?.name.service
        id = registration.instance?.name.id ?? serviceID.asInstanceID(on: registration.node)
        check = isCheck ? registration.checks.first?.name : nil
        mayLapse = registration.removeAfterMilliseconds != nil
    }
}

extension RegistrationSubject {
    /// The instance that a request to an agent removes. A check is one if it belongs to the node.
    package init?(removedAt path: ArraySlice<UInt8>, isConsul: Bool, on machine: MachineHeader) {
        guard isConsul else {
            self.init(path: path, body: [], isConsul: false, on: machine)
            return
        }
        func named(after prefix: String) -> [UInt8]? {
            guard path.starts(with: prefix.utf8) else { return nil }
            return (try? ConsulTarget(path: path, query: [])).map { Array($0.path.dropFirst(prefix.utf8.count)) }
        }
        if let check = named(after: "/v1/agent/check/deregister/") {
            self.init(id: ServiceInstanceKey(nodeCheck: CheckReader.name(of: check), on: machine.claim.name).id)
        } else if let service = named(after: "/v1/agent/service/deregister/") {
            self.init(id: service.asInstanceID(on: machine.claim.name))
        } else {
            return nil
        }
    }

    package func names(_ key: ServiceInstanceKey) -> Bool { id == key.id && service ?? key.service == key.service }

    private init(id: [UInt8]) { self.id = id }
}
