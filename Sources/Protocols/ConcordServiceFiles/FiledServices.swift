import ConcordAPI
package import ConcordModel

/// The services that the files of a folder define together.
///
/// A file that is refused changes nothing while the agent runs. At a start there is no earlier version to keep, so the
/// checks that such a file may have had fail: without them, a dead service would pass.
package struct FiledServices: Sendable {
    package struct Complaint: Equatable, Sendable {
        package let file: String
        /// It is 0 if the file could not be read.
        package let line: Int
        package let reason: String

        package var text: String { "\(line == 0 ? file : "\(file), line \(line)"): \(reason)" }

        fileprivate init(_ file: String, _ fault: FileFault) {
            self.file = file
            line = fault.line
            reason = fault.reason
        }
    }

    /// In the order in which to register them. The checks of the whole machine come first, so that no service is listed
    /// without them. A member of an older release takes a check from a service in Concord's form when one in Consul's has
    /// the same name, so those in Consul's come next.
    package private(set) var services: [ServiceFile.Service] = []
    /// The programs of the services, and one that fails for each check of the cluster that nobody runs any more.
    package private(set) var commands: [ServiceInstanceKey: [ServiceFile.Command]] = [:]
    /// Whether a service that is not among `services` is known not to be wanted.
    package private(set) var isComplete = false
    /// What the agent does not do for the files that it takes.
    package private(set) var omissions: [Complaint] = []
    /// Whether the cluster's feature level has no checks of a whole machine, so that each service gets a copy.
    package private(set) var copiesChecks = false

    private var files: [String: ServiceFile] = [:]
    private var hasStarted = false
    /// The checks that the cluster had at the start and no file had, while a file that may have them stays refused.
    private var lostChecks: [ServiceInstanceKey: [String]] = [:]
    /// The checks in Consul's form that the cluster had at the start, by instance id, while a file's services are unknown.
    private var checksAtStart: [[UInt8]: [String]] = [:]

    package init() {}

    package var servicesCount: Int { services.count { !$0.key.isNodeCheck } }

    /// Whether an instance that is not among `services` may be wanted all the same.
    package func mayLack(_ key: ServiceInstanceKey) -> Bool { key.isNodeCheck ? !hasStarted : !isComplete }

    /// - Parameter view: what the cluster has of the machine.
    package mutating func load(_ saved: [SavedFile], machine: [UInt8], view: MachineView) -> [Complaint] {
        let header = MachineHeader(MachineClaim(name: machine, secret: 0, isFromFile: true), address: view.address)
        // Of two files with one service, JSON wins, because it may have been converted from the HCL beside it.
        let sorted = saved.sorted { ($0.isHCL ? 1 : 0, $0.path) < ($1.isHCL ? 1 : 0, $1.path) }
        let read = sorted.map { (path: $0.path, file: ServiceFile($0, on: header)) }
        var complaints = choose(from: read)
        omissions = read.compactMap { path, file in file.omission.map { Complaint(path, $0) } }
        copiesChecks = view.fleet == nil
        if isComplete {
            checksAtStart = [:]
        } else if !hasStarted {
            for instance in view.instances where instance.isFromFile && !instance.key.isNodeCheck {
                let checks = instance.checks.map(\.definition).filter { !$0.label.isEmpty }
                checksAtStart[instance.key.id, default: []] += checks.map(\.name)
            }
        }
        if !files.values.contains(where: \.mayLackChecks) {
            lostChecks = [:]
        } else if !hasStarted {
            _ = assemble(on: header, view)
            let unknown = unknownChecks(in: view)
            for service in services { lostChecks[service.key] = unknown[service.key]?.map(\.name) }
            for (key, checks) in unknown where key.isNodeCheck { lostChecks[key] = checks.map(\.name) }
        }
        hasStarted = true
        complaints += assemble(on: header, view)
        commands = Dictionary(services.map { ($0.key, $0.commands) }) { first, _ in first }
        for (key, checks) in unknownChecks(in: view) {
            let unattended = checks.filter { $0.source == .reported(ttlMilliseconds: nil) }
            let isLeaving = key.isNodeCheck || services.contains { $0.key == key }
            commands[key, default: []] += unattended.map { ServiceFile.Command(missing: $0.name, isLeaving: isLeaving) }
        }
        return complaints
    }

    /// Decides for each file whether its new version counts, or its earlier one.
    private mutating func choose(from read: [(path: String, file: ServiceFile)]) -> [Complaint] {
        let earlier = files
        let ids = Set(
            read.flatMap { path, file in (file.fault == nil ? file : earlier[path])?.services.map(\.id) ?? [] })
        func stray(in file: ServiceFile) -> FiledCheck? {
            file.checks.first { $0.serviceID.map(ids.contains) == false }
        }
        var complaints: [Complaint] = []
        var owners: [[UInt8]: String] = [:]
        files = [:]
        isComplete = true
        for (path, new) in read {
            var file = new
            var own: Set<[UInt8]> = []
            for service in file.services {
                guard let other = own.insert(service.identity).inserted ? owners[service.identity] : path else {
                    continue
                }
                file.refuse(FileFault(line: service.line, reason: "\(other) has a service with the same id"))
            }
            if let check = stray(in: file) {
                let id = check.serviceID ?? ""
                file.refuse(
                    FileFault(line: check.line, reason: "no usable file has a service with the id \(id.quoted)"))
                file.mayLackChecks = true
            }
            if let fault = file.fault { complaints.append(Complaint(path, fault)) }
            files[path] = file.fault == nil || !hasStarted ? file : earlier[path]
            if (files[path] ?? file).mayLackServices { isComplete = false }
            for service in files[path]?.services ?? [] { owners[service.identity] = owners[service.identity] ?? path }
        }
        return complaints
    }

    private func isOfMachine(_ check: FiledCheck) -> Bool {
        check.serviceID == nil && !(copiesChecks && check.isCopyable)
    }

    /// Gives each service the separate checks that are its own, and the machine the others.
    private mutating func assemble(on machine: MachineHeader, _ view: MachineView) -> [Complaint] {
        let sorted = files.sorted { $0.key < $1.key }
        let separate = Dictionary(grouping: sorted.flatMap(\.value.checks).filter { !isOfMachine($0) }, by: \.serviceID)
        let definitions = sorted.flatMap { path, file in file.services.map { (path: path, service: $0) } }
        var complaints: [Complaint] = []
        var identities: Set<[UInt8]> = []
        // Another service would take such a check away from that of a bad file, which would then pass without it.
        let defined = Set(definitions.map(\.service.key.id))
        var taken = Set(checksAtStart.filter { !defined.contains($0.key) }.values.joined())
        let earlier = Dictionary(services.map { ($0.key, $0) }) { first, _ in first }
        services = []
        for (path, service) in definitions.filter({ !$1.isNative }) + definitions.filter({ $1.isNative }) {
            guard identities.insert(service.identity).inserted else { continue }
            let limit = HealthLimits.checksPerInstanceMax + 1
            let adopted = [service.id, nil].flatMap { separate[$0, default: []].prefix(limit) }.map(service.adopting)
            let lost = lostChecks[service.key, default: []].filter { name in
                service.mayHaveAdopted(name) && !adopted.contains { $0.name == name }
            }
            do throws(FileFault) {
                let checks = adopted + lost.map { FiledCheck(missing: $0, line: service.line) }
                services.append(try service.service(adding: checks, avoiding: &taken, on: machine))
            } catch {
                complaints.append(Complaint(path, error))
                if let kept = earlier[service.key] { services.append(kept) }
                isComplete = false
            }
        }
        let ofMachine = machineChecks(avoiding: taken, on: machine, view)
        services.insert(contentsOf: ofMachine.prefix(NodeChecks.countMax), at: 0)
        if let excess = ofMachine.dropFirst(NodeChecks.countMax).first {
            let reason = "the whole machine may have \(NodeChecks.countMax) checks"
            complaints.append(Complaint(excess.file, FileFault(line: excess.line, reason: reason)))
        }
        return complaints
    }

    /// - Parameter taken: the names that the services' checks have. A check with one of them gets a longer id.
    private func machineChecks(avoiding taken: Set<String>, on machine: MachineHeader, _ view: MachineView)
        -> [ServiceFile.Service]
    {
        var taken = taken
        var found: [ServiceFile.Service] = []
        for (path, file) in files.sorted(by: { $0.key < $1.key }) {
            for given in file.checks where isOfMachine(given) && found.count <= NodeChecks.countMax {
                var check = given
                var number = 0
                while !taken.insert(check.name).inserted {
                    number += 1
                    check.id = "\(given.id):\(number)"
                }
                found.append(check.registration(in: path, startingAs: status(ofCopies: given, view), on: machine))
            }
        }
        let lost = lostChecks.filter(\.key.isNodeCheck).values.joined().sorted().filter { !taken.contains($0) }
        return found + lost.map { FiledCheck(missing: $0, line: 0).registration(in: "", startingAs: nil, on: machine) }
    }

    /// A check that takes the place of its copies inherits their good status, so that an upgrade unlists nothing.
    private func status(ofCopies check: FiledCheck, _ view: MachineView) -> CheckStatus? {
        let names = Dictionary(files.values.flatMap(\.services).map { ($0.key, $0.adopting(check).name) }) { $1 }
        let statuses = view.instances.compactMap { instance -> CheckStatus? in
            let copy = instance.checks.first { $0.definition.name == names[instance.key] }
            return copy.map { $0.status ?? $0.definition.initialStatus }
        }
        return statuses.max().flatMap { $0.isGood ? $0 : nil }
    }

    /// Returns the checks that the cluster has from files, and that `services` lack.
    private func unknownChecks(in view: MachineView) -> [ServiceInstanceKey: [CheckDefinition]] {
        let known = Dictionary(services.map { ($0.key, $0.checks) }) { first, _ in first }
        var unknown: [ServiceInstanceKey: [CheckDefinition]] = [:]
        for instance in view.instances where instance.isFromFile {
            let names = known[instance.key, default: []]
            unknown[instance.key] = instance.checks.map(\.definition).filter { !names.contains($0.name) }
        }
        return unknown
    }
}
