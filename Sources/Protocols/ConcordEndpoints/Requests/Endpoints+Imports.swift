import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// The handler and the responses of /v1/import.

extension Endpoints {
    func importNodes(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let parsed = try ParsedImport(request.body)
        let operation: ZooKeeperOperation =
            parsed.minimumRevision.map { .raiseRevision(Revision($0)) }
            ?? .importNodes(parsed.nodes, overwrites: parsed.overwrites)
        return try write(.zooKeeper(operation), .nodeImport, .root, request, parameters)
    }
}

extension ReplyWriter {
    func write(import outcome: Outcome, for pending: PendingReply, into writer: inout ByteWriter) {
        switch outcome.verdict {
        case .refused(let refusal):
            var problem = Problem(refusal, for: pending)
            if let step = refusal.step {
                problem.detail = refusal.importDetail ?? problem.detail
                problem = problem.at(Int(step), of: "nodes")
            }
            write(problem, into: &writer)
        case .applied(let results):
            guard let result = results.first, result.status == .nodesImported else {
                return writeMismatch(into: &writer)
            }
            let count = UInt64(clamping: result.number ?? 0)
            begin(200, into: &writer)
            write(
                json: JSONDocument.encode(ImportDocument(revision: outcome.revision.rawValue, importedCount: count)),
                into: &writer)
        }
    }
}

extension Refusal {
    /// Replaces the explanations that advise headers or query parameters, which an import does not have.
    fileprivate var importDetail: String? {
        switch code {
        case .alreadyExists: "the node already exists; send \"overwrite\":true to replace it"
        case .parentNotFound: "the parent of the node does not exist"
        case .ownerNotSpecified:
            "the node is attached to the lease \(HexadecimalText.text(number ?? 0)), and an import cannot replace it"
        case .limitExceeded where setting == .nodesChangedMax:
            "the import exceeds the setting nodes_changed_max (\(number ?? 0)); split it"
        default: nil
        }
    }
}
