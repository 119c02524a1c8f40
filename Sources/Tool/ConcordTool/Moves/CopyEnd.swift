#if SocketTransport
    import ConcordAPI
    import ConcordCommandLine
    import ConcordCopy
    import ConcordModel

    /// How a copy has ended, and what the operator must be told of its source.
    struct CopyEnd {
        /// What `--json` adds to the counts of every move.
        struct Facts: Encodable {
            let isSourceClosed: Bool
            let waitedMilliseconds: UInt64
            let pauseMilliseconds: UInt64
            let lateWrites: [String]?
            let holders: [String]

            private enum CodingKeys: String, CodingKey {
                case holders
                case isSourceClosed = "source_closed"
                case waitedMilliseconds = "waited_ms"
                case pauseMilliseconds = "pause_ms"
                case lateWrites = "late_writes"
            }
        }

        private struct Output<Counts: Encodable>: Encodable {
            let counts: Counts
            let facts: Facts?

            func encode(to encoder: any Encoder) throws {
                try counts.encode(to: encoder)
                try facts?.encode(to: encoder)
            }
        }

        let progress: CopyProgress
        let sourceName: String
        let terms: CopyRun.Terms
        let claim: MoveClaim
        /// `nil` if the copy was left open.
        var aftermath: CopyAftermath?
        /// From the end of the wait to the handover.
        var pauseMilliseconds: UInt64 = 0
        /// Why the source could not be sealed or looked at afterwards.
        var failure: String?

        /// Prints the result.
        /// - Parameter skips: whether something has not come along.
        func report(_ counts: some Encodable, summary: String, skips: Bool = false, by tool: Tool) -> ExitCode {
            let late = aftermath?.lateWrites?.map(terms.name)
            let facts = aftermath.map {
                Facts(
                    isSourceClosed: progress.closure?.isClosed == true, waitedMilliseconds: progress.waitedMilliseconds,
                    pauseMilliseconds: pauseMilliseconds, lateWrites: late, holders: $0.holders.map(\.text))
            }
            tool.console.print(tool.isJSON ? ToolJSON.text(of: Output(counts: counts, facts: facts)) : summary)
            var faults = (aftermath?.holders ?? []).map {
                "a lock may have two holders, since in \(sourceName) \($0.text)"
            }
            if let late { faults.append(CopyEnd.complaint(aboutLate: late, at: sourceName)) }
            if let failure {
                faults.append("the keys have moved, but \(sourceName) could not be looked at afterwards: \(failure)")
            }
            for fault in faults { _ = tool.fail(Tool.sanitized(fault), code: .partial) }
            // If this fails, a later run seals the source once more.
            if aftermath != nil { try? claim.markSealed(isRehearsal: tool.keepsSourceOpen) }
            return faults.isEmpty && !skips ? .success : .partial
        }

        /// Prints the result of a command whose move had finished before.
        static func report(late: [String]?, at source: String, after move: Move, by tool: Tool) -> ExitCode {
            let ending = "run 'concord moves end \(move.name)'"
            let renewal =
                move.scope == .etcd
                ? "delete them in Concord with 'etcdctl del', revoke their leases, and \(ending)"
                : "\(ending), and add --overwrite"
            if MoveNote(of: move).isRehearsal == true, !tool.keepsSourceOpen {
                return tool.fail(
                    "Concord has these keys from a rehearsal with --keep-source-open, and nothing has moved now. To copy them anew, \(renewal)"
                )
            }
            let text =
                "This move has finished before" + (late == nil ? ", and nothing has written to \(source) since." : ".")
            tool.console.print(tool.isJSON ? ToolJSON.text(of: ["late_writes": late]) : text)
            if move.direction == .inward { tool.console.writeError("To copy these keys anew, \(renewal).\n") }
            var faults = late.map { [complaint(aboutLate: $0, at: source)] } ?? []
            if MoveNote(of: move).isSealed != true {
                faults.append(
                    "the run that moved the keys was interrupted just afterwards; if it was forced, a lock may have had two holders"
                )
            }
            for fault in faults { _ = tool.fail(Tool.sanitized(fault), code: .partial) }
            return faults.isEmpty ? .success : .partial
        }

        private static func complaint(aboutLate names: [String], at source: String) -> String {
            let rest = names.count > 100 ? " and \(names.count - 100) more" : ""
            return "a program has written to \(source) after the move, which is not copied"
                + (names.isEmpty ? "" : ": " + names.prefix(100).joined(separator: ", ") + rest)
        }
    }
#endif
