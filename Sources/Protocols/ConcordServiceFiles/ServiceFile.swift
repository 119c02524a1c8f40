import ConcordAPI
package import ConcordConsul
package import ConcordModel

/// A file as it was found on the disk.
package struct SavedFile: Equatable, Sendable {
    package let path: String
    fileprivate var bytes: [UInt8] = []
    fileprivate var unreadable: String?

    package init(path: String, text: String) {
        self.path = path
        bytes = Array(text.utf8)
    }

    package init(path: String, unreadable reason: String) {
        self.path = path
        unreadable = reason
    }

    /// Whether an agent reads a file with this name. Editors and Kubernetes keep hidden ones beside the others.
    package static func isServiceFile(named name: String) -> Bool {
        !name.hasPrefix(".") && [".json", ".hcl"].contains(where: name.lowercased().hasSuffix)
    }

    var isHCL: Bool { path.lowercased().hasSuffix(".hcl") }

    fileprivate func parsed() throws(FileFault) -> FileValue {
        if let unreadable { throw FileFault(line: 0, reason: unreadable) }
        // An editor or a template that fails leaves such a file.
        guard let first = bytes.first(where: { $0 > 0x20 }) else {
            throw FileFault(line: 1, reason: "the file is empty; delete it to deregister its services")
        }
        let isJSON = !isHCL || first == UInt8(ascii: "{")
        return try isJSON ? FileValue(json: bytes) : HCLReader.read(bytes)
    }
}

/// One of an agent's service files, in Consul's form or in Concord's.
package struct ServiceFile: Sendable {
    /// A check that the agent runs as a program, or as an alias of others.
    package struct Command: Hashable, Sendable {
        package var check: String
        /// Empty for an alias, and if no usable file has the check, which must then fail.
        package var arguments: [String]
        package var schedule: ProbeSchedule
        package var timeoutMilliseconds: UInt64
        /// Consul takes the exit code 1 for a warning.
        package var warnsWithOne: Bool
        /// Whether the agent is about to remove the check, which then fails only if that takes a whole interval.
        package var isLeaving = false
        package var alias: CheckAlias?
        /// The token with which an alias reads, if not the agent's.
        package var token: String?

        package init(
            check: String, arguments: [String], schedule: ProbeSchedule, timeoutMilliseconds: UInt64, warnsWithOne: Bool
        ) {
            self.check = check
            self.arguments = arguments
            self.schedule = schedule
            self.timeoutMilliseconds = timeoutMilliseconds
            self.warnsWithOne = warnsWithOne
        }
    }

    /// A service or a check of the whole machine, as the request that registers it.
    package struct Service: Equatable, Sendable {
        package var file = ""
        package var line: Int
        package var key: ServiceInstanceKey
        /// The path on a member's client port, with its query.
        package var target: [UInt8]
        package var body: [UInt8]
        /// The token that the file gives for this service.
        package var token: String?
        /// The names of all its checks.
        package var checks: [String] = []
        package var commands: [Command]

        package init(
            line: Int, key: ServiceInstanceKey, target: [UInt8], body: [UInt8], token: String?, commands: [Command]
        ) {
            self.line = line
            self.key = key
            self.target = target
            self.body = body
            self.token = token
            self.commands = commands
        }
    }

    private(set) var services: [ServiceDefinition] = []
    /// The checks that stand outside a service. A bad one is kept as one that always fails.
    private(set) var checks: [FiledCheck] = []
    /// The first reason to refuse the file, which then has no `services`.
    private(set) var fault: FileFault?
    /// What the agent does not do for the file, although it takes the rest.
    private(set) var omission: FileFault?
    /// Whether the file may have been meant to have services, or separate checks, that are missing here.
    private(set) var mayLackServices = false
    var mayLackChecks = false

    init(_ saved: SavedFile, on machine: MachineHeader) {
        do throws(FileFault) {
            let whole = try saved.parsed()
            guard whole.isObject, whole["service"]?.text == nil else {
                for service in whole.elements { add(service: service, in: saved.path, machine) }
                return
            }
            for (name, value) in whole.members {
                switch FileValue.key(name) {
                case "service", "services":
                    for service in value.elements { add(service: service, in: saved.path, machine) }
                case "check", "checks": for check in value.elements { add(check: check, machine) }
                case "watches": if !value.elements.isEmpty { omit(watches: value) }
                default: if !KnownMembers.agentSettings.contains(name) { refuse(setting: name, value) }
                }
            }
        } catch {
            refuse(error)
            mayLackServices = true
            mayLackChecks = true
        }
    }

    mutating func refuse(_ reason: FileFault) {
        fault = fault ?? reason
        mayLackServices = mayLackServices || !services.isEmpty
        services = []
    }

    private mutating func add(service: FileValue, in path: String, _ machine: MachineHeader) {
        do throws(FileFault) {
            if fault == nil { return services.append(try ServiceDefinition(service, in: path, on: machine)) }
        } catch {
            refuse(error)
        }
        mayLackServices = true
    }

    private mutating func add(check value: FileValue, _ machine: MachineHeader) {
        do throws(FileFault) {
            checks.append(try FiledCheck(separate: value, on: machine))
        } catch {
            refuse(error)
            var standIn = FiledCheck(missing: (try? value.text(of: "id", "name")) ?? "unnamed", line: value.line)
            standIn.serviceID = try? value.text(of: "serviceid")
            checks.append(standIn)
        }
    }

    private mutating func omit(watches: FileValue) {
        let reason = "'watches' are not run by Concord's agent; run consul watch for each, and remove them here"
        omission = omission ?? FileFault(line: watches.line, reason: reason)
    }

    private mutating func refuse(setting name: String, _ value: FileValue) {
        let key = FileValue.key(name)
        let reason =
            switch key {
            case "kind", "connect", "configentries": "belongs to the service mesh, which Concord does not support"
            default: "is no service, check or setting of Consul's agent"
            }
        refuse(FileFault(line: value.line, reason: "\(name.quoted) \(reason)"))
        // Unlike another setting, this looks like a misspelt service or check.
        guard key == "port" || value.elements.contains(where: { $0["name"] != nil || $0["id"] != nil }) else { return }
        mayLackServices = true
        mayLackChecks = true
    }
}

extension ServiceFile.Command {
    init(missing check: String, isLeaving: Bool = false) {
        self.init(
            check: check, arguments: [], schedule: ProbeSchedule(fall: 1, rise: 1), timeoutMilliseconds: 0,
            warnsWithOne: false)
        self.isLeaving = isLeaving
    }
}

extension ServiceInstanceKey {
    /// The instance's path in Concord's own API.
    package var path: [UInt8] { "/v1/services/".utf8 + NodePath.percentEncode(service + [Key.separator] + id) }
}
