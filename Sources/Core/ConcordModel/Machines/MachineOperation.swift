import ConcordBytes

/// A change of a machine. See docs/internals/decisions/0055 and 0067.
package enum MachineOperation: Equatable, Sendable {
    /// Gives a machine a lease, unless it has one.
    /// - Parameter former: the address at which this run of the agent was attached before. It needs an identity.
    case attach(Machine, former: [UInt8]? = nil)
    /// Each report that changes a status takes a revision.
    case report(machine: [UInt8], [MachineReport], Checked? = nil)
    /// - Parameter lease: if set, the operation is refused unless the machine has this lease.
    case depart(machine: [UInt8], MachineDeparture, lease: LeaseID? = nil)
    /// Stores what the agent with this lease tells of itself.
    case describe(machine: [UInt8], lease: LeaseID, condition: [UInt8])
    /// The agent of a machine that is alive cannot reach these others any more, so panic no longer lists their instances.
    case witness(machine: [UInt8], unreached: [MachineSilence])

    /// The silent instances whose checks an agent has run and reported since it got this lease.
    package struct Checked: Equatable, Sendable {
        package var lease: LeaseID
        package var instances: [ServiceInstanceKey]

        package init(_ instances: [ServiceInstanceKey], under lease: LeaseID) {
            self.lease = lease
            self.instances = instances
        }
    }

    package var name: [UInt8] {
        switch self {
        case .attach(let machine, _): machine.name
        case .report(let name, _, _), .depart(let name, _, _), .describe(let name, _, _), .witness(let name, _): name
        }
    }

    var featureLevel: UInt16 {
        switch self {
        case .attach(let machine, _) where machine.identity == nil: MachineLimits.featureLevel
        case .report(_, _, nil): MachineLimits.featureLevel
        case .attach, .report, .depart: MachineLimits.ownersFeatureLevel
        case .describe, .witness: MachineLimits.witnessesFeatureLevel
        }
    }
}

// The log encoding; see docs/formats.md for the byte layout.

extension MachineOperation {
    var kindByte: UInt8 {
        switch self {
        case .attach: 96
        case .report: 97
        case .depart: 98
        case .describe: 99
        case .witness: 100
        }
    }

    func encodeBody(into writer: inout ByteWriter) {
        switch self {
        case .attach(let machine, let former):
            precondition(
                former == nil && machine.metadata.isEmpty || machine.identity != nil,
                "a former address and metadata cannot be encoded without an identity")
            writer.write(UInt16(machine.identity == nil ? 0 : machine.metadata.isEmpty ? 1 : 3))
            machine.encode(into: &writer)
            guard let identity = machine.identity else { return }
            identity.encode(into: &writer)
            writer.write(optional: former) { $0.write($1, limit: MachineLimits.nameBytesMax) }
            if !machine.metadata.isEmpty { writer.write(machine.metadata, limit: MachineLimits.metadataBytesMax) }
        case .report(let name, let reports, let checked):
            precondition(
                max(reports.count, checked?.instances.count ?? 0) <= MachineLimits.reportsMax,
                "too many reports to encode")
            writer.write(UInt16(checked == nil ? 0 : 1))
            writer.write(name, limit: MachineLimits.nameBytesMax)
            writer.write(UInt32(reports.count))
            for report in reports { report.encode(into: &writer) }
            guard let checked else { return }
            writer.write(checked.lease.rawValue)
            writer.write(UInt32(checked.instances.count))
            for instance in checked.instances { instance.encode(into: &writer) }
        case .depart(let name, let departure, let lease):
            writer.write(UInt16(lease == nil ? 0 : 1))
            writer.write(name, limit: MachineLimits.nameBytesMax)
            writer.write(departure.rawValue)
            if let lease { writer.write(lease.rawValue) }
        case .describe(let name, let lease, let condition):
            writer.write(UInt16(0))
            writer.write(name, limit: MachineLimits.nameBytesMax)
            writer.write(lease.rawValue)
            writer.write(condition, limit: MachineLimits.conditionBytesMax)
        case .witness(let name, let unreached):
            precondition(unreached.count <= MachineLimits.neighboursMax, "too many machines to encode")
            let retracts = unreached.contains(where: \.isReached)
            writer.write(UInt16(retracts ? 1 : 0))
            writer.write(name, limit: MachineLimits.nameBytesMax)
            writer.write(UInt32(unreached.count))
            for silence in unreached {
                writer.write(silence.name, limit: MachineLimits.nameBytesMax)
                writer.write(silence.since)
                if retracts { writer.write(silence.isReached) }
            }
        }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        let flags = try Operation.readFlags(&reader, known: kind == 96 ? 3 : kind == 99 ? 0 : 1)
        let hasMore = flags & 1 != 0
        switch kind {
        case 96:
            var machine = try Machine(decoding: &reader)
            if hasMore { machine.identity = try MachineIdentity(decoding: &reader) }
            let former = hasMore ? try reader.readOptionalBytes(limit: MachineLimits.nameBytesMax) : nil
            if flags & 2 != 0 {
                machine.metadata = try reader.readBytes(limit: MachineLimits.metadataBytesMax)
                guard hasMore, !machine.metadata.isEmpty else { throw .invalid }
            }
            self = .attach(machine, former: former)
        case 97:
            let name = try reader.readMachineName()
            var reports: [MachineReport] = []
            for _ in 0..<(try reader.readCount(limit: MachineLimits.reportsMax, bytesEach: 9)) {
                reports.append(try MachineReport(decoding: &reader))
            }
            var checked = hasMore ? Checked([], under: LeaseID(try reader.readUInt64())) : nil
            for _ in 0..<(hasMore ? try reader.readCount(limit: MachineLimits.reportsMax, bytesEach: 2) : 0) {
                checked?.instances.append(try ServiceInstanceKey(decoding: &reader))
            }
            self = .report(machine: name, reports, checked)
        case 98:
            let name = try reader.readMachineName()
            guard let departure = MachineDeparture(rawValue: try reader.readUInt8()) else { throw .invalid }
            self = .depart(machine: name, departure, lease: hasMore ? LeaseID(try reader.readUInt64()) : nil)
        case 99:
            self = .describe(
                machine: try reader.readMachineName(), lease: LeaseID(try reader.readUInt64()),
                condition: try reader.readBytes(limit: MachineLimits.conditionBytesMax))
        case 100:
            let name = try reader.readMachineName()
            var unreached: [MachineSilence] = []
            for _ in 0..<(try reader.readCount(limit: MachineLimits.neighboursMax, bytesEach: 13)) {
                var silence = MachineSilence(of: try reader.readMachineName(), since: try reader.readUInt64())
                if hasMore { silence.isReached = try reader.readBool() }
                unreached.append(silence)
            }
            guard hasMore == unreached.contains(where: \.isReached) else { throw .invalid }
            self = .witness(machine: name, unreached: unreached)
        default: throw .invalid
        }
    }
}
