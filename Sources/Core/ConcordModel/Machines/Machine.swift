package import ConcordBytes

/// A machine, as its agent has introduced it. It is alive while the agent renews its lease.
package struct Machine: Equatable, Sendable {
    package var name: [UInt8]
    package var address: [UInt8]
    /// Only the agent learns it. It proves that a registration was made on the machine.
    package var secret: UInt64
    package var ttlMilliseconds: UInt64

    package init(name: [UInt8], address: [UInt8], secret: UInt64, ttlMilliseconds: UInt64) {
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

/// An agent's word that a registration was made on its machine.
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
}

extension ByteReader {
    mutating func readMachineName() throws(ByteError) -> [UInt8] {
        let name = try readBytes(limit: MachineLimits.nameBytesMax)
        guard Machine.isName(name) else { throw .invalid }
        return name
    }
}
