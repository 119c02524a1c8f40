import ConcordBytes
package import ConcordRaft

/// Something that is wrong at one member now, in that member's words. Others pass it on without knowing its kind.
package struct MemberFault: Equatable, Sendable {
    package enum Severity: UInt8, Sendable {
        case notice = 1
        case warning = 2
        case error = 3
    }

    package let id: String
    package let severity: Severity
    /// Empty if the fault concerns the whole cluster.
    package let subject: String
    package let text: String
    package let advice: String

    /// Shortens whatever is longer than a peer would accept.
    package init(_ id: String, _ severity: Severity, subject: String, _ text: String, advice: String) {
        self.id = MemberFault.clipped(id)
        self.severity = severity
        self.subject = MemberFault.clipped(subject)
        self.text = MemberFault.clipped(text)
        self.advice = MemberFault.clipped(advice)
    }

    private static func clipped(_ text: String) -> String {
        guard text.utf8.count > ReplicaLimits.faultTextBytesMax else { return text }
        // A character that is cut becomes a replacement of three bytes, and the ellipsis has three too.
        return String(decoding: text.utf8.prefix(ReplicaLimits.faultTextBytesMax - 6), as: UTF8.self) + "…"
    }
}

/// A member's present faults, and its links from its peers. See docs/formats.md for the byte layout.
package struct HealthReport: Equatable, Sendable {
    /// No time or duration in a report is larger, so sums of them cannot overflow. As a silence, it means "never heard".
    package static let millisecondsMax: UInt64 = 1 << 50

    package struct Silence: Equatable, Sendable {
        package var peer: MemberID
        package var milliseconds: UInt64

        package init(of peer: MemberID, milliseconds: UInt64) {
            self.peer = peer
            self.milliseconds = milliseconds
        }
    }

    package struct LostLeader: Equatable, Sendable {
        package var term: Term
        package var ageMilliseconds: UInt64

        package init(term: Term, ageMilliseconds: UInt64) {
            self.term = term
            self.ageMilliseconds = ageMilliseconds
        }
    }

    package let wallMilliseconds: UInt64
    /// How long ago the member last found that its disk answers, and whether it could start again.
    package let checkedMilliseconds: UInt64
    /// The worst first.
    package let faults: [MemberFault]
    /// The peers that should send to it every second. The replica fills this in.
    package var silences: [Silence] = []
    /// The recent failures of leaders. Members pass them on, because one that has crashed remembers none.
    package var lostLeaders: [LostLeader] = []

    /// Keeps the worst faults, if there are too many.
    package init(wallMilliseconds: UInt64, checkedMilliseconds: UInt64, faults: [MemberFault]) {
        self.wallMilliseconds = min(wallMilliseconds, HealthReport.millisecondsMax)
        self.checkedMilliseconds = min(checkedMilliseconds, HealthReport.millisecondsMax)
        let sorted = faults.sorted { $0.severity.rawValue > $1.severity.rawValue }
        self.faults = Array(sorted.prefix(ReplicaLimits.faultsMax))
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(wallMilliseconds)
        writer.write(checkedMilliseconds)
        writer.write(UInt32(faults.count))
        for fault in faults {
            writer.write(fault.severity.rawValue)
            for text in [fault.id, fault.subject, fault.text, fault.advice] { writer.writeString(text) }
        }
        writer.write(UInt32(silences.count))
        for silence in silences {
            writer.write(silence.peer.rawValue)
            writer.write(silence.milliseconds)
        }
        writer.write(UInt32(lostLeaders.count))
        for loss in lostLeaders {
            writer.write(loss.term.rawValue)
            writer.write(loss.ageMilliseconds)
        }
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        func time() throws(ByteError) -> UInt64 {
            let number = try reader.readUInt64()
            guard number <= HealthReport.millisecondsMax else { throw .tooLong }
            return number
        }
        func text() throws(ByteError) -> String { try reader.readString(limit: ReplicaLimits.faultTextBytesMax) }
        wallMilliseconds = try time()
        checkedMilliseconds = try time()
        var faults: [MemberFault] = []
        for _ in 0..<(try reader.readCount(limit: ReplicaLimits.faultsMax, bytesEach: 17)) {
            guard let severity = MemberFault.Severity(rawValue: try reader.readUInt8()) else { throw .invalid }
            faults.append(MemberFault(try text(), severity, subject: try text(), try text(), advice: try text()))
        }
        self.faults = faults
        for _ in 0..<(try reader.readCount(limit: RaftLimits.membersMax, bytesEach: 24)) {
            silences.append(Silence(of: MemberID(try reader.readUInt128()), milliseconds: try time()))
        }
        for _ in 0..<(try reader.readCount(limit: ReplicaLimits.lostLeadersMax, bytesEach: 16)) {
            lostLeaders.append(LostLeader(term: Term(try reader.readUInt64()), ageMilliseconds: try time()))
        }
    }
}
