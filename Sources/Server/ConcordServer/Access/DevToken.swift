internal import ConcordAPI
internal import ConcordBytes
internal import ConcordDrivers
internal import ConcordLinux

/// The admin token of `concordd dev --secure`, which is kept in the cluster's directory.
enum DevToken {
    static let fileName = "admin.token"

    static func exists(in directory: String) -> Bool { (try? Directory(directory).list().contains(fileName)) == true }

    /// Turns access control on through a member's admin socket. If the token's file was lost, a reset replaces it.
    /// - Returns: false if the member is not ready yet.
    static func ensure(in directory: String, member: String) -> Bool {
        let socket = LocalSocketPath("\(directory)/\(member)/\(AccessConfiguration.socketName)")
        let known = try? TokenText.token(atPath: "\(directory)/\(fileName)")
        let secret =
            known.map { String($0.suffix(2 * TokenText.secretBytes)) }
            ?? TokenText.secret(of: SystemRandom.bytes(count: TokenText.secretBytes))
        do throws(SystemError) {
            var reply = try post(AccessInitRequest(secret: secret), to: socket)
            if let problem = JSONDocument.decodeReply(Problem.self, from: reply) {
                guard problem.code == .conflict, !problem.retryable else { return false }
                if known != nil { return true }
                reply = try post(AccessInitRequest(reset: true, secret: secret), to: socket)
            }
            guard let token = JSONDocument.decodeReply(AccessChangeDocument.self, from: reply)?.token else {
                return false
            }
            try? Directory(directory).remove(fileName)
            try Descriptor.appending("\(directory)/\(fileName)").writeAll([UInt8]("\(token)\n".utf8))
            return true
        } catch {
            return false
        }
    }

    /// Returns the body of the response, which is its last line.
    private static func post(_ request: AccessInitRequest, to socket: LocalSocketPath) throws(SystemError) -> [UInt8] {
        let (body, deadline) = (JSONDocument.encode(request), SystemClock.monotonicMilliseconds() + 2000)
        let head = "POST /v1/auth/init HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
        let stream = try socket.connect()
        try stream.sendAll([UInt8]("\(head)Content-Length: \(body.count)\r\n\r\n".utf8) + body, deadline: deadline)
        var response = ByteQueue()
        let scratch = ScratchBuffer(count: 4096)
        while try stream.receive(into: &response, scratch: scratch, deadline: deadline) {}
        return Array(response.take(response.count).split(separator: UInt8(ascii: "\n")).last ?? [])
    }
}
