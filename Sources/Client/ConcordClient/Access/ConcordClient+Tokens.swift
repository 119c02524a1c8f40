import ConcordAPI

extension ConcordClient {
    /// Creates a client that sends `token` with every request.
    /// - Throws: `invalidArgument` if an endpoint or option is invalid, or the token is malformed.
    public convenience init(endpoints: [String], token: String, options: Options = Options()) throws(ConcordError) {
        var options = options
        options.token = token
        try self.init(endpoints: endpoints, options: options)
    }

    /// Replaces the token, or `Options.tokenFile`, while the client runs. Watches continue without a gap. Leases belong
    /// to a token's id, so they survive a rotation of its secret but not a change to another id.
    /// - Parameter token: `nil` sends no token.
    /// - Throws: `invalidArgument` if the token is malformed. The previous one then stays in use.
    public func setToken(_ token: String?) throws(ConcordError) {
        try tokens.set(token)
    }

    /// Sends a request under `/v1/auth`. A change takes effect once, however often it is retried.
    package func accessRequest<Reply: Decodable>(
        _ type: Reply.Type, _ method: String, _ path: String, body: [UInt8]? = nil
    ) async throws(ConcordError) -> Reply {
        var request = TransportRequest(method: method, target: "/v1/auth/" + path, body: body)
        if body != nil { request.headers.append((name: "Content-Type", value: "application/json")) }
        return try await executor.run(RequestExecutor.Call(request: request, isWrite: method != "GET")).decode(type)
    }
}

extension ConcordError.Code {
    /// The token is missing, wrong, expired or revoked (401).
    public static let unauthenticated = Self(rawValue: "unauthenticated")
    /// The token's roles lack a right that the call needs (403).
    public static let forbidden = Self(rawValue: "forbidden")
}
