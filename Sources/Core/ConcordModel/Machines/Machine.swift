package import ConcordBytes

/// A machine, as its agent has introduced it. It is alive while the agent renews its lease.
package struct Machine: Equatable, Sendable {
    package var name: [UInt8]
    package var address: [UInt8]
    /// Only the agent learns it. It proves that a registration was made on the machine.
    package var secret: UInt64
    package var ttlMilliseconds: UInt64
    /// `nil` for an agent that knows only the name. It is encoded apart from the other fields.
    package var identity: MachineIdentity?
    /// A JSON object that the state only keeps, or nothing. It needs an identity, and is encoded after that.
    package var metadata: [UInt8] = []

    package init(
        name: [UInt8], address: [UInt8], secret: UInt64, ttlMilliseconds: UInt64, identity: MachineIdentity? = nil
    ) {
        self.identity = identity
        self.name = name
        self.address = address
        self.secret = secret
        self.ttlMilliseconds = ttlMilliseconds
    }

    /// Whether the bytes can be a machine's name: letters, digits and `-_.`, as in a host's name.
    package static func isName(_ name: some Collection<UInt8>) -> Bool {
        (1...MachineLimits.nameBytesMax).contains(name.count) && name.first != UInt8(ascii: ".")
            && name.allSatisfy { $0.isLetterOrDigit || "-_.".utf8.contains($0) }
    }

    package func encode(into writer: inout ByteWriter) {
        precondition(Machine.isName(name), "a machine's name cannot be encoded")
        writer.writeBytes(name)
        writer.write(address, limit: MachineLimits.nameBytesMax)
        writer.write(secret)
        writer.write(ttlMilliseconds)
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            name: try reader.readMachineName(), address: try reader.readBytes(limit: MachineLimits.nameBytesMax),
            secret: try reader.readUInt64(), ttlMilliseconds: try reader.readUInt64())
        guard MachineLimits.ttlMilliseconds.contains(ttlMilliseconds) else { throw .invalid }
    }
}

/// What tells machines of the same name apart.
package struct MachineIdentity: Equatable, Sendable {
    /// Lasts as long as the machine.
    package var id: UInt64
    /// Changes each time the machine boots.
    package var boot: UInt64

    package init(id: UInt64, boot: UInt64) {
        self.id = id
        self.boot = boot
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(id)
        writer.write(boot)
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(id: try reader.readUInt64(), boot: try reader.readUInt64())
    }
}

/// Why a machine's silence is no sign of a partition. Raw values are stored on disk.
package enum MachineDeparture: UInt8, CaseIterable, Sendable {
    /// Its agent was stopped, and may be back before the lease ends.
    case stopped = 1
    /// The machine is gone, so its instances are unlisted although its lease may still run.
    case left = 2

    package var name: String { self == .stopped ? "stopped" : "left" }
}

/// A machine as it is stored.
package struct StoredMachine: Equatable, Sendable {
    package var machine: Machine
    /// `nil` once the agent has fallen silent.
    package var lease: LeaseID?
    /// When the lease began or ended, on the cluster clock and for display.
    package var changedAt: UInt64
    package var changedWallMilliseconds: UInt64
    package var departure: MachineDeparture?
    /// What the agent has last told of itself: a JSON object that the state only keeps, or nothing. It needs an identity.
    package var condition: [UInt8] = []

    package init(machine: Machine, lease: LeaseID?, changedAt: UInt64, changedWallMilliseconds: UInt64) {
        self.machine = machine
        self.lease = lease
        self.changedAt = changedAt
        self.changedWallMilliseconds = changedWallMilliseconds
    }

    /// Whether the machine has a lease, and has not left.
    package var isPresent: Bool { lease != nil && departure != .left }
}

/// An entry in the list of machines.
package struct ListedMachine: Equatable, Sendable {
    package var stored: StoredMachine
    package var instancesCount: Int

    package init(_ stored: StoredMachine, instancesCount: Int) {
        self.stored = stored
        self.instancesCount = instancesCount
    }
}

/// An agent's word that a request was made on its machine.
package struct MachineClaim: Equatable, Sendable {
    package var name: [UInt8]
    package var secret: UInt64
    /// Whether the registration comes from one of the agent's service files.
    package var isFromFile: Bool

    package init(name: [UInt8], secret: UInt64, isFromFile: Bool = false) {
        self.name = name
        self.secret = secret
        self.isFromFile = isFromFile
    }

    func encode(into writer: inout ByteWriter) {
        precondition(Machine.isName(name), "a machine's name cannot be encoded")
        writer.writeBytes(name)
        writer.write(secret)
        writer.write(isFromFile)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            name: try reader.readMachineName(), secret: try reader.readUInt64(), isFromFile: try reader.readBool())
    }
}

/// What an agent has found out about a check on its machine.
package struct MachineReport: Equatable, Sendable {
    package var instance: ServiceInstanceKey
    package var report: CheckReport

    package init(_ instance: ServiceInstanceKey, _ report: CheckReport) {
        self.instance = instance
        self.report = report
    }

    func encode(into writer: inout ByteWriter) {
        instance.encode(into: &writer)
        writer.write(report.check, limit: HealthLimits.checkNameBytesMax)
        writer.write(report.status.rawValue)
        writer.write(report.reason, limit: HealthLimits.reasonBytesMax)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        instance = try ServiceInstanceKey(decoding: &reader)
        report = CheckReport(
            check: try reader.readString(limit: HealthLimits.checkNameBytesMax),
            status: try CheckStatus(decoding: &reader),
            reason: try reader.readString(limit: HealthLimits.reasonBytesMax))
    }
}

extension Right {
    /// The right to be the agent of a machine. No service has a slash in its name, so this covers none.
    /// It is above `write`, which programs often have for all services.
    package init(toRunMachine name: [UInt8]) {
        self.init(.services, .admin, Key(Array("/@machines/".utf8) + name.map(\.asciiLowercased)))
    }

    /// A witness learns where other machines are, and speaks about them.
    package static var toWitness: Right { Right(.services, .admin, Key(Array("/@machines".utf8))) }
}

extension ByteReader {
    mutating func readMachineName() throws(ByteError) -> [UInt8] {
        let name = try readBytes(limit: MachineLimits.nameBytesMax)
        guard Machine.isName(name) else { throw .invalid }
        return name
    }
}
