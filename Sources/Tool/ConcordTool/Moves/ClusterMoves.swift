#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCommandLine
    import ConcordCopy
    import ConcordModel

    /// The cluster's own API as a copy uses it. Its calls block.
    final class ClusterMoves: MoveRegister {
        private let client: ConcordClient
        /// The id of the cluster that has answered first. A restore gives it another.
        private(set) var identity: String?

        init(_ tool: Tool) { client = tool.client }

        func claim(_ direction: Move.Direction, of prefixes: [KeyPrefix], peers: [String]) -> MoveClaim {
            MoveClaim(direction, prefixes: prefixes, peers: peers, at: self, random: .random(in: 0 ... .max))
        }

        func moves() throws(CopyFailure) -> [Move] {
            let (list, cluster) = try call { client throws(ConcordError) in
                do throws(ConcordError) {
                    let reply = try await client.send(TransportRequest(method: "GET", target: "/v1/moves"))
                    return (try Tool.decode(MoveListDocument.self, reply), reply.cluster)
                } catch  where error.status == 404 {
                    throw ConcordError(
                        .invalidArgument, detail: "a move needs members of this release; upgrade them all first")
                }
            }
            identity = identity ?? cluster
            guard cluster == identity else {
                throw .refused("Concord has been restored or replaced during the move; the copy is left as it is")
            }
            return list.moves.compactMap { try? $0.operation().move }
        }

        func report(_ operation: MoveOperation) throws(CopyFailure) {
            guard operation.leastRevision <= ZNodeLimits.raisedRevisionMax else {
                throw .refused(
                    "the cluster's revision cannot be raised above the source's \(operation.move.position); "
                        + "--allow-lower-revisions does without")
            }
            _ = try moves()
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
        /// Refuses to export keys that have not all arrived, or that have left before, unless the caller may not see the moves.
        /// - Returns: the unfinished export of the same keys to the same target.
        func examineExport() throws(CopyFailure) -> Move? {
            let earlier: Move?
            do { earlier = try findEarlier() } catch {
                guard error.text.hasPrefix("Concord refuses") else { throw error }
                return nil
            }
            try refuseOtherExport(earlier)
            return earlier
        }

        /// Keeps other exports from these keys, and lets a later run know the users that this one makes.
        func recordExport(after earlier: Move?) throws(CopyFailure) {
            guard !hasBegun else { return }
            note = MoveNote(of: earlier)
            move.stage = earlier?.stage ?? .copying
            try begin(after: earlier)
        }

        /// Ends an export whose earlier run has been killed just after the target had taken over.
        func finish(after earlier: Move, sealing fence: any SourceFence, by tool: Tool) throws(CopyFailure) -> ExitCode
        {
            (move, note) = (earlier, MoveNote(of: earlier))
            try begin(after: earlier)
            _ = try fence.seal()
            return CopyEnd.report(late: nil, at: "Concord", after: earlier, by: tool)
        }
    }
#endif
