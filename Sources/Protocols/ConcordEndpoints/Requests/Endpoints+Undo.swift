import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// The handlers and the responses of /v1/undo.

extension Endpoints {
    func undo(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        try write(.undo(try ParsedUndo(request.body).operation), .undo, .root, request, parameters)
    }

    func readForUndo(_ resource: Resource, _ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem)
        -> EndpointDecision
    {
        guard let prefix = parameters.prefix.flatMap({ KeyPrefix(text: $0) }), prefix.scope != .services else {
            throw Problem(.invalidRequest, "name the keys with ?prefix, as /PATH, etcd:TEXT or consul:TEXT")
        }
        if let path = prefix.ownKey { _ = try Endpoints.key(decoded: path) }
        if parameters.flags.contains(.history) { return try readHistory(ofFlatKey: prefix, request, parameters) }
        let query: UndoQuery = resource == .undoRoom ? .room(prefix) : .keys(try UndoListing(prefix, parameters))
        return .submit(
            .read(.undo(query), .linearizable, minimum: .zero), timeoutMilliseconds: parameters.timeoutMilliseconds,
            PendingReply(.undo, Key(prefix.ownKey ?? []), request))
    }

    private func readHistory(ofFlatKey prefix: KeyPrefix, _ request: HTTPRequest, _ parameters: QueryParameters)
        throws(Problem) -> EndpointDecision
    {
        guard !prefix.scope.hasPaths, !prefix.name.isEmpty, parameters.next == nil, parameters.milliseconds == nil
        else {
            throw Problem(
                .invalidRequest, "history takes one whole key, as etcd:KEY or consul:KEY, and no time_ms or next")
        }
        let query = HistoryQuery(
            key: Key(prefix.stored), at: parameters.revision, withValues: true, limit: try pageLimit(parameters),
            bytesMax: settings.pageBytesMax)
        return .submit(
            .read(.history(query), .linearizable, minimum: .zero), timeoutMilliseconds: parameters.timeoutMilliseconds,
            PendingReply(.history(withValues: true), Key(Array(prefix.text.utf8)), request))
    }
}

extension UndoListing {
    fileprivate init(_ prefix: KeyPrefix, _ parameters: QueryParameters) throws(Problem) {
        self.init(prefix)
        at = parameters.revision
        wallMilliseconds = parameters.milliseconds
        guard at == nil || wallMilliseconds == nil else {
            throw Problem(.invalidRequest, "revision and time_ms exclude each other; send one")
        }
        limit = parameters.limit ?? UndoLimits.pageKeysMax
        guard (1...UndoLimits.pageKeysMax).contains(limit) else {
            throw Problem(.invalidRequest, "the parameter limit must be from 1 to \(UndoLimits.pageKeysMax)")
        }
        withValues = parameters.flags.contains(.values)
        withACLs = parameters.flags.contains(.acls)
        guard let next = parameters.next else { return }
        guard let key = Base64URL.decode(next[...]).map({ Key($0) }), prefix.contains(key) else {
            throw Problem(.invalidRequest, "next is not a cursor of this listing")
        }
        after = key
    }
}

extension ReplyWriter {
    func write(_ answer: UndoAnswer, into writer: inout ByteWriter) {
        begin(200, into: &writer)
        switch answer {
        case .keys(let page): write(json: JSONDocument.encode(UndoPageDocument(page)), into: &writer)
        case .room(let rooms, let changesMax):
            write(json: JSONDocument.encode(UndoRoomDocument(rooms, changesMax: changesMax)), into: &writer)
        }
    }

    func write(undo outcome: Outcome, for pending: PendingReply, into writer: inout ByteWriter) {
        guard case .refused(let refusal) = outcome.verdict else {
            begin(200, into: &writer)
            return write(json: JSONDocument.encode(UndoDocument(revision: outcome.revision.rawValue)), into: &writer)
        }
        var problem = Problem(refusal, for: pending)
        if refusal.code == .etcdRule {
            problem = Problem(.conflict, refusal.etcdDetail)
        } else if let step = refusal.step {
            problem.detail = refusal.undoDetail ?? problem.detail
            problem.path = refusal.key.map { KeyPrefix.text(ofStored: $0.bytes) }
            problem = problem.at(Int(step), of: "steps")
        }
        write(problem, into: &writer)
    }
}

extension Refusal {
    /// Replaces the explanations that advise headers or query parameters, which an undo does not have.
    fileprivate var undoDetail: String? {
        switch code {
        case .conflict: "the key is not at if_revision, or a lease owns it"
        case .parentNotFound: "the parent of the node does not exist"
        case .notEmpty: "the node has children"
        case .limitExceeded where setting == .nodesChangedMax:
            "the undo exceeds the setting nodes_changed_max (\(number ?? 0)); split it"
        default: nil
        }
    }

    fileprivate var etcdDetail: String {
        number == UInt64(EtcdRule.alarmRaised.rawValue)
            ? "etcd's keys cannot be written until 'etcdctl alarm disarm'"
            : "etcd's keys cannot be changed until 'concord import-etcd' has finished"
    }
}
