internal import ConcordBytes
package import ConcordHTTP
package import ConcordLinux

extension BlockingStream {
    /// Sends one request, and reads a response of at most 1 MiB.
    package func response(to request: [UInt8], deadline: UInt64) throws(SystemError) -> HTTPResponse {
        try sendAll(request, deadline: deadline)
        let scratch = ScratchBuffer()
        var (input, parser) = (ByteQueue(), HTTPResponseParser(limits: HTTPLimits(bodyBytesMax: 1 << 20)))
        while true {
            let isOpen = try receive(into: &input, scratch: scratch, deadline: deadline)
            switch isOpen ? parser.parse(&input) : parser.endOfInput() {
            case .response(let response): return response
            case .failed(let failure): throw SystemError(operation: "read the answer", text: failure.detail)
            case .needMore:
                guard isOpen else { throw SystemError(operation: "read the answer", text: "it was cut short") }
            }
        }
    }
}
