import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// The handler and the responses of /v1/txn.

/// What the response needs to know about a transaction. It leaves out the values, which may be large.
struct TransactionShape: Sendable {
    let names: [StepName]
    let successCount: Int
    /// The options of the listings, by the position of their step.
    private(set) var listings: [Int: ListShape] = [:]

    init(_ parsed: ParsedTransaction) {
        names = parsed.names
        successCount = parsed.transaction.success.count
        for position in names.indices {
            guard case .list(let listing) = parsed.transaction.step(at: UInt16(position)) else { continue }
            listings[position] = ListShape(scope: listing.scope, detail: listing.withValues ? .values : .names)
        }
    }
}

extension Endpoints {
    func transact(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let parsed = try ParsedTransaction(request.body)
        return try write(
            .transaction(parsed.transaction), .transaction(TransactionShape(parsed)), .root, request, parameters)
    }
}

extension ReplyWriter {
    func write(_ outcome: Outcome, _ shape: TransactionShape, for pending: PendingReply, into writer: inout ByteWriter)
    {
        switch outcome.verdict {
        case .refused(let refusal):
            var problem = Problem(refusal, for: pending)
            problem.valuesOmitted = outcome.valuesOmitted
            if let step = refusal.step.map(Int.init) {
                problem.detail = refusal.stepDetail ?? problem.detail
                problem =
                    step < shape.successCount
                    ? problem.at(step, of: "then") : problem.at(step - shape.successCount, of: "else")
            }
            write(problem, into: &writer)
        case .applied(let results):
            guard let own = results.first, results.dropFirst().allSatisfy({ Int($0.step ?? .max) < shape.names.count })
            else { return writeMismatch(into: &writer) }
            begin(200, into: &writer)
            finishJSON(into: &writer) { writer in
                writer.writeRaw(own.status == .comparisonsHeld ? "{\"succeeded\":true" : "{\"succeeded\":false")
                writer.writeRaw(",\"revision\":")
                writer.writeJSONNumber(outcome.revision.rawValue)
                if outcome.valuesOmitted { writer.writeRaw(",\"values_omitted\":true") }
                writer.writeRaw(",\"results\":[")
                for (index, result) in results.dropFirst().enumerated() {
                    if index > 0 { writer.writeRaw(",") }
                    write(result, shape, into: &writer)
                }
                writer.writeRaw("]}")
            }
        }
    }

    private func write(_ result: OperationResult, _ shape: TransactionShape, into writer: inout ByteWriter) {
        let step = Int(result.step ?? 0)
        let name = shape.names[step]
        writer.writeRaw("{\"op\":\"")
        writer.bytes.append(contentsOf: name.rawValue.utf8)
        writer.writeRaw("\",\"path\":")
        writer.writeJSONStringLossy(result.key.isRoot ? [Key.separator] : result.key.bytes)
        switch name {
        case .put, .create, .increment:
            writer.writeRaw(result.status == .created ? ",\"created\":true" : ",\"created\":false")
            if name == .increment { writer.writeRaw([UInt8](",\"value\":\"\(result.number ?? 0)\"".utf8)) }
        case .delete:
            writer.writeRaw(",\"deleted_count\":")
            writer.writeJSONNumber(UInt64(clamping: result.number ?? 1))
        case .get:
            if result.status == .missing { writer.writeRaw(",\"node\":null") }
            guard let node = result.node else { break }
            writer.writeRaw(",\"node\":")
            writer.writeNodeDocument(node, withValue: true)
        case .list:
            if result.status == .missing { writer.writeRaw(",\"nodes\":null") }
            guard let nodes = result.nodes, let listing = shape.listings[step] else { break }
            write(nodes, hasMore: result.number == 1, at: revision, listing, key: result.key, into: &writer)
        }
        writer.writeRaw("}")
    }
}

extension Refusal {
    /// Replaces the explanations that advise headers or query parameters, which a step does not have.
    fileprivate var stepDetail: String? {
        switch code {
        case .parentNotFound: "the parent of the node does not exist; create it first, or send \"parents\":true"
        case .notEmpty: "the node has children; delete them first, or delete with \"recursive\":true"
        case .revisionMismatch: "the node does not exist, or is at none of the revisions in if_revision"
        case .alreadyExists: "the node already exists"
        case .conflict where number == nil: "the value is not a decimal 64-bit number, or the sum would not be one"
        case .conflict: "the next sequential names are already taken"
        case .ownerNotSpecified:
            "the node is attached to the lease \(HexadecimalText.text(number ?? 0)): send \"lease\" with an id or none"
        case .limitExceeded where setting == .nodesChangedMax:
            "the transaction exceeds the setting nodes_changed_max (\(number ?? 0)); split it"
        default: nil
        }
    }
}
