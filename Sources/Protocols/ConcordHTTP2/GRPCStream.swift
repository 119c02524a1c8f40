package import ConcordBytes

/// The end of a gRPC call.
package struct GRPCStatus: Error, Equatable, Sendable {
    package enum Code: UInt8, Sendable {
        case ok, canceled, unknown, invalidArgument, deadlineExceeded, notFound, alreadyExists, permissionDenied
        case resourceExhausted, failedPrecondition, aborted, outOfRange, unimplemented, `internal`, unavailable
        case dataLoss, unauthenticated
    }

    package let code: Code
    package let message: String

    package init(_ code: Code, _ message: String = "") {
        self.code = code
        self.message = message
    }

    package static var ok: GRPCStatus { GRPCStatus(.ok) }

    var percentEncodedMessage: [UInt8] {
        func isPlain(_ byte: UInt8) -> Bool { (0x20...0x7E).contains(byte) && byte != UInt8(ascii: "%") }
        let bytes = Array(message.utf8)
        guard !bytes.allSatisfy(isPlain) else { return bytes }
        return bytes.flatMap { byte in
            isPlain(byte) ? [byte] : Array(((byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)).utf8)
        }
    }
}

/// Produces the response of a stream, only as fast as the client's windows allow.
package protocol GRPCResponder: AnyObject {
    /// The bytes of the messages that are ready, with their prefixes.
    var outputCount: Int { get }
    /// Set when nothing follows the output.
    var status: GRPCStatus? { get }
    /// Appends exactly the next `count` of those bytes.
    func produce(_ count: Int, into output: inout ByteQueue)
}

/// One call on a `GRPCServer`.
package final class GRPCStream {
    package internal(set) var path: [UInt8] = []
    /// The headers that the server was asked to keep, by their position in its list.
    package internal(set) var metadata: [(name: Int, value: [UInt8])] = []
    package internal(set) var hasInputEnded = false
    /// Whether the stream is gone, after its response or by a reset.
    package internal(set) var isClosed = false
    package var responder: (any GRPCResponder)?

    let id: Int32
    var input = MessageBuffer()
    var headerBytes = 0
    var hasHead = false
    var isPost = false
    var hasGRPCType = false
    var isTouched = false
    var response = Response.none

    enum Response { case none, sending, deferred, ended }

    init(id: Int32) { self.id = id }

    package var isGRPC: Bool { isPost && hasGRPCType }

    /// The bytes that have arrived and are not taken yet.
    package var inputCount: Int { input.count }
}
