import ConcordBytes
package import ConcordModel

/// The value of an instance's node.
///
///     leased, without checks:   draining (0 or 1) │ document
///     any other:                2 │ flags │ worst status │ length, document │ health
struct InstanceValue: Equatable {
    var isDraining: Bool
    var document: [UInt8]
    /// `nil` if the instance has a lease and no checks.
    var health: InstanceHealth?

    fileprivate static let marker: UInt8 = 2

    var bytes: [UInt8] {
        guard let health else { return [isDraining ? 1 : 0] + document }
        var writer = ByteWriter(capacity: document.count + 160)
        writer.write(InstanceValue.marker)
        let flags =
            (isDraining ? 1 : 0) | (health.unreachableSince == nil ? 0 : 2) | (health.silentSince == nil ? 0 : 4)
        writer.write(UInt8(flags))
        writer.write(health.status.rawValue)
        writer.writeBytes(document)
        health.encode(into: &writer)
        return writer.bytes
    }
}

extension InstanceValue {
    /// Returns `nil` if the node is not an instance.
    init?(_ body: Body) {
        guard let summary = InstanceSummary(body) else { return nil }
        self.init(
            isDraining: summary.isDraining, document: Array(body.bytes[summary.document]),
            health: summary.health(in: body))
        guard summary.healthRange.isEmpty || health != nil else { return nil }
    }
}

/// What a listing needs to know about an instance, read without decoding its checks.
struct InstanceSummary {
    /// The positions of the parts in the body's buffer.
    let service: Range<Int>
    private(set) var document: Range<Int>
    private(set) var healthRange = 0..<0
    private(set) var isDraining: Bool
    private(set) var status = CheckStatus.passing
    /// Whether the instance was listed when it became `unreachable`, and its grace has not ended.
    private(set) var hasGrace = false
    private(set) var isMachineSilent = false

    /// Returns `nil` if the node is not an instance. A restored image may hold any node below the services' prefix.
    init?(_ body: Body) {
        let (start, end) = (ServiceInstanceKey.root.count, body.keyCount + body.valueCount)
        guard body.valueCount > 0, body.keyCount > start, body.bytes.starts(with: ServiceInstanceKey.root),
            let slash = body.bytes[start..<body.keyCount].firstIndex(of: Key.separator), slash > start,
            slash + 1 < body.keyCount, !body.bytes[(slash + 1)..<body.keyCount].contains(Key.separator)
        else { return nil }
        service = start..<slash
        document = (body.keyCount + 1)..<end
        isDraining = body.bytes[body.keyCount] == 1
        guard body.bytes[body.keyCount] == InstanceValue.marker else {
            if body.hasLease { return } else { return nil }
        }
        var reader = ByteReader(body.bytes, in: document)
        guard let flags = try? reader.readUInt8(), flags < 8, let worst = try? CheckStatus(decoding: &reader),
            let text = try? reader.skipBytes(limit: ModelLimits.valueBytesMax), reader.remaining > 0
        else { return nil }
        isDraining = flags & 1 != 0
        hasGrace = flags & 2 != 0
        isMachineSilent = flags & 4 != 0
        status = worst
        document = text
        healthRange = text.upperBound..<end
    }

    func id(in body: Body) -> [UInt8] { Array(body.bytes[(service.upperBound + 1)..<body.keyCount]) }

    func health(in body: Body) -> InstanceHealth? {
        guard !healthRange.isEmpty else { return nil }
        var reader = ByteReader(body.bytes, in: healthRange)
        guard let health = try? InstanceHealth(decoding: &reader), reader.remaining == 0, health.status == status,
            (health.unreachableSince != nil) == hasGrace, (health.silentSince != nil) == isMachineSilent
        else { return nil }
        return health
    }

    /// The rule of every listing: JSON, watches, DNS, Prometheus, Traefik and the counts.
    func isListed(inPanic isInPanic: Bool) -> Bool { !isDraining && (status.isGood || isInPanic && hasGrace) }
}

extension InstanceHealth {
    /// Decodes the health in the value of an instance's node.
    package init?(of node: Node) {
        guard let health = InstanceValue(Body(key: node.key.bytes, value: node.value))?.health else { return nil }
        self = health
    }
}
