package import ConcordBytes

// The encoding of probes and checks in the log, in an instance's value and between members; see docs/formats.md for the
// byte layout. It is canonical. Decoding checks lengths only, and `isWellFormed` checks the rest.

extension CheckStatus {
    package init(decoding reader: inout ByteReader) throws(ByteError) {
        guard let status = CheckStatus(rawValue: try reader.readUInt8()) else { throw .invalid }
        self = status
    }
}

extension Probe {
    package func encode(into writer: inout ByteWriter) {
        switch kind {
        case .tcp: writer.write(UInt8(acceptsRefusal ? 5 : 1))
        case .http(let method, let target, let headers, let body):
            precondition(headers.count <= HealthLimits.headersMax, "too many headers to encode")
            writer.write(UInt8(isExtended ? 6 : method == "HEAD" ? 3 : 2))
            if isExtended {
                writer.write(method, limit: HealthLimits.probeTextBytesMax)
                writer.write(body, limit: HealthLimits.extendedCheckBytesMax)
            }
            writer.write(target, limit: HealthLimits.probeTextBytesMax)
            writer.write(UInt32(headers.count))
            for header in headers {
                writer.write(header.name, limit: HealthLimits.probeTextBytesMax)
                writer.write(header.value, limit: HealthLimits.probeTextBytesMax)
            }
        case .grpc(let service):
            writer.write(UInt8(4))
            writer.write(service, limit: HealthLimits.probeTextBytesMax)
        }
        writer.write(host, limit: HealthLimits.probeTextBytesMax)
        writer.write(port)
        writer.write(timeoutMilliseconds)
        guard let tls else { return writer.write(UInt8(0)) }
        writer.write(UInt8(1 | (tls.verifies ? 2 : 0) | (tls.serverName == nil ? 0 : 4)))
        if let name = tls.serverName { writer.write(name, limit: HealthLimits.probeTextBytesMax) }
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        let limit = HealthLimits.probeTextBytesMax
        switch try reader.readUInt8() {
        case 1: kind = .tcp
        case 5:
            kind = .tcp
            acceptsRefusal = true
        case let byte where byte == 2 || byte == 3 || byte == 6:
            let method = byte == 6 ? try reader.readString(limit: limit) : byte == 3 ? "HEAD" : "GET"
            let body = byte == 6 ? try reader.readString(limit: HealthLimits.extendedCheckBytesMax) : ""
            guard byte != 6 || method != "GET" && method != "HEAD" || !body.isEmpty else { throw .invalid }
            let target = try reader.readString(limit: limit)
            var headers: [Header] = []
            for _ in 0..<(try reader.readCount(limit: HealthLimits.headersMax, bytesEach: 8)) {
                let name = try reader.readString(limit: limit)
                headers.append(Header(name: name, value: try reader.readString(limit: limit)))
            }
            kind = .http(method: method, target: target, headers: headers, body: body)
        case 4: kind = .grpc(service: try reader.readString(limit: limit))
        default: throw .invalid
        }
        host = try reader.readString(limit: limit)
        port = try reader.readUInt16()
        timeoutMilliseconds = try reader.readUInt64()
        let flags = try reader.readUInt8()
        guard flags != 0 else { return }
        guard flags < 8, flags & 1 != 0 else { throw .invalid }
        tls = TLS(serverName: flags & 4 == 0 ? nil : try reader.readString(limit: limit), verifies: flags & 2 != 0)
    }
}

// An agent of 0.5.0 must be able to decode every check of its machine, or it would lose its lease. So an extended check
// is encoded as a stand-in that such an agent knows, and its true source is in the label, which it does not read.

extension CheckDefinition {
    /// The JSON of a label never begins with this byte.
    private static let extensionMark: UInt8 = 0

    var extendedLabel: [UInt8] {
        var writer = ByteWriter()
        writer.write(CheckDefinition.extensionMark)
        source.encode(into: &writer)
        return writer.bytes + label
    }

    func encode(into writer: inout ByteWriter) {
        let standIn = source.standIn
        let label = standIn == nil ? label : extendedLabel
        writer.write(name, limit: HealthLimits.checkNameBytesMax)
        writer.write(initialStatus.rawValue | (label.isEmpty ? 0 : 0x80))
        if !label.isEmpty { writer.write(label, limit: ConsulLimits.documentBytesMax / 4) }
        (standIn ?? source).encode(into: &writer)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        name = try reader.readString(limit: HealthLimits.checkNameBytesMax)
        let byte = try reader.readUInt8()
        if byte & 0x80 != 0 { label = try reader.readBytes(limit: ConsulLimits.documentBytesMax / 4) }
        guard let status = CheckStatus(rawValue: byte & 0x7F), label.isEmpty == (byte < 0x80) else { throw .invalid }
        initialStatus = status
        source = try Source(decoding: &reader)
        guard source.standIn == nil else { throw .invalid }
        guard label.first == CheckDefinition.extensionMark else { return }
        var inner = ByteReader(label, in: 1..<label.count)
        let extended = try Source(decoding: &inner)
        guard extended.standIn == source else { throw .invalid }
        source = extended
        label = try inner.readBytes(count: inner.remaining)
    }
}

