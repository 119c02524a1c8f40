import ConcordBytes

/// An encoded response, which never exceeds the size that its query allows.
package struct DNSResponse: Sendable {
    /// The raw value is the offset of the section's record count in the header.
    enum Section: Int {
        case answer = 6
        case authority = 8
        case additional = 10
    }

    package let code: DNSCode
    package private(set) var bytes: [UInt8]
    private let recordsEnd: Int
    /// Where the name stands that the records are about: in the question, or in the last CNAME.
    private(set) var nameOffset = DNSQuery.headerBytes

    /// The size of a record without its data.
    static let recordBytes = 12

    /// How many bytes are left for records.
    var room: Int { recordsEnd - bytes.count }

    /// A response without records.
    package init(_ code: DNSCode, to query: DNSQuery) {
        self.init(code, to: query) { _ in }
    }

    /// - Parameter fill: adds the records, in the order of their sections.
    init(_ code: DNSCode, to query: DNSQuery, fill: (inout DNSResponse) -> Void) {
        self.code = code
        let authoritative: UInt16 = code == .noError || code == .nameError ? 0x0400 : 0
        let flags = 0x8000 | query.echoedFlags | authoritative | UInt16(code.rawValue & 0x0F)
        bytes = [UInt8](atMost: DNSLimits.plainDatagramBytes) {
            for field in [query.id, flags, query.question.isEmpty ? 0 : 1, 0, 0, 0] { $0.write(field.byteSwapped) }
        }
        bytes += query.question
        var opt: [UInt8] = []
        if let edns = query.edns {
            opt = [0] + RecordType.opt.rawValue.wire + UInt16(DNSLimits.queryBytesMax).wire
            opt += [code.rawValue >> 4, 0, edns.acceptsDNSSEC ? 0x80 : 0, 0, 0, 0]
        }
        recordsEnd = query.responseBytesMax - opt.count
        if authoritative == 0 || query.isIterative || query.aliases.allSatisfy({ add(alias: $0) }) { fill(&self) }
        bytes += opt
        if !opt.isEmpty { countRecord(in: .additional) }
    }

    /// - Parameter owner: the offset of the record's name in this response; by default `nameOffset`.
    /// - Returns: false if the record does not fit, or if its name is beyond the reach of a compression pointer.
    mutating func add(
        _ type: RecordType, _ data: [UInt8], to section: Section, owner: Int? = nil
    ) -> Bool {
        let owner = owner ?? nameOffset
        // A resolver that kept a CNAME would apply it to SRV queries too.
        let ttl = type == .cname ? 0 : UInt16(DNSLimits.ttlSeconds)
        guard owner < 0x4000, DNSResponse.recordBytes + data.count <= room else { return false }
        bytes.append(atMost: DNSResponse.recordBytes + data.count) {
            $0.write((0xC000 | UInt16(owner)).byteSwapped)
            $0.write(type.rawValue.byteSwapped)
            // The class is IN.
            $0.write(UInt16(1).byteSwapped)
            $0.write(UInt32(ttl).byteSwapped)
            $0.write(UInt16(data.count).byteSwapped)
            $0.writeRaw(data)
        }
        countRecord(in: section)
        return true
    }

    /// Adds a CNAME, whose target then owns the further records. Truncates the response if that does not fit.
    @discardableResult
    mutating func add(alias labels: [[UInt8]]) -> Bool {
        let name = DNSResponse.encode(labels)
        guard add(.cname, name, to: .answer) else {
            markTruncated()
            return false
        }
        nameOffset = bytes.count - name.count
        return true
    }

    static func encode(_ labels: [[UInt8]]) -> [UInt8] { labels.flatMap { [UInt8($0.count)] + $0 } + [0] }

    mutating func markTruncated() { bytes[2] |= 0x02 }

    /// Adds the extended error "Stale Answer" (RFC 8914) to the OPT record, which is the last one, if there is room.
    mutating func markStale(for query: DNSQuery) {
        let option: [UInt8] = [0, 15, 0, 2, 0, 3]
        guard query.edns != nil, bytes.count + option.count <= query.responseBytesMax else { return }
        bytes[bytes.count - 1] = UInt8(option.count)
        bytes += option
    }

    private mutating func countRecord(in section: Section) {
        bytes[section.rawValue + 1] &+= 1
        if bytes[section.rawValue + 1] == 0 { bytes[section.rawValue] += 1 }
    }
}

extension FixedWidthInteger {
    /// The bytes in network order.
    var wire: [UInt8] { stride(from: bitWidth - 8, through: 0, by: -8).map { UInt8(truncatingIfNeeded: self >> $0) } }
}
