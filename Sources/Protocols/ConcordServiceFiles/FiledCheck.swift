import ConcordAPI
import ConcordConsul
import ConcordModel

/// A check in Consul's form.
struct FiledCheck: Sendable {
    var id: String
    /// Of a separate check, `nil` means the whole machine.
    var serviceID: String?
    private var value: FileValue
    private let definition: CheckDefinition
    private var program: ServiceFile.Command?

    var line: Int { value.line }

    init(_ given: FileValue, defaultID: String, on machine: MachineHeader) throws(FileFault) {
        try given.refuseMembers(beyond: .check)
        id = try given.text(of: "checkid", "id") ?? defaultID
        value = given.joined.without("id", "checkid", "serviceid", "token")
        let holder = FileValue(
            .object([("Name", FileValue("a")), ("Check", value.adding(["CheckID": FileValue(id)]))]))
        let read: AgentService
        do { read = try AgentService(holder.json, on: machine) } catch { throw given.fault(error.detail) }
        definition = read.checks[0]
        program = read.scripts.first.map {
            ServiceFile.Command(
                check: $0.check, arguments: $0.arguments, schedule: $0.schedule,
                timeoutMilliseconds: $0.timeoutMilliseconds, warnsWithOne: true)
        }
        if let alias = read.scripts.first?.alias {
            program?.alias = alias
            program?.token = try given.text(of: "token")
        }
    }

    init(separate given: FileValue, on machine: MachineHeader) throws(FileFault) {
        try given.refuseMembers(beyond: .check)
        guard let id = try given.text(of: "id", "checkid", "name") else {
            throw FileFault(line: given.line, reason: "a check outside a service needs an id or a name")
        }
        try self.init(given, defaultID: id, on: machine)
        serviceID = try given.text(of: "serviceid")
        if serviceID == nil { value = value.without("deregistercriticalserviceafter") }
    }

    /// Stands for a check that cannot be run, and fails.
    init(missing id: String, line: Int) {
        self.id = AgentService.checkName(of: id)
        definition = CheckDefinition(name: self.id, source: .reported(ttlMilliseconds: nil))
        program = ServiceFile.Command(missing: self.id)
        value = FileValue(.object([]), line: line).adding([
            "Name": FileValue(self.id), "Args": FileValue(.list([FileValue("false")])), "Interval": FileValue("10s"),
        ])
    }

    /// The name of the check in Concord's own API.
    var name: String { AgentService.checkName(of: id) }

    var command: ServiceFile.Command? {
        var command = program
        command?.check = name
        return command
    }

    /// Whether each service can have a copy of the check. A report would reach only one of them.
    var isCopyable: Bool { definition.ttlMilliseconds == nil }

    /// The request that registers a check of the whole machine.
    /// - Parameter status: replaces the initial status of the file.
    func registration(in file: String, startingAs status: CheckStatus?, on machine: MachineHeader)
        -> ServiceFile.Service
    {
        var body = value.without("name").adding([
            "ID": FileValue(id), "Name": FileValue((try? value.text(of: "name")) ?? id),
        ])
        if let status { body = body.without("status").adding(["Status": FileValue(status.name)]) }
        var service = ServiceFile.Service(
            line: line, key: ServiceInstanceKey(nodeCheck: Array(name.utf8), on: machine.claim.name),
            target: Array("\(MachineHeader.consulPrefix)/v1/agent/check/register".utf8), body: body.json, token: nil,
            commands: command.map { [$0] } ?? [])
        service.file = file
        service.checks = [name]
        return service
    }

    var inConsulForm: FileValue { value.adding(["CheckID": FileValue(id)]) }

    var inConcordForm: FileValue {
        func duration(_ milliseconds: UInt64) -> FileValue { FileValue("\(milliseconds)ms") }
        func literal(_ value: some CustomStringConvertible) -> FileValue { FileValue(.literal(value.description)) }
        let named = FileValue(
            .object([("name", FileValue(name)), ("status", FileValue(definition.initialStatus.name))]))
        guard let (probe, schedule) = definition.probing else {
            return named.adding(["report": literal(true), "ttl": definition.ttlMilliseconds.map(duration)])
        }
        let common = named.adding([
            "interval": duration(schedule.intervalMilliseconds), "timeout": duration(probe.timeoutMilliseconds),
            "fall": literal(schedule.fall), "rise": literal(schedule.rise), "warn": schedule.warn.map { literal($0) },
            "tls_server_name": probe.tls?.serverName.map { FileValue($0) },
            "tls_verify": probe.tls.map { literal($0.verifies) },
        ])
        switch probe.kind {
        case .tcp: return common.adding(["tcp": FileValue(probe.shownTarget)])
        case .grpc: return common.adding(["grpc": FileValue(probe.shownTarget), "tls": literal(probe.tls != nil)])
        case .http(let method, let target, let headers, let body):
            return common.adding([
                "http": FileValue(probe.shownTarget + target.drop { $0 != "?" }),
                "method": FileValue(method), "body": body.isEmpty ? nil : FileValue(body),
                "headers": FileValue(.object(headers.map { ($0.name, FileValue($0.value)) })),
            ])
        }
    }
}
