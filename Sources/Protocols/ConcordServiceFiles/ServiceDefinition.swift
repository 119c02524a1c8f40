import ConcordAPI
import ConcordConsul
import ConcordModel

/// A service as its file has it, before it gets the checks that stand elsewhere.
struct ServiceDefinition: Sendable {
    private let file: String
    /// Without its checks and its token.
    private let value: FileValue
    private let token: String?
    let isNative: Bool
    let key: ServiceInstanceKey
    /// What a separate check has as its `service_id`: the id in Consul's form, and the service's name in Concord's.
    let id: String
    private var consulChecks: [FiledCheck] = []
    private var nativeChecks: [FileValue] = []
    private var nativeCommands: [ServiceFile.Command] = []

    var line: Int { value.line }

    /// A service with the same one would replace this. Consul's ids are unique across the services of a node.
    var identity: [UInt8] { isNative ? key.key.bytes : key.id }

    init(_ given: FileValue, in file: String, on machine: MachineHeader) throws(FileFault) {
        self.file = file
        token = try given.text(of: "token")
        isNative = given["service"]?.text != nil
        if isNative {
            id = try given.text(of: "service") ?? ""
            let instance = try given.text(of: "id").map { Array($0.utf8) }
            key = ServiceInstanceKey(service: Array(id.utf8), id: instance ?? machine.claim.name)
            guard key.isWellFormed else { throw given.fault("service and id must be names without a slash") }
            guard given["lease"] == nil else { throw given.fault("leave out lease: it lives as long as its machine") }
            value = given.without("service", "id", "token", "checks")
            for check in given.all("checks") { try add(native: check) }
        } else {
            try ServiceDefinition.refuseMesh(in: given)
            try given.refuseMembers(beyond: .service)
            value = ServiceDefinition.withWeights(given.without("check", "checks", "token").joined)
            do { key = try AgentService(value.json, on: machine).key } catch { throw given.fault(error.detail) }
            id = try given.text(of: "id", "name") ?? ""
            // Consul numbers them in this order.
            let checks = (given.all("checks") + given.all("check")).filter { !$0.isObject || !$0.members.isEmpty }
            for (position, check) in checks.enumerated() {
                let suffix = checks.count > 1 ? ":\(position + 1)" : ""
                consulChecks.append(try FiledCheck(check, defaultID: "service:\(id)\(suffix)", on: machine))
            }
        }
        var taken: Set<String> = []
        _ = try service(adding: [], avoiding: &taken, on: machine)
    }

    private static func refuseMesh(in service: FileValue) throws(FileFault) {
        for (name, value) in service.members {
            let isMesh =
                switch FileValue.key(name) {
                case "kind": value.text?.isEmpty == false
                case "proxy": !value.joined.members.isEmpty
                case "connect": value.joined.members.contains { !["false", "null"].contains($0.value.word) }
                default: false
                }
            guard isMesh else { continue }
            throw FileFault(
                line: value.line, reason: "\(name.quoted) belongs to the service mesh, which Concord does not support")
        }
    }

    /// Unlike in a request, a weight that is left out is 1.
    private static func withWeights(_ service: FileValue) -> FileValue {
        guard let weights = service["weights"], weights.isObject else { return service }
        let one = FileValue(.literal("1"))
        let all = [("Passing", one), ("Warning", one)] + weights.members.filter { !$0.value.isNull }
        return service.without("weights").adding(["Weights": FileValue(.object(all))])
    }

