package import ConcordBytes
import ConcordConsul
import ConcordHTTP
import ConcordModel

/// What an agent keeps for its next start. See docs/formats.md for the byte layout.
package struct AgentMemory: Equatable, Sendable {
    private static let version: UInt8 = 1

    private let name: String
    private let boot: UInt64
    private let given: [String]
    private let named: [String]
    let address: String
    let registrations: [RememberedRegistration]
    let failures: [ReportedChecks.KeptFailure]
    let acquaintances: [Witness.Target: Witness.Reach]

    init(
        _ settings: AgentCore.Settings, _ view: MachineView, registrations: [RememberedRegistration],
        failures: [ReportedChecks.KeptFailure], acquaintances: [Witness.Target: Witness.Reach]
    ) {
        self.acquaintances = acquaintances
        self.failures = failures
        name = settings.name
        boot = settings.identity.boot
        given = settings.members
        named = view.members
        address = view.address
        self.registrations = registrations
    }

    /// Other `--members` may be those of another cluster.
    func members(for settings: AgentCore.Settings) -> [String] { given == settings.members ? named : [] }

    /// No program outlives a boot, and the network may have changed during one.
    func isOfThisBoot(_ settings: AgentCore.Settings) -> Bool {
        name == settings.name && boot == settings.identity.boot
    }

    package var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.write(AgentMemory.version)
        writer.writeString(name)
        writer.write(boot)
        for urls in [given, named] {
            writer.write(UInt32(urls.count))
            for url in urls { writer.writeString(url) }
        }
        writer.writeString(address)
        writer.write(UInt32(registrations.count))
        for one in registrations {
            writer.write(optional: one.subject.service) { $0.writeBytes($1) }
            writer.writeBytes(one.subject.id)
            writer.write(optional: one.subject.check) { $0.writeString($1) }
            writer.write(one.subject.mayLapse)
            for part in [one.request.target, one.request.headers, one.request.body] { writer.writeBytes(part) }
            writer.write(one.isAnonymous)
        }
        writer.write(UInt32(failures.count))
        for one in failures {
            for part in [one.name.instance.service, one.name.instance.id] { writer.writeBytes(part) }
            for text in [one.name.check, one.reporter.token ?? "", one.reason] { writer.writeString(text) }
        }
        writer.write(UInt32(acquaintances.count))
        for (target, reach) in acquaintances.sorted(by: {
            ($0.key.address, $0.key.port) < ($1.key.address, $1.key.port)
        }) {
            writer.writeString(target.address)
            writer.write(target.port)
            writer.write(reach.rawValue)
        }
        writer.write(SipHash128.hash(writer.bytes))
        return writer.bytes
    }

    package init(decoding bytes: [UInt8]) throws(ByteError) {
        var reader = ByteReader(bytes)
        let limit = bytes.count
        func urls(_ reader: inout ByteReader) throws(ByteError) -> [String] {
            try (0..<reader.readCount(limit: limit, bytesEach: 4)).map { _ throws(ByteError) in
                try reader.readString(limit: limit)
            }
        }
        guard try reader.readUInt8() == AgentMemory.version else { throw .invalid }
        name = try reader.readString(limit: limit)
        boot = try reader.readUInt64()
        given = try urls(&reader)
        named = try urls(&reader)
        address = try reader.readString(limit: limit)
        var registrations: [RememberedRegistration] = []
        for _ in 0..<(try reader.readCount(limit: limit, bytesEach: 20)) {
            let subject = RegistrationSubject(
                service: try reader.readOptionalBytes(limit: limit), id: try reader.readBytes(limit: limit),
                check: try reader.readBool() ? try reader.readString(limit: limit) : nil,
                mayLapse: try reader.readBool())
            let request = MemberRequest(
                method: .put, target: try reader.readBytes(limit: limit), headers: try reader.readBytes(limit: limit),
                body: try reader.readBytes(limit: limit))
            registrations.append(
                RememberedRegistration(subject: subject, request: request, isAnonymous: try reader.readBool()))
        }
        self.registrations = registrations
        var failures: [ReportedChecks.KeptFailure] = []
        for _ in 0..<(try reader.readCount(limit: limit, bytesEach: 20)) {
            let instance = ServiceInstanceKey(
                service: try reader.readBytes(limit: limit), id: try reader.readBytes(limit: limit))
            let (check, token) = (try reader.readString(limit: limit), try reader.readString(limit: limit))
            failures.append(
                ReportedChecks.KeptFailure(
                    name: .init(instance: instance, check: check), reporter: .init(token: token.isEmpty ? nil : token),
                    reason: try reader.readString(limit: limit)))
        }
        self.failures = failures
        var acquaintances: [Witness.Target: Witness.Reach] = [:]
        for _ in 0..<(try reader.readCount(limit: limit, bytesEach: 7)) {
            let target = Witness.Target(address: try reader.readString(limit: limit), port: try reader.readUInt16())
            acquaintances[target] = Witness.Reach(rawValue: try reader.readUInt8())
        }
        self.acquaintances = acquaintances
        guard reader.remaining == 16, try reader.readUInt128() == SipHash128.hash(Array(bytes.dropLast(16))) else {
            throw .invalid
        }
    }
}
