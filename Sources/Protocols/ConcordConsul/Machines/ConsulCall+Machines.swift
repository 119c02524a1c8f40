import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
package import ConcordModel
import ConcordReplica
import ConcordState

// The routes under /v1/machines, on which agents attach their machines and report, and the lookup behind their DNS.

extension ConsulCall {
    private func machineName() throws(Reply) -> [UInt8] {
        guard Machine.isName(name) else { throw Reply(400, "a machine's name has only letters, digits and - _ .") }
        return name
    }

    func attachMachine() throws(Reply) {
        let address = target["address"] ?? Array(callerAddress.utf8)
        try address.checkHost()
        let ttl = try target.number("ttl_ms") ?? MachineLimits.defaultTTLMilliseconds
        guard MachineLimits.ttlMilliseconds.contains(ttl), address.count <= MachineLimits.nameBytesMax else {
            throw Reply(400, "ttl_ms must be from 1000 to \(MachineLimits.ttlMilliseconds.upperBound)")
        }
        let machine = Machine(
            name: try machineName(), address: address, secret: gateway.randomNumber(), ttlMilliseconds: ttl)
        submit(.write(.consul(.attach(machine)), .none)) { [self] _ throws(Reply) in try readMachine() }
    }

    /// Every agent asks again and again, and none is in a hurry.
    func readMachine() throws(Reply) {
        let (name, datacenter) = (try machineName(), settings.datacenter)
        afterBarrier(isPatient: request.method == .get) { [self] state throws(Reply) in
            try require(Right(toRunMachine: name), in: state)
            guard let stored = state.machine(named: name) else { throw Reply(404, "no machine has this name") }
            let cluster = gateway.member.status.clusterNumber ?? 0
            try respond(from: state) { state, budget in
                var view = MachineView(cluster: cluster, secret: stored.machine.secret, lease: stored.lease)
                view.address = stored.machine.address.text
                view.datacenter = datacenter
                view.members = state.members.members.compactMap(\.info?.clientURL)
                let instances = try state.consulInstances(on: name, &budget)
                try budget.spend(instances.count * CallLimits.stepsPerRecord)
                view.instances = instances.compactMap(MachineView.Instance.init)
                return Reply(raw: view.encoded)
            }
        }
    }

    func reportOfMachine() throws(Reply) {
        let name = try machineName()
        try withBody { json throws(Reply) in
            guard json.elements.count <= MachineLimits.reportsMax else { throw Reply(400, "too many reports") }
            return try json.elements.map { json throws(Reply) in try MachineReport(Fields(json)) }
        } then: { [self] reports in
            write(.report(machine: name, reports), answering: .ok)
        }
    }

    func listMachines() {
        afterBarrier { [self] state throws(Reply) in
            try require(Right(.services, .read), in: state)
            try respond(from: state) { state, budget in
                try budget.spend(Int(state.machinesCount) * CallLimits.stepsPerRecord)
                let machines = try state.machines(&budget).map { stored -> JSON in
                    [
                        "name": JSON(stored.machine.name), "address": JSON(stored.machine.address),
                        "status": stored.lease == nil ? "silent" : "alive",
                        "since_ms": JSON(stored.changedWallMilliseconds),
                        "ttl_ms": JSON(stored.machine.ttlMilliseconds),
                        "instances": JSON(state.consulInstancesCount(on: stored.machine.name)),
                    ]
                }
                return Reply(["machines": .array(machines), "revision": JSON(state.revision.rawValue)])
            }
        }
    }

    func lookUpAddresses() throws(Reply) {
        let query = try AddressQuery(target)
        afterBarrier { [self] state throws(Reply) in
            try require(query.right(in: state), in: state)
            try respond(from: state) { Reply(raw: AddressQuery.text(of: try query.addresses(in: $0, &$1))) }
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
    fileprivate init(_ fields: Fields) throws(Reply) {
        let instance = ServiceInstanceKey(
            service: try fields.bytes("service").asName("service"), id: try fields.bytes("id").asName("id"))
        let check = try fields.bytes("check").text
        guard CheckDefinition.isName(check), let status = CheckStatus(name: try fields.bytes("status").text) else {
            throw Reply(400, "a report needs the name of a check and a status")
        }
        self.init(instance, CheckReport(check: check, status: status, reason: try fields.bytes("reason").text))
    }

    /// The body of the request that carries the reports.
    package static func document(of reports: [MachineReport]) -> [UInt8] {
        JSON.array(
            reports.map {
                [
                    "service": JSON($0.instance.service), "id": JSON($0.instance.id), "check": JSON($0.report.check),
                    "status": JSON($0.report.status.name), "reason": JSON($0.report.reason),
                ]
            }
        ).encoded
    }
}