    /// A text is run by the shell. The schedule has the members, limits and defaults of a probed check.
    private mutating func add(native check: FileValue) throws(FileFault) {
        guard let command = check["command"], !command.isNull else { return nativeChecks.append(check) }
        let words = command.text.map { ["/bin/sh", "-c", $0] } ?? command.elements.compactMap(\.text)
        let asProbe = check.without("command").adding(["tcp": FileValue("localhost:1")]).json
        guard words.count >= max(command.elements.count, 1), check["tcp"]?.isNull != false,
            let request = JSONDocument.decodeReply(CheckRequest.self, from: asProbe)
        else {
            throw check.fault("a check with a command has a name, and may have interval, timeout, fall, rise and warn")
        }
        let definition: CheckDefinition
        do { definition = try request.definition() } catch { throw check.fault(error.detail) }
        guard let (probe, schedule) = definition.probing else {
            throw check.fault("a check has a command or takes reports, but not both")
        }
        nativeCommands.append(
            ServiceFile.Command(
                check: request.name, arguments: words, schedule: schedule,
                timeoutMilliseconds: probe.timeoutMilliseconds, warnsWithOne: false))
        let reported = check.without("command", "interval", "timeout", "fall", "rise", "warn")
        nativeChecks.append(reported.adding(["report": FileValue(.literal("true"))]))
    }

    // MARK: The request

    /// Returns a separate check under the id that it has in this service.
    func adopting(_ separate: FiledCheck) -> FiledCheck {
        var check = separate
        if isNative {
            check.id = (check.serviceID == nil ? "node:" : "file:") + check.id
        } else if check.serviceID == nil {
            check.id = "node:\(check.id):\(id)"
        }
        return check
    }

    /// Whether a check that this service has in the cluster may have come from `adopting`.
    func mayHaveAdopted(_ name: String) -> Bool {
        if isNative { return name.hasPrefix("node:") || name.hasPrefix("file:") }
        return !name.hasPrefix("service:") && !consulChecks.contains { $0.name == name }
    }

    /// - Parameter taken: the names of the checks in Consul's form so far. One with the same id would take the place of
    ///   another, even in another service, so it gets a longer id.
    func service(adding separate: [FiledCheck], avoiding taken: inout Set<String>, on machine: MachineHeader)
        throws(FileFault) -> ServiceFile.Service
    {
        var checks = consulChecks + separate
        guard nativeChecks.count + checks.count <= HealthLimits.checksPerInstanceMax else {
            let limit = HealthLimits.checksPerInstanceMax
            throw FileFault(line: line, reason: "a service may have \(limit) checks")
        }
        var own = Set(nativeChecks.compactMap { $0["name"]?.text })
        func claim(_ name: String) -> Bool { isNative ? own.insert(name).inserted : taken.insert(name).inserted }
        for position in checks.indices {
            let given = checks[position].id
            var number = position
            while !claim(checks[position].name) {
                number += 1
                checks[position].id = "\(given):\(id):\(number)"
            }
        }
        var service = ServiceFile.Service(
            line: line, key: key, target: key.path, body: [], token: token,
            commands: nativeCommands + checks.compactMap(\.command))
        service.file = file
        do throws(Problem) {
            guard isNative else {
                let path = "\(MachineHeader.consulPrefix)/v1/agent/service/register?replace-existing-checks"
                service.target = Array(path.utf8)
                service.body = value.adding(["Checks": FileValue(.list(checks.map(\.inConsulForm)))]).json
                service.checks = try AgentService(service.body, on: machine).checks.map(\.name)
                return service
            }
            service.body =
                value.adding([
                    "lease": FileValue(RegistrationRequest.noLease),
                    "checks": FileValue(.list(nativeChecks + checks.map(\.inConcordForm))),
                    "address": value["address"] == nil ? FileValue(machine.address) : nil,
                ]).json
            let request = try JSONDocument.decodeRequest(RegistrationRequest.self, from: service.body)
            service.checks = try request.checkDefinitions().map(\.name)
            _ = try request.removeAfterMilliseconds()
            return service
        } catch {
            let members = nativeChecks.reversed().flatMap(\.members) + value.members
            throw FileValue(.object(members), line: line).fault(error.detail)
        }
    }
}

extension FileValue {
    fileprivate var word: String { if case .literal(let word) = content { word } else { "" } }
}
