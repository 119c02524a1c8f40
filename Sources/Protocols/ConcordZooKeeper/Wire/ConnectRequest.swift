import ConcordBytes

/// The first packet of a connection, which starts or resumes a session.
struct ConnectRequest {
    let lastSeenZxid: Int64
    let timeoutMilliseconds: Int32
    /// 0 for a new session.
    let session: UInt64
    let password: [UInt8]
    /// Clients before 3.4 send no read-only flag, and expect none in the response.
    let hasReadOnlyFlag: Bool

    init(_ packet: [UInt8]) throws(ByteError) {
        var reader = JuteReader(packet)
        _ = try reader.readInt()
        (lastSeenZxid, timeoutMilliseconds) = (try reader.readLong(), try reader.readInt())
        session = UInt64(bitPattern: try reader.readLong())
        password = try reader.readOptionalBytes() ?? []
        hasReadOnlyFlag = reader.remaining > 0
    }

    /// A timeout of 0 tells the client that its session has expired.
    func writeResponse(session: UInt64, password: [UInt8], timeoutMilliseconds: UInt64, into writer: inout ByteWriter) {
        writer.writePacket { writer in
            writer.writeInt(0)
            writer.writeInt(Int32(clamping: timeoutMilliseconds))
            writer.writeLong(bits: session)
            writer.writeBuffer(password[...])
            if hasReadOnlyFlag { writer.write(false) }
        }
    }
}
