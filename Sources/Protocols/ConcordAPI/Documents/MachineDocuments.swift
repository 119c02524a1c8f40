package import ConcordModel
import ConcordText

/// The response to `GET /v1/machines`.
package struct MachineListDocument: Codable, Equatable, Sendable {
    package struct Entry: Codable, Equatable, Sendable {
        package var name: String
        package var address: String
        /// `alive` while the machine has a lease, and otherwise `silent`.
        package var status: String
        /// `stopped` or `left`.
        package var departure: String?
        package var sinceMilliseconds: UInt64
        package var ttlMilliseconds: UInt64
        package var instances: Int
        package var metadata: [String: String]?

        package init(_ listed: ListedMachine) {
            let stored = listed.stored
            name = String(decoding: stored.machine.name, as: UTF8.self)
            address = String(decoding: stored.machine.address, as: UTF8.self)
            status = stored.lease == nil ? "silent" : "alive"
            departure = stored.departure?.name
            sinceMilliseconds = stored.changedWallMilliseconds
            ttlMilliseconds = stored.machine.ttlMilliseconds
            instances = listed.instancesCount
            guard !stored.machine.metadata.isEmpty else { return }
            metadata = JSONDocument.decodeReply([String: String].self, from: stored.machine.metadata)
        }

        private enum CodingKeys: String, CodingKey {
            case name, address, status, departure, instances, metadata
            case sinceMilliseconds = "since_ms"
            case ttlMilliseconds = "ttl_ms"
        }
    }

    package var machines: [Entry]
    package var revision: UInt64

    package init(_ machines: [ListedMachine], revision: UInt64) {
        self.machines = machines.map(Entry.init)
        self.revision = revision
    }
}

/// The response to a departure or a report of a machine.
package struct MachineChangeDocument: Codable, Equatable, Sendable {
    package var name: String
    package var revision: UInt64

    package init(name: String, revision: UInt64) {
        self.name = name
        self.revision = revision
    }
}

/// The body of `PUT /v1/machines/{name}`.
package struct AttachmentRequest: RequestDocument, Equatable, Sendable {
    package var metadata: [String: String]?

    package static var members: [String] { ["metadata"] }

    package init(metadata: [String: String]) { self.metadata = metadata }

    /// Returns the metadata as the state keeps it. The rule for its names is Consul's.
    package func storedMetadata() throws(Problem) -> [UInt8] {
        guard let metadata, !metadata.isEmpty else { return [] }
        func isName(_ name: String) -> Bool {
            (1...128).contains(name.utf8.count) && !name.utf8.starts(with: "consul-".utf8)
                && Machine.isName(name.utf8) && !name.utf8.contains(UInt8(ascii: "."))
        }
        guard metadata.keys.allSatisfy(isName) else {
            throw Problem(
                .invalidRequest,
                "a name in metadata has up to 128 letters, digits, '-' and '_', and does not begin with consul-")
        }
        let bytes = JSONDocument.encode(metadata)
        guard metadata.count <= MachineLimits.metadataEntriesMax, bytes.count <= MachineLimits.metadataBytesMax else {
            throw Problem(
                .tooLarge,
                "metadata has at most \(MachineLimits.metadataEntriesMax) entries, and "
                    + "\(MachineLimits.metadataBytesMax) bytes as JSON")
        }
        return bytes
    }
}

/// An element of the body of `POST /v1/machines/{name}`.
package struct MachineReportDocument: Codable, Equatable, Sendable {
    private var service: String
    private var id: String
    private var check: String?
    private var status: String?
    private var reason: String?
    private var checked: Bool?

    private init(_ instance: ServiceInstanceKey) {
        service = String(decoding: instance.service, as: UTF8.self)
        id = String(decoding: instance.id, as: UTF8.self)
    }

    /// Returns the body that carries the reports, and the instances that have been checked.
    package static func body(of reports: [MachineReport], checked: [ServiceInstanceKey]) -> [UInt8] {
        var entries = (reports.map(\.instance) + checked).map { MachineReportDocument($0) }
        for (position, entry) in reports.enumerated() {
            entries[position].check = entry.report.check
            entries[position].status = entry.report.status.name
            entries[position].reason = entry.report.reason
        }
        for position in reports.count..<entries.count { entries[position].checked = true }
        return JSONDocument.encode(entries)
    }

    package static func read(_ body: [UInt8]) throws(Problem) -> ([MachineReport], checked: [ServiceInstanceKey]) {
        guard (try? StrictJSON.check(body)) != nil, let entries = JSONDocument.decodeReply([Self].self, from: body),
            entries.count <= MachineLimits.reportsMax
        else {
            throw Problem(
                .invalidRequest,
                "the body must be an array of up to \(MachineLimits.reportsMax) objects with a service and an id")
        }
        var (reports, checked) = ([MachineReport](), [ServiceInstanceKey]())
        for entry in entries {
            let instance = ServiceInstanceKey(service: Array(entry.service.utf8), id: Array(entry.id.utf8))
            guard instance.isWellFormed, instance.key.count <= ModelLimits.keyBytesMax else {
                throw Problem(.invalidRequest, "a report must name a service and an instance")
            }
            if entry.checked == true {
                checked.append(instance)
                continue
            }
            guard let check = entry.check, CheckDefinition.isName(check),
                let status = CheckStatus(name: entry.status ?? "")
            else { throw Problem(.invalidRequest, "a report needs the name of a check and a status") }
            let report = CheckReport(check: check, status: status, reason: entry.reason ?? "")
            reports.append(MachineReport(instance, report))
        }
        return (reports, checked)
    }
}
