package import ConcordBytes

/// What a member tells an agent about its machine. See docs/formats.md for the byte layout.
package struct MachineView: Equatable, Sendable {
    package struct Check: Equatable, Sendable {
        package var definition: CheckDefinition
        /// `nil` before the first result.
        package var status: CheckStatus?

        package init(_ definition: CheckDefinition, status: CheckStatus?) {
            self.definition = definition
            self.status = status
        }
    }

    package struct Instance: Equatable, Sendable {
        package var key: ServiceInstanceKey
        package var isFromFile: Bool
        package var checks: [Check]
        /// Whether it is unlisted, or listed only by panic, until the agent says that it has checked it.
        package var isSilent = false

        package init(_ key: ServiceInstanceKey, isFromFile: Bool, checks: [Check]) {
            self.key = key
            self.isFromFile = isFromFile
            self.checks = checks
        }
    }

    /// What the view has from `MachineLimits.witnessesFeatureLevel` on.
    package struct Fleet: Equatable, Sendable {
        /// What the agent has last told of itself.
        package var condition: [UInt8]
        package var machinesCount: UInt32
        /// Whether panic may list the instances of some silent machine.
        package var isInDoubt: Bool

        package init(condition: [UInt8], machinesCount: UInt32, isInDoubt: Bool) {
            self.condition = condition
            self.machinesCount = machinesCount
            self.isInDoubt = isInDoubt
        }
    }

    package var cluster: UInt128
    package var secret: UInt64
    /// `nil` if the lease has ended.
    package var lease: LeaseID?
    package var address = ""
    package var datacenter = ""
    /// The members' client URLs.
    package var members: [String] = []
    /// The instances that were registered through the agent.
    package var instances: [Instance] = []
    package var identity: MachineIdentity?
    package var departure: MachineDeparture?
    package var fleet: Fleet?

    package init(cluster: UInt128, secret: UInt64, lease: LeaseID?) {
        self.cluster = cluster
        self.secret = secret
        self.lease = lease
    }

    package var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.write(cluster)
        writer.write(secret)
        writer.write(optional: lease?.rawValue)
        writer.writeString(address)
        writer.writeString(datacenter)
        writer.write(UInt32(members.count))
        for member in members { writer.writeString(member) }
        writer.write(UInt32(instances.count))
        for instance in instances {
            instance.key.encode(into: &writer)
            writer.write(instance.isFromFile)
            writer.write(UInt32(instance.checks.count))
            for check in instance.checks {
                check.definition.encode(into: &writer)
                writer.write(optional: check.status) { $0.write($1.rawValue) }
            }
        }
        writer.write(departure?.rawValue ?? 0)
        writer.write(optional: identity) { $1.encode(into: &$0) }
        for instance in instances { writer.write(instance.isSilent) }
        guard let fleet else { return writer.bytes }
        writer.writeBytes(fleet.condition)
        writer.write(fleet.machinesCount)
        writer.write(fleet.isInDoubt)
        return writer.bytes
    }

    /// Ignores what follows, so that later releases can add to the view.
    package init(decoding bytes: [UInt8]) throws(ByteError) {
        var reader = ByteReader(bytes)
        self.init(
            cluster: try reader.readUInt128(), secret: try reader.readUInt64(),
            lease: try reader.readOptionalNumber().map { LeaseID($0) })
        address = try reader.readString(limit: MachineLimits.nameBytesMax)
        datacenter = try reader.readString(limit: ConsulLimits.textBytesMax)
        for _ in 0..<(try reader.readCount(limit: bytes.count, bytesEach: 4)) {
            members.append(try reader.readString(limit: ConsulLimits.textBytesMax))
        }
        for _ in 0..<(try reader.readCount(limit: bytes.count, bytesEach: 9)) {
            var instance = Instance(
                try ServiceInstanceKey(decoding: &reader), isFromFile: try reader.readBool(), checks: [])
            for _ in 0..<(try reader.readCount(limit: HealthLimits.checksPerInstanceMax, bytesEach: 6)) {
                let definition = try CheckDefinition(decoding: &reader)
                guard definition.isWellFormed else { throw .invalid }
                instance.checks.append(
                    Check(definition, status: try reader.readBool() ? try CheckStatus(decoding: &reader) : nil))
            }
            instances.append(instance)
        }
        let reason = try reader.readUInt8()
        departure = MachineDeparture(rawValue: reason)
        guard departure != nil || reason == 0 else { throw .invalid }
        if try reader.readBool() { identity = try MachineIdentity(decoding: &reader) }
        for position in instances.indices { instances[position].isSilent = try reader.readBool() }
        guard reader.remaining > 0 else { return }
        fleet = Fleet(
            condition: try reader.readBytes(limit: MachineLimits.conditionBytesMax),
            machinesCount: try reader.readUInt32(), isInDoubt: try reader.readBool())
    }
}
