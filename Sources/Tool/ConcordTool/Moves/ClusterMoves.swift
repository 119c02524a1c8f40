#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCommandLine
    import ConcordCopy
    import ConcordModel

    /// The cluster's own API as a copy uses it. Its calls block.
    final class ClusterMoves: MoveRegister {
        private let client: ConcordClient

        init(_ tool: Tool) { client = tool.client }

        func claim(_ direction: Move.Direction, of prefixes: [KeyPrefix], peers: [String]) -> MoveClaim {
            MoveClaim(direction, prefixes: prefixes, peers: peers, at: self, random: .random(in: 0 ... .max))
        }

        func moves() throws(CopyFailure) -> [Move] {
            let list = try call { client throws(ConcordError) in
                do throws(ConcordError) {
                    return try Tool.decode(
                        MoveListDocument.self, await client.send(TransportRequest(method: "GET", target: "/v1/moves")))
                } catch  where error.status == 404 {
                    throw ConcordError(
                        .invalidArgument, detail: "a move needs members of this release; upgrade them all first")
                }
            }
            return list.moves.compactMap { try? $0.operation().move }
        }

        func report(_ operation: MoveOperation) throws(CopyFailure) {
            guard operation.leastRevision <= ZNodeLimits.raisedRevisionMax else {
                throw .refused(
                    "the cluster's revision cannot be raised above the source's \(operation.move.position); "
                        + "--allow-lower-revisions does without")
            }
            try send("PUT", "/v1/moves", JSONDocument.encode(MoveDocument(operation)))
        }

        /// - Parameter run: that of the move whose write this is, or 0.
        func send(_ method: String, _ target: String, _ body: [UInt8], showing run: UInt64 = 0) throws(CopyFailure) {
            let headers = run == 0 ? [] : [(MoveDocument.headerName, MoveDocument.text(ofRun: run))]
            let request = TransportRequest(method: method, target: target, headers: headers, body: body)
            try call { client throws(ConcordError) in _ = try await client.send(request, awaitsUpgrade: false) }
        }

        func call<Value: Sendable>(_ request: @escaping @Sendable (ConcordClient) async throws(ConcordError) -> Value)
            throws(CopyFailure) -> Value
        {
            do {
                return try Blocking.wait { [client] () async throws(ConcordError) in try await request(client) }
            } catch {
                let text = error.translated.description
                if error.exitCode == .unavailable { throw .unavailable("Concord does not answer: \(text)") }
                // After the last three, the next visit finds what an earlier write has changed.
                let passing: [ConcordError.Code] = [.clientExpired, .parentNotFound, .notFound, .notEmpty]
                guard error.outcomeUnknown || passing.contains(error.code) else {
                    throw .refused("Concord refuses: \(text)")
                }
                throw .unavailable("a write to Concord has failed: \(text)")
            }
        }
    }

    extension MoveClaim {
        /// Refuses to export keys that have not all arrived, unless the caller may not see the moves.
        func refuseUnfinishedImport() throws(CopyFailure) {
            do { _ = try findEarlier() } catch {
                if error.text.contains("belong to an unfinished") { throw error }
            }
        }
    }
#endif
