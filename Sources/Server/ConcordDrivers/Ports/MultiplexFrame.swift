package import ConcordBytes

/// The unit of a multiplexed connection, which carries many HTTP requests of an agent at once, each in a stream of its own.
///
///     stream: UInt32 | kind: UInt8 | count: UInt32 | for `request` and `response`, `count` bytes
///
/// The numbers are little-endian. An agent turns a connection to the client port into one with an HTTP upgrade.
package struct MultiplexFrame: Sendable {
    package enum Kind: UInt8, Sendable {
        /// From the agent: opens a stream with a whole request.
        case request = 1
        /// From the member: the next bytes of the response.
        case response
        /// From the agent: the member may send `count` more bytes of the response.
        case credit
        /// From either: has the effect of closing a connection.
        case end
        /// From the member: it has not looked at the request, which needs a connection of its own.
        case refusal
        /// From the agent, and back from the member: shows that the connection still carries bytes. It has no stream.
        case ping

        fileprivate var hasBytes: Bool { self == .request || self == .response }
    }

    package struct Malformed: Error {
        package init() {}
    }

    package static let path: StaticString = "/v1/multiplex"
    /// The value of the header `Upgrade`.
    package static let protocolName: StaticString = "concord-multiplex"
    /// The most bytes in one frame, and so in a request.
    package static let bytesMax = 64 << 10
    /// The credit with which a stream begins.
    package static let firstCredit = 16 << 10
    private static let headerBytes = 9

    package let stream: UInt32
    package let kind: Kind
    package let count: Int

    package init(_ kind: Kind, of stream: UInt32, count: Int = 0) {
        self.stream = stream
        self.kind = kind
        self.count = count
    }

    /// Takes the header of a complete frame, and leaves its bytes at the front. Returns `nil` if it is incomplete.
    package static func take(from input: inout ByteQueue) throws(Malformed) -> MultiplexFrame? {
        guard input.count >= headerBytes else { return nil }
        func number(at offset: Int) -> UInt32 { (0..<4).reduce(0) { $0 | UInt32(input[offset + $1]) << (8 * $1) } }
        guard let kind = Kind(rawValue: input[4]) else { throw Malformed() }
        let frame = MultiplexFrame(kind, of: number(at: 0), count: Int(number(at: 5)))
        if kind.hasBytes {
            guard frame.count <= bytesMax else { throw Malformed() }
            guard input.count >= headerBytes + frame.count else { return nil }
        }
        input.consume(headerBytes)
        return frame
    }

    /// Writes the header. Its bytes must follow.
    package func write(to output: inout ByteQueue) {
        output.write {
            $0.write(stream)
            $0.write(kind.rawValue)
            $0.write(UInt32(count))
        }
    }
}
