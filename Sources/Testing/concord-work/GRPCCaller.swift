import ConcordBytes
import ConcordGateway

/// Calls one method of gRPC with a token, and reads nothing. Its windows let the member send it 2 GiB.
struct GRPCCaller {
    private enum Frame: UInt8 {
        case data = 0
        case headers = 1
        case settings = 4
        case windowUpdate = 8
    }

    private static let endsStream: UInt8 = 1
    private static let endsHeaders: UInt8 = 4
    /// `:method: POST` and `:scheme: http` in HPACK's static table.
    private static let staticFields: [UInt8] = [0x83, 0x86]
    private static let firstDynamicIndex = 62

    let channel: Channel
    /// The first call adds its fields to HPACK's table, and the others refer to them.
    private let blocks: (first: [UInt8], later: [UInt8])
    private var stream: UInt32 = 1

    init(_ channel: Channel, method: String) {
        self.channel = channel
        let fields = [
            [":path", method], [":authority", "127.0.0.1:7400"], ["content-type", "application/grpc"],
            ["te", "trailers"], ["token", SecureWork.token],
        ]
        let literals: [UInt8] = fields.flatMap { [0x40] + $0.flatMap { [UInt8($0.utf8.count)] + $0.utf8 } }
        let indexes = fields.indices.reversed().map { 0x80 | UInt8(GRPCCaller.firstDynamicIndex + $0) }
        blocks = (GRPCCaller.staticFields + literals, GRPCCaller.staticFields + indexes)
        channel.input.write { writer in
            writer.writeRaw("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            GRPCCaller.begin(.settings, count: 6, into: &writer)
            writer.writeRaw([0, 4, 0x7F, 0xFF, 0xFF, 0xFF])
            GRPCCaller.begin(.windowUpdate, count: 4, into: &writer)
            writer.writeRaw([0x7F, 0xFF, 0, 0])
        }
    }

    /// - Parameter count: the size of the message that `write` adds.
    mutating func call(count: Int, endsStream: Bool, _ write: (inout ByteWriter) -> Void) {
        let (block, id) = (stream == 1 ? blocks.first : blocks.later, stream)
        channel.input.write { writer in
            GRPCCaller.begin(.headers, count: block.count, flags: GRPCCaller.endsHeaders, stream: id, into: &writer)
            writer.writeRaw(block)
            let flags = endsStream ? GRPCCaller.endsStream : 0
            GRPCCaller.begin(.data, count: 5 + count, flags: flags, stream: id, into: &writer)
            writer.write(false)
            writer.write(UInt32(count).byteSwapped)
            write(&writer)
        }
        stream += 2
    }

    private static func begin(
        _ frame: Frame, count: Int, flags: UInt8 = 0, stream: UInt32 = 0, into writer: inout ByteWriter
    ) {
        writer.write((UInt32(count) << 8 | UInt32(frame.rawValue)).byteSwapped)
        writer.write(flags)
        writer.write(stream.byteSwapped)
    }
}
