import ConcordAPI
import Foundation
import Synchronization

/// Adds the current bearer token to every request of another transport.
package final class TokenTransport: ConcordTransport {
    private struct State {
        var header: String?
        var file: String?
        var readAt = ContinuousClock.now
        var identified: (header: String, identity: String)?
    }

    /// How long a replaced token file may go unnoticed while the old token still works.
    private static let rereadInterval = Duration.seconds(10)

    let base: any ConcordTransport
    private let state = Mutex(State())

    package init(_ base: any ConcordTransport, token: String?, file: String?) throws(ConcordError) {
        self.base = base
        guard let file else {
            try set(token)
            return
        }
        guard token == nil else { throw ConcordError(.invalidArgument, detail: "set either token or tokenFile") }
        let header = try TokenTransport.header(fromFile: file)
        state.withLock { $0 = State(header: header, file: TextInput.isRegular(file) ? file : nil) }
    }

    func set(_ token: String?) throws(ConcordError) {
        var header: String?
        if let token { header = try TokenTransport.header([UInt8](token.utf8), source: "the token's text") }
        state.withLock { $0 = State(header: header) }
    }

    /// The current token without its secret, which stays the same across a rotation.
    package var identity: String? {
        guard let header = header(rereads: false) else { return nil }
        if let known = state.withLock({ $0.identified }), known.header == header { return known.identity }
        let subject = (try? WebToken(parsing: ArraySlice(header.utf8.dropFirst("Bearer ".count))))?.subject
        let identity =
            subject.map { String(decoding: $0, as: UTF8.self) } ?? String(header.dropLast(2 * TokenText.secretBytes))
        state.withLock { $0.identified = (header, identity) }
        return identity
    }

    /// The token, unless it is in a file that can be read again.
    package var fixedToken: String? {
        state.withLock { $0.file == nil ? $0.header.map { String($0.dropFirst("Bearer ".count)) } : nil }
    }

    package var streamsReplies: Bool { base.streamsReplies }

    package func close() { base.close() }

    package func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        guard let header = header(rereads: false) else {
            return try await base.send(request, to: endpoint, timeout: timeout)
        }
        let deadline = ContinuousClock.now + timeout
        let reply = try await base.send(request.authorized(header), to: endpoint, timeout: timeout)
        guard let newer = replacement(of: header, after: reply) else { return reply }
        return try await base.send(
            request.authorized(newer), to: endpoint, timeout: max(.milliseconds(1), deadline - .now))
    }

    package func download(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, patience: Duration,
        _ take: @escaping @Sendable (DownloadPart) -> Bool
    ) async throws(TransportFailure) -> TransportReply {
        let header = header(rereads: false)
        let reply = try await base.download(request.authorized(header), to: endpoint, patience: patience, take)
        guard let newer = replacement(of: header, after: reply) else { return reply }
        return try await base.download(request.authorized(newer), to: endpoint, patience: patience, take)
    }

    /// A request that was refused because its token has since been replaced is safe to repeat.
    private func replacement(of used: String?, after reply: TransportReply) -> String? {
        guard reply.status == 401, let current = header(rereads: true), current != used else { return nil }
        return current
    }

    private func header(rereads: Bool) -> String? {
        let (known, dueFile) = state.withLock { state -> (String?, String?) in
            guard state.file != nil, rereads || .now >= state.readAt + TokenTransport.rereadInterval else {
                return (state.header, nil)
            }
            state.readAt = .now
            return (state.header, state.file)
        }
        // A file that is being rewritten may be missing or empty for a moment.
        guard let dueFile, TextInput.isRegular(dueFile), let header = try? TokenTransport.header(fromFile: dueFile)
        else { return known }
        return state.withLock { state in
            if state.file != nil { state.header = header }
            return state.header
        }
    }

    private static func header(fromFile path: String) throws(ConcordError) -> String {
        guard TokenText.token(inFile: [UInt8](path.utf8)) == nil else {
            throw ConcordError(.invalidArgument, detail: "a token was given in place of the path of a token file")
        }
        let source = "the token file '\(path)'"
        let text: String
        do { text = try TextInput.read(path, bytesMax: TokenText.fileBytesMax) } catch {
            throw ConcordError(.invalidArgument, detail: "\(source) \(error.reason)")
        }
        return try header(Array(text.utf8), source: source)
    }

    private static func header(_ bytes: [UInt8], source: String) throws(ConcordError) -> String {
        guard let token = TokenText.token(inFile: bytes) else {
            throw ConcordError(.invalidArgument, detail: "\(source) \(TokenText.fileRule)")
        }
        return "Bearer " + token
    }
}

extension TransportRequest {
    fileprivate func authorized(_ header: String?) -> TransportRequest {
        var request = self
        if let header { request.headers.append((name: "Authorization", value: header)) }
        return request
    }
}
