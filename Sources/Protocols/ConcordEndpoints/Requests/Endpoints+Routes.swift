import ConcordBytes
package import ConcordHTTP

// What the front end needs to know about the routes. It also fills in the body of `/metrics`.

extension Endpoints: HTTPRoutes {
    package var name: String { "http" }
    package var table: [(method: HTTPMethod, pathTemplate: String)] { Endpoints.table }
    package var largeBody: HTTPLargeBody { EndpointLimits.largeBody }

    package func route(of request: HTTPRequest) -> Int {
        let isNode =
            request.pathRange.count >= 7 && request.headers.head.hasInlined("/v1/kv/", at: request.pathRange.lowerBound)
        guard let resource = isNode ? .node : Resource(request.path) else { return Endpoint.all.count }
        let method = request.method == .head ? .get : request.method
        return Endpoint.all.firstIndex { $0.resource == resource && $0.method == method } ?? Endpoint.all.count
    }

    package func kind(ofRoute route: Int) -> RouteKind {
        guard route < Endpoint.all.count else { return .ordinary }
        switch Endpoint.all[route].action {
        case .checkLive, .checkReady: return .healthCheck
        case .readMetrics: return .metrics
        case .keepAlive, .keepAliveMany: return .renewal
        case .changeAccess: return .secret
        case .transact, .importNodes: return .bulk
        default: return .ordinary
        }
    }

    func metrics(_ request: HTTPRequest) -> ImmediateReply {
        ImmediateReply(
            status: 200, content: .metrics([]), allow: nil, isHead: request.method == .head,
            keepAlive: request.keepAlive)
    }
}

extension ImmediateReply {
    /// Sets the body if this is the response to `/metrics`.
    mutating func fillMetrics(_ render: () -> [UInt8]) {
        if case .metrics = content { content = .metrics(render()) }
    }
}
