package import ConcordAPI
import ConcordBytes
import ConcordGateway
package import ConcordModel

/// What a member makes of the body of `PUT /v1/agent/service/register`, so that an agent can know it beforehand.
package struct AgentService: Sendable {
    /// What the agent runs for a script check, a Docker check or an alias check.
    package struct Script: Sendable {
        package let check: String
        package let arguments: [String]
        package let schedule: ProbeSchedule
        package let timeoutMilliseconds: UInt64
        /// If it is set, there are no arguments.
        package var alias: CheckAlias?
    }

    package let key: ServiceInstanceKey
    package let checks: [CheckDefinition]
    package let scripts: [Script]

    package init(_ body: [UInt8], on machine: MachineHeader) throws(Problem) {
        let (json, reader) = (try GoJSON(parsing: body), RegistrationReader(machine))
        do throws(ConsulReply) {
            let fields = try Fields(json)
            let registration = try reader.agentService(fields)
            guard let instance = registration.instance else { throw ConsulReply(400, "Missing service name") }
            key = instance.name
            checks = registration.checks
            scripts = try reader.checks(of: fields).map { check throws(ConsulReply) in try check.script(on: reader.node)
            }
            .compactMap { $0 }
        } catch {
            throw Problem(.invalidRequest, error.response.body.text)
        }
    }

    /// Returns the name that a check with this id has in Concord's own API.
    package static func checkName(of id: String) -> String { CheckReader.name(of: Array(id.utf8)).text }
}
