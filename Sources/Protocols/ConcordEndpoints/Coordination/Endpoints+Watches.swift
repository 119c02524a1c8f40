import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Handlers for watches, which respond with a stream of newline-delimited JSON.

extension Endpoints {
    /// `GET /v1/watch`: one watch, described by the query.
    func watch(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let key = try Endpoints.key(decoded: parameters.path ?? [Key.separator])
        let scope = parameters.scope.map { String(decoding: $0, as: UTF8.self) } ?? WatchScopeName.node.rawValue
        guard let scope = WatchScopeName(rawValue: scope) else {
            throw Problem(.invalidRequest, "the parameter scope must be node, children or subtree")
        }
        let isInitial = parameters.flags.contains(.initial)
        guard (parameters.from == nil ? 0 : 1) + (parameters.after == nil ? 0 : 1) + (isInitial ? 1 : 0) <= 1 else {
            throw Problem(.invalidRequest, "from, after and initial exclude each other; send one of them")
        }
        let after = parameters.after ?? parameters.from.map { Revision($0.rawValue - 1) }
        let withValues = !parameters.present.contains(.values) || parameters.flags.contains(.values)
        var watched = WatchedSubject(subject: WatchSubject(key, scope), content: .events(withValues: withValues))
        if let progress = parameters.progressMilliseconds { watched.progressMilliseconds = progress }
        watched.eventsBytesMax = settings.eventsBytesMax
        let watch = WatchRequest(subject: watched.subject, after: after, isInitial: isInitial)
        return stream([watch], as: [watched], key, request, parameters)
    }

    /// `POST /v1/watch`: several watches on one stream.
    func watchMany(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        try EndpointLimits.check(documentOf: request, bytesMax: EndpointLimits.watchesBytesMax)
        let document = try JSONDocument.decodeRequest(WatchListRequest.self, from: request.body)
        guard (1...EndpointLimits.watchesMax).contains(document.watches.count) else {
            throw Problem(.invalidRequest, "the body must have 1 to \(EndpointLimits.watchesMax) watches")
        }
        guard Set(document.watches.map(\.id)).count == document.watches.count else {
            throw Problem(.invalidRequest, "each watch needs a unique id to identify its events")
        }
        var (requests, watched): ([WatchRequest], [WatchedSubject]) = ([], [])
        for watch in document.watches {
            let progress = watch.progressMilliseconds ?? EndpointLimits.progressMilliseconds
            guard EndpointLimits.progressRange.contains(progress) else {
                throw Problem(.invalidRequest, "progress must be a duration from 100ms to 10s")
            }
            guard watch.from != 0 else {
                throw Problem(.invalidRequest, "from must be a revision of at least 1")
            }
            let subject = WatchSubject(try Endpoints.key(decoded: [UInt8](watch.path.utf8)), watch.scope)
            let after = watch.after ?? watch.from.map { $0 - 1 }
            requests.append(
                WatchRequest(
                    subject: subject, after: after.map { Revision($0) }, isInitial: watch.initial))
            watched.append(
                WatchedSubject(
                    subject: subject, content: .events(withValues: watch.values), progressMilliseconds: progress,
                    id: JSONDocument.encode(watch.id), eventsBytesMax: settings.eventsBytesMax))
        }
        return stream(requests, as: watched, .root, request, parameters)
    }

    /// Handles `?watch` on a lock or service, which streams its full state after each change.
    func watchState(
        _ query: Query, _ subject: WatchSubject, _ reply: CoordinationReply, _ key: Key, _ request: HTTPRequest,
        _ parameters: QueryParameters
    ) throws(Problem) -> EndpointDecision {
        guard parameters.present.intersection([.wait, .after, .consistency, .minRevision]).isEmpty else {
            throw Problem(
                .invalidRequest,
                "watch starts from the current state; leave out wait, after, consistency and min_revision")
        }
        var watched = WatchedSubject(subject: subject, content: .state(query), reply: reply)
        if let progress = parameters.progressMilliseconds { watched.progressMilliseconds = progress }
        let watch = WatchRequest(subject: subject, after: nil, isInitial: false)
        return stream([watch], as: [watched], key, request, parameters)
    }

    func stream(
        _ watches: [WatchRequest], as watched: [WatchedSubject], _ key: Key, _ request: HTTPRequest,
        _ parameters: QueryParameters
    ) -> EndpointDecision {
        var watched = watched
        if request.isHTTP10 {
            for position in watched.indices { watched[position].isChunked = false }
        }
        return .submit(
            .watch(watches), timeoutMilliseconds: parameters.timeoutMilliseconds,
            PendingReply(.watch(watched), key, request))
    }
}

extension WatchSubject {
    fileprivate init(_ key: Key, _ scope: WatchScopeName) {
        switch scope {
        case .node: self = .node(key)
        case .children: self = .children(key)
        case .subtree: self = .subtree(key)
        }
    }
}

extension PendingReply {
    package var watched: [WatchedSubject]? {
        if case .watch(let watched) = kind { watched } else { nil }
    }

    package var isChunked: Bool {
        if case .snapshot(let isChunked) = kind { isChunked } else { watched?.first?.isChunked ?? false }
    }
}
