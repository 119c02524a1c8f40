import ConcordAPI
import ConcordClient
import ConcordCommandLine
import Testing

/// Tests `concord status` and `concord member` against scripted responses.
@Suite struct ToolClusterTests {
    private let id = "0f1e2d3c4b5a69788796a5b4c3d2e1f0"
    private let other = "1f1e2d3c4b5a69788796a5b4c3d2e1f0"

    private func reply(_ document: some Encodable) -> Result<TransportReply, TransportFailure> {
        .success(
            TransportReply(
                status: 200, headers: [(name: "Concord-Revision", value: "3"), (name: "Concord-Epoch", value: "2")],
                body: JSONDocument.encode(document)))
    }

    private func noLeader() -> Result<TransportReply, TransportFailure> {
        .success(
            TransportReply(
                status: 503,
                body: JSONDocument.encode(Problem(.noLeader, "no leader is known", status: 503))))
    }

    private func status() -> StatusDocument {
        StatusDocument(
            member: id, name: "b", boot: 1, clusterID: other, role: "follower", term: 7, leader: nil, leaderURL: nil,
            commitIndex: 5, appliedIndex: 5, lastIndex: 5, revision: 41, epoch: 6, clusterClockMilliseconds: 1,
            stateHash: "00", nodesCount: 1, waitingRequests: 0, agreement: "unknown", comparedIndex: 0, ready: false,
            reason: "no leader is known", version: "0.1.0", build: "0.1.0", featureLevel: 1, stateBytes: 850,
            stateBytesMax: 1000, stateNodesMax: 10)
    }

    @Test func `without a leader, status still shows the members that respond`() async throws {
        let transport = MemberTransport.answering { request, index in
            if request.target.hasPrefix("/v1/cluster") { return noLeader() }
            // One of the two members is unreachable.
            return index % 2 == 0 ? .failure(.notSent("refused")) : reply(status())
        }
        let words = ["--endpoints", "http://a:1,http://b:2", "--timeout", "100ms", "status"]
        let table = await ToolRun.run(words, on: transport)
        #expect(table.code == .failure && table.errorOutput.contains("no_leader"), "\(table.errorOutput)")
        #expect(table.output.contains("no leader is known") && table.output.contains(" 41 "), "\(table.output)")
        #expect(table.output.contains("unreachable"))
        #expect(table.output.hasSuffix("state: 850 of 1000 bytes (85%), 1 of 10 nodes (10%)\n"))
        let document = await ToolRun.run(words + ["--json"], on: transport)
        #expect(document.code == .failure)
        let members = document.json["members"] as? [[String: Any]] ?? []
        #expect(members.count == 2 && members.compactMap { $0["term"] as? Int } == [7])
    }

