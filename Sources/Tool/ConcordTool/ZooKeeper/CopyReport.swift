#if SocketTransport
    import ConcordClient
    import ConcordCommandLine
    import ConcordModel

    /// Tracks and reports the progress of `concord import-zookeeper`.
    struct CopyReport {
        struct Output: Encodable {
            var isDryRun: Bool
            var nodes = 0
            var bytes = 0
            var ephemeral = 0
            var vanished = 0
            /// The nodes with `sasl` or `x509` entries in their ACLs.
            var unmatchedACLs = 0
            /// `nil` if the copy did not finish.
            var sourceChanged: Bool?
            var milliseconds: Int64 = 0
            var skippedCount = 0
            var skipped: [TransferOutput.Skipped] = []

            private enum CodingKeys: String, CodingKey {
                case nodes, bytes, ephemeral, vanished, milliseconds, skipped
                case isDryRun = "dry_run"
                case unmatchedACLs = "unmatched_acls"
                case sourceChanged = "source_changed"
                case skippedCount = "skipped_count"
            }
        }

        var output: Output
        private let tool: Tool
        private let verb: String
        private let printsLines: Bool
        private let every: Int
        private let start = ContinuousClock.now
        private var line: ProgressLine
        private var firstUnmatched: Key?
        /// One node of each session.
        private var owners: [Int64: Key] = [:]

        init(_ tool: Tool) {
            let style = tool.parsed[ToolDeclaration.progress]
            self.tool = tool
            output = Output(isDryRun: tool.parsed[ToolDeclaration.dryRun])
            verb = output.isDryRun ? "would import" : "imported"
            printsLines = style == "lines"
            every = tool.parsed[ToolDeclaration.progressEvery]
            line = ProgressLine(isShown: style == "line" || style == "auto" && tool.console.errorIsTerminal)
        }

        mutating func add(_ key: Key, bytes: Int, hasForeignEntries: Bool) {
            output.nodes += 1
            output.bytes += bytes
            if hasForeignEntries {
                output.unmatchedACLs += 1
                firstUnmatched = firstUnmatched ?? key
            }
            let (verb, count) = (verb, output.nodes)
            if printsLines, count % every == 0 { tool.console.writeError("\(verb) \(count)\n") }
            line.show("\(verb) \(count) nodes")
        }

        mutating func addEphemeral(_ key: Key, owner: Int64) {
            output.ephemeral += 1
            owners[owner] = owners[owner] ?? key
        }

        mutating func skip(_ key: Key, andBelow: Bool, _ reason: String) {
            let reason = reason + (andBelow ? "; anything below it is skipped too" : "")
            output.skippedCount += 1
            if tool.isJSON, output.skipped.count < ImportLimits.listedSkipsMax {
                output.skipped.append(TransferOutput.Skipped(name: key.text, reason: reason))
            }
            line.clear()
            tool.console.writeError(Tool.sanitized("skipped \(key.text): \(reason)") + "\n")
        }

        /// Prints the warnings and the totals.
        mutating func finish(_ failure: ConcordError?) throws(ConcordError) -> ExitCode {
            line.clear()
            output.milliseconds = (ContinuousClock.now - start).wholeMilliseconds
            if printsLines { tool.console.writeError("\(verb) \(output.nodes)\n") }
            if let firstUnmatched {
                tool.console.writeError(
                    "warning: the ACLs of \(output.unmatchedACLs) nodes, such as \(Tool.sanitized(firstUnmatched.text)), "
                        + "have sasl or x509 entries; their clients need members with --zookeeper-keytab or "
                        + "--zookeeper-sasl-file, or a port with TLS\n"
                )
            }
            if output.sourceChanged == true {
                tool.console.writeError(
                    "warning: ZooKeeper changed during the copy, which may therefore mix old and new states; changes "
                        + "outside PATH and sessions that begin or end also count\n")
            }
            tool.console.print(tool.isJSON ? ToolJSON.text(of: output) : summary)
            if let failure { throw failure }
            guard owners.isEmpty || output.isDryRun || tool.parsed[ToolDeclaration.forcesMove] else {
                let names = owners.sorted { $0.value < $1.value }.prefix(20).map {
                    "0x\(String(UInt64(bitPattern: $0), radix: 16)) owns \($1.text)"
                }
                return tool.fail(
                    Tool.sanitized(
                        "programs still use ZooKeeper, so a lock may get two holders: the session "
                            + names.joined(separator: ", "))
                        + "; stop them before any starts on Concord, or accept that with --force", code: .partial)
            }
            return output.skippedCount == 0 ? .success : .partial
        }

        private var summary: String {
            let counts = [
                (output.ephemeral, "ephemeral left out"), (output.vanished, "vanished"),
                (output.skippedCount, "skipped"),
            ]
            let ending = output.sourceChanged.map { $0 ? "; the source changed" : "; the source did not change" }
            return "\(verb) \(output.nodes) nodes, \(output.bytes) bytes, \(output.milliseconds) ms"
                + counts.filter { $0.0 > 0 }.map { ", \($0.0) \($0.1)" }.joined() + (ending ?? " before it failed")
        }
    }
#endif
