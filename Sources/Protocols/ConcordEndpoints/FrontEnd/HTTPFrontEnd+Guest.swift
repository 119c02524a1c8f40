internal import ConcordBytes
package import ConcordGateway
package import ConcordHTTP
package import ConcordModel

/// A protocol that shares the port of an `HTTPFrontEnd`. It gets the connections that speak HTTP/2, and borrows the
/// others for the requests that it claims.
package struct HTTPGuest {
    let frontEnd: any FrontEnd
    let largeBodyPaths: [StaticString]
    let claims: (HTTPRequest) -> Bool
    let caller: (HTTPRequest, Channel) -> Principal
    let serve: (HTTPRequest, Channel, _ owner: any FrontEnd) -> Void

    /// - Parameter serve: takes the channel over, and hands it back to its owner after the response.
    package init(
        _ frontEnd: any FrontEnd, largeBodyPaths: [StaticString], claims: @escaping (HTTPRequest) -> Bool,
        caller: @escaping (HTTPRequest, Channel) -> Principal,
        serve: @escaping (HTTPRequest, Channel, _ owner: any FrontEnd) -> Void
    ) {
        self.frontEnd = frontEnd
        self.largeBodyPaths = largeBodyPaths
        self.claims = claims
        self.caller = caller
        self.serve = serve
    }
}

extension HTTPFrontEnd {
    /// - Returns: whether the guest has taken a request that no route matches.
    @inline(never) func pass(_ request: HTTPRequest, on connection: ServedConnection) -> Bool {
        guard let guest, guest.claims(request), routes.allowsSender(of: request) else { return false }
        var request = request
        request.keepAlive = request.keepAlive && staysOpen(connection)
        guest.serve(request, connection.channel, self)
        retire(connection)
        return true
    }

    /// - Returns: whether the connection has gone over to another protocol (RFC 9110 §7.8).
    @inline(never) func passUpgrade(_ request: HTTPRequest, on connection: ServedConnection) -> Bool {
        guard request.headers.mayContain("upgrade"), request.keepAlive, routes.allowsSender(of: request),
            upgrade?(request, connection.channel) == true
        else { return false }
        retire(connection)
        return true
    }

    /// - Returns: whether the guest has taken a health check with parameters, of which Concord's own have none.
    @inline(never) func passProbe(_ request: HTTPRequest, on connection: ServedConnection) -> Bool {
        request.hasQuery && Endpoints.isHealthCheck(request) && pass(request, on: connection)
    }

    /// - Returns: whether the guest has taken a connection that begins with the preface of HTTP/2 (RFC 9113 §3.4).
    @inline(never) func passHTTP2(on connection: ServedConnection) -> Bool {
        let channel = connection.channel
        guard let guest, channel.sentBytes == 0, channel.output.isEmpty,
            channel.input.storage[channel.input.head...].starts(with: "PRI * HTTP/2.0\r\n")
        else { return false }
        gateway.handOver(channel, to: guest.frontEnd)
        retire(connection)
        return true
    }

    /// Keeps the callers from parsing on. The channel gets a new connection if it comes back.
    private func retire(_ connection: ServedConnection) {
        connection.activity = .job
        connection.requestBytes = 0
    }
}
