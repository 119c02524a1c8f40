import ConcordBytes
import ConcordModel

/// What the cluster knows of its backups. Times are in milliseconds since 1970, so that they run on through a restore.
package struct BackupHistory: Equatable, Sendable {
    /// The latest report of a backup job.
    package struct Job: Equatable, Sendable {
        package var endedAt: UInt64 = 0
        /// 0 if no further run is expected.
        package var periodMilliseconds: UInt64 = 0
        /// Empty after a success.
        package var failure = ""
    }

    /// When a member last sent a whole backup to anybody; 0 for never.
    package var sentAt: UInt64 = 0
    package var job = Job()
}

extension BackupHistory: StateRecord {
    init(decoding reader: inout ByteReader) throws(ByteError) {
        sentAt = try reader.readUInt64()
        job = Job(
            endedAt: try reader.readUInt64(), periodMilliseconds: try reader.readUInt64(),
            failure: try reader.readString(limit: HealthLimits.reasonBytesMax))
    }

    var digest: UInt128 { rehashed.digest }

    var rehashed: RehashedRecord {
        var writer = ByteWriter()
        encode(into: &writer)
        return (SipHash128.hash(writer.bytes), writer.bytes.count)
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.backups.rawValue)
        for number in [sentAt, job.endedAt, job.periodMilliseconds] { writer.write(number) }
        writer.writeString(job.failure)
    }
}