extension CheckDefinition.Source {
    /// What an agent of 0.5.0 runs instead; `nil` if it knows the source itself.
    var standIn: CheckDefinition.Source? {
        switch self {
        case .reported(let ttl):
            let longest = ModelLimits.leaseTTLMillisecondsMax
            return ttl ?? 0 > longest ? .reported(ttlMilliseconds: longest) : nil
        case .probed(var probe, var schedule), .local(var probe, var schedule):
            guard probe.isExtended || schedule.warn != nil else { return nil }
            schedule.warn = nil
            // Another request might pass where the true one fails. This address is never probed, so the check fails.
            if probe.isExtended {
                probe = Probe(kind: .tcp, host: "0.0.0.0", port: 1, timeoutMilliseconds: probe.timeoutMilliseconds)
            }
            return if case .local = self { .local(probe, schedule) } else { .probed(probe, schedule) }
        }
    }

    fileprivate func encode(into writer: inout ByteWriter) {
        switch self {
        case .probed(let probe, let schedule), .local(let probe, let schedule):
            let kind: UInt8 = if case .local = self { 4 } else { 1 }
            writer.write(kind | (schedule.warn == nil ? 0 : 0x80))
            probe.encode(into: &writer)
            writer.write(schedule.intervalMilliseconds)
            writer.write(UInt8(clamping: schedule.fall))
            writer.write(UInt8(clamping: schedule.rise))
            if let warn = schedule.warn { writer.write(UInt8(clamping: warn)) }
        case .reported(nil): writer.write(UInt8(2))
        case .reported(let ttlMilliseconds?):
            writer.write(UInt8(3))
            writer.write(ttlMilliseconds)
        }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        switch try reader.readUInt8() {
        case let kind where kind & 0x7F == 1 || kind & 0x7F == 4:
            let probe = try Probe(decoding: &reader)
            let schedule = ProbeSchedule(
                intervalMilliseconds: try reader.readUInt64(), fall: Int(try reader.readUInt8()),
                rise: Int(try reader.readUInt8()), warn: kind < 0x80 ? nil : Int(try reader.readUInt8()))
            self = kind & 0x7F == 1 ? .probed(probe, schedule) : .local(probe, schedule)
        case 2: self = .reported(ttlMilliseconds: nil)
        case 3: self = .reported(ttlMilliseconds: try reader.readUInt64())
        default: throw .invalid
        }
    }
}

extension InstanceHealth {
    package func encode(into writer: inout ByteWriter) {
        precondition(checks.count <= HealthLimits.checksPerInstanceMax, "too many checks to encode")
        let flags = [
            removeAfterMilliseconds != nil, origin != nil, isGone, source != nil, source == .file, silentSince != nil,
            isNodeFailing,
        ]
        writer.write(flags.reversed().reduce(UInt8(0)) { $0 << 1 | ($1 ? 1 : 0) })
        if let silentSince { writer.write(silentSince) }
        if let removeAfterMilliseconds { writer.write(removeAfterMilliseconds) }
        origin?.encode(into: &writer)
        writer.write(optional: unreachableSince)
        writer.write(UInt32(checks.count))
        for check in checks {
            check.definition.encode(into: &writer)
            writer.write(check.definedAt.rawValue)
            writer.write(check.status.rawValue)
            writer.write(check.reason, limit: HealthLimits.reasonBytesMax)
            writer.write(check.hasResult)
            writer.write(check.changedAt)
            writer.write(check.changedWallMilliseconds)
            writer.write(optional: check.hiddenLease?.rawValue)
        }
    }

    /// Refuses anything that `apply` would not have stored, so that users of the result need not check it again.
    package init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init()
        let flags = try reader.readUInt8()
        guard flags < 128, flags & 24 != 16, flags & 104 == 0 || flags & 2 != 0 else { throw .invalid }
        isGone = flags & 4 != 0
        isNodeFailing = flags & 64 != 0
        if flags & 8 != 0 { source = flags & 16 == 0 ? .request : .file }
        if flags & 32 != 0 { silentSince = try reader.readUInt64() }
        if flags & 1 != 0 { removeAfterMilliseconds = try reader.readUInt64() }
        if flags & 2 != 0 { origin = try ConsulOrigin(decoding: &reader) }
        unreachableSince = try reader.readOptionalNumber()
        for _ in 0..<(try reader.readCount(limit: HealthLimits.checksPerInstanceMax, bytesEach: 37)) {
            var check = HealthCheck(
                definition: try CheckDefinition(decoding: &reader), definedAt: Revision(try reader.readUInt64()),
                changedAt: 0)
            check.status = try CheckStatus(decoding: &reader)
            check.reason = try reader.readString(limit: HealthLimits.reasonBytesMax)
            check.hasResult = try reader.readBool()
            check.changedAt = try reader.readUInt64()
            check.changedWallMilliseconds = try reader.readUInt64()
            check.hiddenLease = try reader.readOptionalNumber().map { LeaseID($0) }
            guard check.definition.isWellFormed, check.changedAt <= Int64.max,
                check.hiddenLease.map({ $0.isHidden && check.needsHiddenLease }) ?? !check.needsHiddenLease
            else { throw .invalid }
            checks.append(check)
        }
        guard removeAfterMilliseconds.map(HealthLimits.removeAfterMilliseconds.contains) ?? true,
            unreachableSince.map({ $0 <= Int64.max && status == .unreachable && !isGone }) ?? true,
            silentSince ?? 0 <= Int64.max, isOutOfReach || !isGone
        else { throw .invalid }
    }
}

extension ByteWriter {
    mutating func write(_ text: String, limit: Int) {
        precondition(text.utf8.count <= limit, "the text is too long to encode")
        writeString(text)
    }

    mutating func write(optional number: UInt64?) {
        write(number != nil)
        if let number { write(number) }
    }
}

extension ByteReader {
    mutating func readOptionalNumber() throws(ByteError) -> UInt64? { try readBool() ? try readUInt64() : nil }
}
