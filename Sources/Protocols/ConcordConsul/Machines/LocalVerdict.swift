package import ConcordAPI
import ConcordBytes
package import ConcordGateway
package import ConcordModel

/// Corrects a stale answer of `agent/health/service` by what the agent's own checks have found since.
package struct LocalVerdict: Sendable {
    private let worst: CheckStatus
    private let statuses: [ServiceInstanceKey: CheckStatus]
    private let node: [UInt8]

    /// Returns `nil` for another request, or if the agent knows nothing against its services.
    /// - Parameter statuses: those of the machine's instances that do not pass.
    package init?(path: ArraySlice<UInt8>, statuses: [ServiceInstanceKey: CheckStatus], on machine: MachineHeader) {
        guard let path = (try? ConsulTarget(path: path, query: []))?.path else { return nil }
        func subject(_ kind: String) -> [UInt8]? {
            let prefix = "/v1/agent/health/service/\(kind)/".utf8
            return path.starts(with: prefix) ? Array(path.dropFirst(prefix.count)) : nil
        }
        let (name, id, node) = (subject("name")?.escaping("/"), subject("id"), machine.claim.name)
        guard name != nil || id != nil else { return nil }
        let asked = statuses.filter { key, _ in
            key.isNodeCheck || key.service == name || id.map { key.has(id: $0, on: node) } == true
        }
        guard let worst = asked.values.max() else { return nil }
        self.worst = worst
        self.statuses = asked
        self.node = node
    }

    /// An answer only gets worse, because it may also depend on checks that the agent does not run.
    package func applied(to response: ServiceResponse) -> ServiceResponse {
        guard response.status == 200 || response.status == 429 else { return response }
        var response = response
        response.status = worst == .warning ? 429 : 503
        switch GoJSON(stored: response.body) {
        case .array(let services): response.body = GoJSON.array(services.map(corrected)).encoded
        case .object(let members): response.body = corrected(.object(members)).encoded
        default: response.body = Array(worst.consulName.utf8)
        }
        return response
    }

    private func corrected(_ service: GoJSON) -> GoJSON {
        let id = service["Service"]["ID"].string ?? []
        guard let status = statuses.filter({ $0.key.isNodeCheck || $0.key.has(id: id, on: node) }).values.max() else {
            return service
        }
        return .object(service.members.map { ($0, $0 == "AggregatedStatus" ? GoJSON(status.consulName) : $1) })
    }
}

extension ServiceInstanceKey {
    /// Whether Consul's API shows this instance with the id, whichever form has registered it.
    fileprivate func has(id shown: [UInt8], on node: [UInt8]) -> Bool {
        id == shown.asInstanceID(on: node) || shown == service + ":".utf8 + id
    }
}
