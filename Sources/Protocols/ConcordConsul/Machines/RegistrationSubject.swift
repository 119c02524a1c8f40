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
        id = serviceID.asInstanceID(on: registration.node)
        check = isCheck ? registration.checks.first?.name : nil
        mayLapse = registration.removeAfterMilliseconds != nil
    }
}

extension RegistrationSubject {
    /// The instance that a request to an agent removes.
    package init?(removedAt path: ArraySlice<UInt8>, isConsul: Bool, on machine: MachineHeader) {
        guard isConsul else {
            self.init(path: path, body: [], isConsul: false, on: machine)
            return
        }
        let prefix = "/v1/agent/service/deregister/".utf8
        guard path.starts(with: prefix), let target = try? ConsulTarget(path: path, query: []) else { return nil }
        self.init(id: Array(target.path.dropFirst(prefix.count)).asInstanceID(on: machine.claim.name))
    }

    package func names(_ key: ServiceInstanceKey) -> Bool { id == key.id && service ?? key.service == key.service }

    private init(id: [UInt8]) { self.id = id }
}
