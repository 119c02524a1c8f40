import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica

// A request that shows a web token waits for its login, unless the member knows the token already.

extension HTTPFrontEnd {
    @inline(never) func knownLogin(of request: HTTPRequest, on connection: ServedConnection) -> Principal? {
        guard let text = BearerReader.token(of: request) else { return nil }
        if connection.login.map({ request.headers.head.matches(secret: $0.token.text, in: text.indices) }) != true {
            connection.login = text.count <= WebToken.bytesMax ? gateway.logins.known(text) : nil
        }
        return connection.login.flatMap(gateway.logins.principal(of:))
    }

    /// A watch ends with the web token that has opened it, although others of its subject keep their token alive. Its
    /// client resumes it with a newer one.
    func hasLostLogin(_ connection: ServedConnection) -> Bool {
        guard let login = connection.login, connection.isWatching,
            LoginRule.name(inTokenID: Array(connection.request.principal.name)) != nil
        else { return false }
        return gateway.logins.principal(of: login) != connection.request.principal
    }

    /// - Returns: whether the request shows a web token, and goes on after the login.
    @inline(never) func logIn(for request: HTTPRequest, on connection: ServedConnection) -> Bool {
        guard connection.request.principal == .invalid, gateway.logins.isNeeded,
            let text = BearerReader.token(of: request),
            WebToken.hasForm(text)
        else { return false }
        connection.activity = .login(request)
        connection.login = nil
        gateway.logins.logIn(with: text, from: connection.channel.origin.address) { [self, weak connection] result in
            guard let connection, case .login(let request) = connection.activity else { return }
            connection.activity = .none
            if case .failure(.unavailable(let reason)) = result {
                let problem = Problem(
                    .noLeader, "nothing happened: \(reason); send it again, here or to another member",
                    retryAfterMilliseconds: ReplicaLimits.noLeaderRetryMilliseconds)
                respond(with: ImmediateReply(problem, to: request), on: connection)
            } else {
                connection.request.principal = (try? result.get()) ?? .invalid
                connection.login = BearerReader.token(of: request).flatMap(gateway.logins.known)
                gateway.attribute(connection.channel, to: connection.request.principal)
                decide(request, on: connection, isAfterBarrier: false)
            }
            if !connection.hasRequestInFlight { release(connection, keepAlive: true) }
        }
        return true
    }
}
