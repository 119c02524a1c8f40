import ConcordBytes

/// Tells the cluster of something that has happened outside the log. It takes no revision.
package enum SightingOperation: Equatable, Sendable {
    package struct Shown: Equatable, Sendable {
        package var token: [UInt8]
        package var sighting: TokenSighting

        package init(_ token: [UInt8], _ sighting: TokenSighting) {
            self.token = token
            self.sighting = sighting
        }
    }

    /// What a member has seen of tokens, and whether it has sent a whole backup. Never proposed by a client.
    case ofMember([Shown], hasSentBackup: Bool)
    /// A backup job has ended.
    /// - Parameter failure: empty if it has succeeded.
    /// - Parameter periodMilliseconds: how often it runs; 0 if no further run is expected.
    case backupJob(failure: String, periodMilliseconds: UInt64)

    // The log encoding; see docs/formats.md for the byte layout.

    var kindByte: UInt8 { if case .ofMember = self { 73 } else { 74 } }

    func encodeBody(into writer: inout ByteWriter) {
        writer.write(UInt16(0))
        switch self {
        case .ofMember(let shown, let hasSentBackup):
            precondition(shown.count <= SightingLimits.perCommandMax, "too many sightings to encode")
            writer.write(hasSentBackup)
            writer.write(UInt32(shown.count))
            for one in shown {
                writer.write(name: one.token)
                one.sighting.encode(into: &writer)
            }
        case .backupJob(let failure, let period):
            writer.write(Array(failure.utf8), limit: HealthLimits.reasonBytesMax)
            writer.write(period)
        }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        _ = try Operation.readFlags(&reader, known: 0)
        guard kind == 73 else {
            self = .backupJob(
                failure: try reader.readString(limit: HealthLimits.reasonBytesMax),
                periodMilliseconds: try reader.readUInt64())
            return
        }
        let hasSentBackup = try reader.readBool()
        var shown: [Shown] = []
        for _ in 0..<(try reader.readCount(limit: SightingLimits.perCommandMax, bytesEach: 30)) {
            shown.append(Shown(try reader.readName(), try TokenSighting(decoding: &reader)))
        }
        self = .ofMember(shown, hasSentBackup: hasSentBackup)
    }
}
