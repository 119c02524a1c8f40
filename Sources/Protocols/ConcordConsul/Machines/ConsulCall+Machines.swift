import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
package import ConcordModel
import ConcordReplica
import ConcordState

// The routes under /v1/machines, on which agents attach their machines and report, and the lookup behind their DNS.

extension ConsulCall {
    private func machineName() throws(ConsulReply) -> [UInt8] {
        guard Machine.isName(name) else {
            throw ConsulReply(400, "a machine's name has only letters, digits and - _ .")
        }
        return name
    }

    func attachMachine() throws(ConsulReply) {
        let address = target["address"] ?? Array(callerAddress.utf8)
        try address.checkHost()
        let ttl = try target.number("ttl_ms") ?? MachineLimits.defaultTTLMilliseconds
        guard MachineLimits.ttlMilliseconds.contains(ttl), address.count <= MachineLimits.nameBytesMax else {
            throw ConsulReply(400, "ttl_ms must be from 1000 to \(MachineLimits.ttlMilliseconds.upperBound)")
        }
        let machine = Machine(
            name: try machineName(), address: address, secret: gateway.randomNumber(), ttlMilliseconds: ttl)
        submit(.write(.consul(.attach(machine)), .none)) { [self] _ throws(ConsulReply) in try readMachine() }
    }

    /// Every agent asks again and again, and none is in a hurry.
    func readMachine() throws(ConsulReply) {
        let (name, datacenter) = (try machineName(), settings.datacenter)
        afterBarrier(isPatient: request.method == .get) { [self] state throws(ConsulReply) in
            try require(Right(toRunMachine: name), in: state)
            guard let stored = state.machine(named: name) else { throw ConsulReply(404, "no machine has this name") }
            let cluster = gateway.member.status.clusterNumber ?? 0
            try respond(from: state) { state, budget in
                var view = MachineView(cluster: cluster, secret: stored.machine.secret, lease: stored.lease)
                view.address = stored.machine.address.text
                view.datacenter = datacenter
                view.members = state.members.members.compactMap(\.info?.clientURL)
                let instances = try state.consulInstances(on: name, &budget)
                try budget.spend(instances.count * ConsulCallLimits.stepsPerRecord)
                view.instances = instances.compactMap(MachineView.Instance.init)
                return ConsulReply(raw: view.encoded)
            }
        }
    }

    func reportOfMachine() throws(ConsulReply) {
        let name = try machineName()
        try withBody { json throws(ConsulReply) in
            guard json.elements.count <= MachineLimits.reportsMax else { throw ConsulReply(400, "too many reports") }
            return try json.elements.map { json throws(ConsulReply) in try MachineReport(Fields(json)) }
        } then: { [self] reports in
            write(.report(machine: name, reports), answering: .ok)
        }
    }

    func listMachines() {
        afterBarrier { [self] state throws(ConsulReply) in
            try require(Right(.services, .read), in: state)
            try respond(from: state) { state, budget in
                try budget.spend(Int(state.machinesCount) * ConsulCallLimits.stepsPerRecord)
                let machines = try state.machines(&budget).map { stored -> GoJSON in
                    [
                        "name": GoJSON(stored.machine.name), "address": GoJSON(stored.machine.address),
                        "status": stored.lease == nil ? "silent" : "alive",
                        "since_ms": GoJSON(stored.changedWallMilliseconds),
                        "ttl_ms": GoJSON(stored.machine.ttlMilliseconds),
                        "instances": GoJSON(state.consulInstancesCount(on: stored.machine.name)),
                    ]
                }
                return ConsulReply(["machines": .array(machines), "revision": GoJSON(state.revision.rawValue)])
            }
        }
    }

    func lookUpAddresses() throws(ConsulReply) {
        let query = try AddressQuery(target)
        afterBarrier { [self] state throws(ConsulReply) in
            try require(query.right(in: state), in: state)
            try respond(from: state) { ConsulReply(raw: AddressQuery.text(of: try query.addresses(in: $0, &$1))) }
        }
    }
}

extension MachineView.Instance {
    /// Returns `nil` unless the instance has come through the agent.
    fileprivate init?(_ registered: RegisteredInstance) {
        guard let health = registered.instance.health, let source = health.source else { return nil }
        self.init(
            ServiceInstanceKey(service: registered.service, id: registered.instance.id), isFromFile: source == .file,
            checks: health.checks.map { MachineView.Check($0.definition, status: $0.hasResult ? $0.status : nil) })
    }
}

extension MachineReport {
    fileprivate init(_ fields: Fields) throws(ConsulReply) {
        let instance = ServiceInstanceKey(
            service: try fields.bytes("service").asName("service"), id: try fields.bytes("id").asName("id"))
        let check = try fields.bytes("check").text
        guard CheckDefinition.isName(check), let status = CheckStatus(name: try fields.bytes("status").text) else {
            throw ConsulReply(400, "a report needs the name of a check and a status")
        }
        self.init(instance, CheckReport(check: check, status: status, reason: try fields.bytes("reason").text))
    }

    /// The body of the request that carries the reports.
    package static func document(of reports: [MachineReport]) -> [UInt8] {
        GoJSON.array(
            reports.map {
                [
                    "service": GoJSON($0.instance.service), "id": GoJSON($0.instance.id),
                    "check": GoJSON($0.report.check),
                    "status": GoJSON($0.report.status.name), "reason": GoJSON($0.report.reason),
                ]
            }
        ).encoded
    }
}