    @Test(arguments: [["status"], ["member", "list"]])
    func `a member that is silent or applies nothing is shown and named`(words: [String]) async throws {
        let transport = MemberTransport { request in
            var (cluster, status) = (cluster([other, id, id, id], changing: false), status())
            for (position, name) in ["leads", "dead", "stuck", "behind"].enumerated() {
                cluster.members[position].name = name
                cluster.members[position].clientURL = "http://a:\(position + 1)"
                cluster.members[position].lag = 0
                cluster.members[position].silentMilliseconds = name == "dead" ? 12_345 : 20
            }
            if request.port == 2 { return .failure(.notSent("refused")) }
            status.name = cluster.members[Int(request.port) - 1].name
            status.ready = true
            status.commitIndex = 1000
            status.appliedIndex = request.port == 1 ? 1000 : request.port == 3 ? 5 : UInt64(request.index)
            return try? .answer((request.path == "/v1/cluster" ? reply(cluster) : reply(status)).get())
        }
        let run = await ToolRun.run(["--endpoints", "http://a:1"] + words, on: transport)
        let rows = run.output.split(separator: "\n").map { $0.split(separator: " ").joined(separator: " ") }
        #expect(run.code == .success && rows.count { $0.hasSuffix(" ready") } == 2, "\(run.output)")
        #expect(rows.contains { $0.contains("stuck") && $0.hasSuffix("applies nothing") })
        #expect(rows.contains { $0.contains("dead") && !$0.contains(" 0 ") })
        let command = "concord " + words.joined(separator: " ")
        #expect(
            run.errorOutput == "\(command): member dead needs attention: silent for 12s\n"
                + "\(command): member stuck needs attention: applies nothing\n")
    }

    @Test func `status prints no table if no member responds`() async throws {
        let transport = MemberTransport.answering { _, _ in .failure(.notSent("refused")) }
        let run = await ToolRun.run(["--endpoints", "http://a:1", "--timeout", "50ms", "status"], on: transport)
        #expect(run.code == .unavailable && run.output.isEmpty && run.errorOutput.contains("unreachable"))
    }

    private func cluster(_ members: [String], changing: Bool) -> ClusterDocument {
        ClusterDocument(
            clusterID: other, leader: other,
            members: members.map {
                .init(
                    id: $0, name: "m\u{1B}", role: "voter", isLeader: $0 == other, peerAddress: "h:1", clientURL: nil,
                    build: nil, matchIndex: nil, lag: nil, silentMilliseconds: nil)
            },
            change: changing
                ? .init(number: 4, add: [], remove: [], isCancelled: true, waitsFor: "somebody") : nil)
    }

    /// Runs `concord member … --wait` against a cluster that reports a pending change and then the members in `after`.
    private func run(_ words: [String], before: [String], after: [String]) async -> ToolRun {
        let transport = MemberTransport.answering { request, index in
            if request.target.hasPrefix("/v1/cluster/change") { return reply(MemberChangeReply(change: 4)) }
            return reply(index < 3 ? cluster(before, changing: index > 0) : cluster(after, changing: false))
        }
        return await ToolRun.run(["--endpoints", "http://a:1", "member"] + words + ["--wait"], on: transport)
    }

    @Test func `waiting for a membership change fails if the change is cancelled`() async throws {
        let add = ["add", id.uppercased(), "d", "h:2"]
        let lost = await run(add, before: [other], after: [other])
        #expect(lost.code == .failure && lost.output.isEmpty)
        #expect(lost.errorOutput == "concord member add: change 4 was cancelled\n")
        let document = await run(add + ["--json"], before: [other], after: [other])
        #expect(document.code == .failure && document.json["done"] as? Bool == false)
        let done = await run(add, before: [other], after: [other, id])
        #expect(done.code == .success && done.output == "change 4 is done\n")

        let kept = await run(["remove", id], before: [other, id], after: [other, id])
        #expect(kept.code == .failure && kept.errorOutput == "concord member remove: change 4 was cancelled\n")
        let gone = await run(["remove", id, "--json"], before: [other, id], after: [other])
        #expect(gone.code == .success && gone.json["done"] as? Bool == true)
        let taken = await run(["cancel"], before: [other], after: [other])
        #expect(taken.code == .success && taken.output == "change 4 is cancelled\n")
    }

    @Test func `member cancel reports the change as cancelled`() async {
        let transport = MemberTransport.answering { _, _ in reply(MemberChangeReply(change: 4)) }
        #expect(await ToolRun.run(["member", "cancel"], on: transport).output == "change 4 is cancelled\n")
    }

    @Test(arguments: [["status"], ["member", "list"], ["member", "remove", "x"]])
    func `control characters in member names are replaced`(words: [String]) async {
        let transport = MemberTransport.answering { _, _ in reply(cluster([other], changing: false)) }
        let run = await ToolRun.run(words, on: transport)
        #expect((run.output + run.errorOutput).contains("m\u{FFFD}"))
    }

    @Test func `an unreachable cluster is reported with every endpoint tried`() async {
        let transport = MemberTransport.answering { _, _ in .failure(.notSent("refused")) }
        let run = await ToolRun.run(["--timeout", "50ms", "status"], on: transport)
        for port in [7400, 7410, 7420] { #expect(run.errorOutput.contains(":\(port) (refused)")) }
        #expect(run.errorOutput.contains("CONCORD_ENDPOINTS"))
    }

    @Test(arguments: [(ErrorCode.notFound, Int32(1)), (.noLeader, 4), (.recovering, 4), (.noSpace, 5)])
    func `exit codes tell a missing node from an unavailable or full cluster`(error: ErrorCode, code: Int32) async {
        let body = JSONDocument.encode(Problem(error, "no", retryable: false))
        let transport = MemberTransport.answering { _, _ in .success(TransportReply(status: error.status, body: body)) }
        #expect(await ToolRun.run(["rm", "/a"], on: transport).code.rawValue == code)
    }

    @Test(arguments: [["get", "/a"], ["put", "/a", "v"], ["lease", "list"], ["snapshot", "save", "-"]])
    func `a frozen first endpoint does not use up a short timeout`(words: [String]) async {
        let run = await ToolRun.run(["-e", "http://a:1,http://b:2", "--timeout", "3s"] + words, on: FirstIsFrozen())
        #expect(run.errorOutput.contains("the second answered"), "\(run.errorOutput)")
    }

    @Test func `a write without a response is reported as possibly applied`() async {
        let words = ["-e", "http://a:1", "--timeout", "1s", "lease", "end", "0000000000000001"]
        let run = await ToolRun.run(words, on: FirstIsFrozen())
        #expect(run.errorOutput.contains("may have taken effect"), "\(run.errorOutput)")
    }
}

/// Times out at once on port 1, and checks how long the caller would have waited.
private struct FirstIsFrozen: ConcordTransport {
    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        #expect(timeout < .seconds(2))
        if endpoint.port == 1 { throw .timedOut }
        return TransportReply(status: 400, body: JSONDocument.encode(Problem(.invalidRequest, "the second answered")))
    }

    func close() {}
}
