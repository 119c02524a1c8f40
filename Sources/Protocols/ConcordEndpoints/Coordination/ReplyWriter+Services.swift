import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordState

// Encodes responses about services. Long lists are written directly; see `StoredInstance`.

extension ReplyWriter {
    /// - Parameter content: `nil` unless the request was a registration.
    func write(
        _ result: OperationResult, of instance: ServiceInstanceKey, _ content: InstanceContent?, _ lease: LeaseID?,
        into writer: inout ByteWriter
    ) {
        guard let content else {
            return write(200, InstanceEndDocument(instance, revision: revision.rawValue), into: &writer)
        }
        var document = content.document(
            id: instance.id, isDraining: result.number == 1, lease: lease,
            revision: result.node?.sharedValue == nil ? revision : result.node?.modifyRevision ?? revision)
        if let health = result.node.flatMap({ InstanceHealth(of: $0) }), !health.checks.isEmpty {
            document.status = health.status.name
            document.checks = health.checks.map { CheckDocument($0) }
            document.removeAfter = health.removeAfterMilliseconds.map { DurationText.text(milliseconds: $0) }
        }
        write(result.status == .created ? 201 : 200, document, into: &writer)
    }

    func write(_ views: [ServiceView], into writer: inout ByteWriter) {
        let entries = views.map {
            ServiceListDocument.Entry(
                name: String(decoding: $0.name, as: UTF8.self), instances: UInt64($0.instancesCount),
                unhealthy: $0.unhealthyCount == 0 ? nil : UInt64($0.unhealthyCount), panic: $0.isInPanic ? true : nil)
        }
        write(200, ServiceListDocument(revision: revision.rawValue, services: entries), into: &writer)
    }

    func write(_ list: InstanceList, of service: [UInt8], ifNoneMatch known: [[UInt8]], into writer: inout ByteWriter) {
        let tag = list.entityTag
        let isKnown = known.contains(tag) || known.contains([UInt8(ascii: "*")])
        begin(isKnown ? 304 : 200, into: &writer)
        writer.writeRaw("ETag: W/\"")
        writer.writeRaw(tag)
        writer.writeRaw("\"\r\n")
        if isKnown { return writer.writeNoBody() }
        write(json: list.document(service: service, revision: revision), into: &writer)
    }

    /// Writes a `ServiceChangesDocument`.
    func write(_ changes: [InstanceChange], of service: [UInt8], into writer: inout ByteWriter) {
        begin(200, into: &writer)
        finishJSON(into: &writer) { writer in
            writer.writeRaw("{\"changes\":[")
            for (position, change) in changes.enumerated() {
                if position > 0 { writer.writeRaw(",") }
                change.write(into: &writer)
            }
            writer.writeEnd(ofService: service, revision: revision)
        }
    }
}

/// The instances of one service that match a filter.
struct InstanceList {
    private let instances: [StoredInstance]
    private let showsListed: Bool

    init(_ all: [StoredInstance], _ filter: InstanceFilter) {
        instances = all.filter { $0.matches(filter) }
        showsListed = filter.includesUnlisted
    }

    /// A hash of the instances. The tag is weak because the response also contains the revision of the read.
    var entityTag: [UInt8] {
        var hash = SipHashStream()
        for instance in instances {
            hash.add(instance.view.id, from: 0, count: instance.view.id.count)
            // Panic begins and ends without a change to the instances that it lists.
            hash.add(instance.view.revision.rawValue | (instance.view.isInPanic ? 1 << 63 : 0))
        }
        return [UInt8](HexadecimalText.text(UInt64(truncatingIfNeeded: hash.finish())).utf8)
    }

    /// Encodes the list as a `ServiceDocument`.
    func document(service: [UInt8], revision: Revision) -> [UInt8] {
        var writer = ByteWriter()
        writer.writeRaw("{\"instances\":[")
        for (position, instance) in instances.enumerated() {
            if position > 0 { writer.writeRaw(",") }
            instance.write(showsListed: showsListed, into: &writer)
        }
        writer.writeEnd(ofService: service, revision: revision)
        return writer.bytes
    }
}

extension InstanceHealth {
    /// Writes the members of an `InstanceDocument` that tell about checks, each with a leading comma.
    func write(into writer: inout ByteWriter) {
        if source != nil, let machine = origin?.node {
            writer.writeMember(",\"machine\":", String(decoding: machine, as: UTF8.self))
        }
        var documents = checks.map(CheckDocument.init)
        if silentSince != nil { documents.append(.silentMachine) }
        if isNodeFailing { documents.append(.failingNode) }
        guard !documents.isEmpty else { return }
        writer.writeMember(",\"status\":", status.name)
        writer.writeRaw(",\"checks\":[")
        for (position, document) in documents.enumerated() {
            writer.writeMember(position == 0 ? "{\"name\":" : ",{\"name\":", document.name)
            writer.writeMember(",\"kind\":", document.kind)
            if let target = document.target { writer.writeMember(",\"target\":", target) }
            writer.writeMember(",\"status\":", document.status)
            writer.writeMember(",\"reason\":", document.reason)
            writer.writeRaw(",\"since_ms\":")
            writer.writeJSONNumber(document.sinceMilliseconds)
            writer.writeRaw("}")
        }
        writer.writeRaw("]")
        guard let removeAfterMilliseconds else { return }
        writer.writeMember(",\"remove_after\":", DurationText.text(milliseconds: removeAfterMilliseconds))
    }
}

extension InstanceChange {
    fileprivate func write(into writer: inout ByteWriter) {
        writer.writeRaw("{\"revision\":")
        writer.writeJSONNumber(revision.rawValue)
        writer.writeRaw(",\"instance\":")
        writer.writeJSONStringLossy(id)
        switch kind {
        case .registered: writer.writeMember(",\"change\":", "registered")
        case .draining(let isDraining): writer.writeMember(",\"change\":", isDraining ? "draining" : "undrained")
        case .removed(let cause):
            let reason =
                switch cause {
                case .client, .container: "deregistered"
                case .leaseExpired: "its lease expired"
                case .leaseRevoked: "its lease was revoked"
                case .ttl: "a check was failing for remove_after"
                }
            writer.writeMember(",\"change\":\"removed\",\"reason\":", reason)
        case .status(let check, let status, let reason):
            writer.writeMember(",\"change\":\"status\",\"check\":", check)
            writer.writeMember(",\"status\":", status.name)
            writer.writeMember(",\"reason\":", reason)
        }
        writer.writeRaw(",\"time_ms\":")
        writer.writeJSONNumber(wallMilliseconds)
        writer.writeRaw("}")
    }
}

extension ByteWriter {
    fileprivate mutating func writeMember(_ start: StaticString, _ text: String) {
        writeRaw(start)
        writeJSONStringLossy(Array(text.utf8))
    }

    /// Closes a list and the document around it.
    fileprivate mutating func writeEnd(ofService service: [UInt8], revision: Revision) {
        writeRaw("],\"revision\":")
        writeJSONNumber(revision.rawValue)
        writeRaw(",\"service\":")
        writeJSONStringLossy(service)
        writeRaw("}")
    }
}

/// The response to draining or deregistering an instance, or to a report.
private struct InstanceEndDocument: Encodable {
    var service: String
    var id: String
    var revision: UInt64

    init(_ instance: ServiceInstanceKey, revision: UInt64) {
        service = String(decoding: instance.service, as: UTF8.self)
        id = String(decoding: instance.id, as: UTF8.self)
        self.revision = revision
    }
}
