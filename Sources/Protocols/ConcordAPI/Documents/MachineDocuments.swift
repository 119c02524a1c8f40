package import ConcordModel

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
        package var agent: AgentCondition?

        package init(_ listed: ListedMachine) {
            let stored = listed.stored
            name = String(decoding: stored.machine.name, as: UTF8.self)
            address = String(decoding: stored.machine.address, as: UTF8.self)
            status = stored.lease == nil ? "silent" : "alive"
            departure = stored.departure?.name
            sinceMilliseconds = stored.changedWallMilliseconds
            ttlMilliseconds = stored.machine.ttlMilliseconds
            instances = listed.instancesCount
            agent = AgentCondition(stored)
            guard !stored.machine.metadata.isEmpty else { return }
            metadata = JSONDocument.decodeReply([String: String].self, from: stored.machine.metadata)
        }

        private enum CodingKeys: String, CodingKey {
            case name, address, status, departure, instances, metadata, agent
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
