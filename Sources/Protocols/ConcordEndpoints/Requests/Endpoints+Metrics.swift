import ConcordBytes
package import ConcordHTTP

// The server owns the metrics, so it fills in the body of `/metrics` and counts requests by their route.

extension Endpoints {
    func metrics(_ request: HTTPRequest) -> ImmediateReply {
        ImmediateReply(
            status: 200, content: .metrics([]), allow: nil, isHead: request.method == .head,
            keepAlive: request.keepAlive)
    }

    /// Returns the position of the request's route in `table`, or the table's size if it has none.
    package static func route(of request: HTTPRequest) -> Int {
        guard let resource = Resource(request.path) else { return Endpoint.all.count }
        let method = request.method == .head ? .get : request.method
        return Endpoint.all.firstIndex { $0.resource == resource && $0.method == method } ?? Endpoint.all.count
    }

    /// Returns whether a route is served even under overload: health checks, metrics and lease renewals.
    package static func isUrgent(route: Int) -> Bool {
        guard route < Endpoint.all.count else { return false }
        switch Endpoint.all[route].action {
        case .checkLive, .checkReady, .readMetrics, .keepAlive, .keepAliveMany: return true
        default: return false
        }
    }
}

extension ImmediateReply {
    /// Sets the body if this is the response to `/metrics`.
    package mutating func fillMetrics(_ render: () -> [UInt8]) {
        if case .metrics = content { content = .metrics(render()) }
    }
}
