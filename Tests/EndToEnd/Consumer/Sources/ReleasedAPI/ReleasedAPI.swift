import ConcordClient
import Foundation

/// Makes every call of release 0.1.0 and checks its result. The argument is the URL of a single member named `only`.
///
/// This program stands for users' code. If it breaks, change the library.
@main @MainActor struct ReleasedAPI {
    static func main() async throws {
        let address = CommandLine.arguments[1]
        var options = ConcordClient.Options()
        (options.timeout, options.attemptTimeout, options.connectionsPerEndpoint) = (.seconds(20), .seconds(5), 2)
        let clients = [
            try ConcordClient(endpoints: [address]),
            try ConcordClient(endpoints: [address].compactMap { URL(string: $0) }, options: options),
            try ConcordClient(endpoints: [address], transport: try OwnTransport()),
        ]
        for client in clients {
            try await tree(client, "/released-\(UUID())")
            try await cluster(client)
            client.shutdown()
            await expect(.closed) { try await client.get("/") }
        }
        print("the API of release 0.1.0 works")
    }

    static func tree(_ client: ConcordClient, _ root: String) async throws {
        let path = root + "/a"
        await expect(.parentNotFound) { try await client.put(path, "1") }
        let first = try await client.put(path, "1", if: .absent, createsParents: true)
        let revision = first.position.revision
        check(first.created && !first.replayed && first.node?.version == 1)
        await expect(.alreadyExists) { try await client.put(path, "2", if: .absent) }
        try await client.put(path, ConcordValue(Data([0xFF])), if: .revision(revision))
        await expect(.revisionMismatch) { try await client.put(path, "3", if: .anyRevision([revision])) }
        check(try await client.get(path, consistency: .atLeast(revision: revision)).node.value?.bytes == [0xFF])
        check(try await client.get(path, at: revision).node.value?.string == "1")
        check(try await client.getIfPresent(root + "/none", consistency: .local) == nil)
        await expect(.notFound) { try await client.get(root + "/none") }
        await expect(.invalidPath) { try await client.get("/a//b") }

        try await client.put(root + "/b", nil)
        try await client.increment(root + "/c")
        check(try await client.increment(root + "/c", by: 4, if: .present).number == 5)
        let job = try await client.createSequential(in: root + "/b", prefix: "job-", "x")
        check(job.node?.path.hasPrefix(root + "/b/job-000") == true)
        var paths: [String] = []
        for try await node in client.list(root, ListOptions(pageSize: 2)) { paths.append(node.path) }
        check(paths == [path, root + "/b", root + "/c"])
        check(try await client.listPage(root).nodes.map(\.path) == paths)
        check(try await [client.count(root), client.count(root, recursive: true)] == [3, 4])
        await expect(.notEmpty) { try await client.delete(root) }
        check(try await client.delete(root, recursive: true).deletedCount == 5)
    }

    static func cluster(_ client: ConcordClient) async throws {
        let (status, cluster) = try await (client.status(), client.cluster())
        check(status.isReady && status.role == "leader" && cluster.members.map(\.name) == ["only"])
        check(try await client.moveLeadership(to: "only").id == status.member)
        await expect(.conflict) { try await client.changeMembers(removing: [status.member]) }
        await expect(.conflict) { try await client.cancelMemberChange() }
        check(try await client.snapshot { _ in true }.cluster == cluster.id)
    }

    static func check(_ holds: Bool, line: UInt = #line) {
        precondition(holds, "the result differs from that of release 0.1.0", line: line)
    }

    static func expect(_ code: ConcordError.Code, line: UInt = #line, _ call: () async throws -> some Any) async {
        do {
            _ = try await call()
            preconditionFailure("the call did not fail", line: line)
        } catch {
            precondition((error as? ConcordError)?.code == code, "the call failed with \(error)", line: line)
        }
    }
}

/// A user's transport, with only the members that the protocol required in the release.
struct OwnTransport: ConcordTransport {
    private let inner: any ConcordTransport

    init() throws(ConcordError) {
        #if SocketTransport
            inner = try SocketTransport(connectionsPerEndpoint: 1)
        #else
            inner = URLSessionTransport(connectionsPerEndpoint: 1)
        #endif
    }

    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        let copy = TransportRequest(
            method: request.method, target: request.target, headers: request.headers, body: request.body)
        let reply = try await inner.send(copy, to: endpoint, timeout: timeout)
        return TransportReply(status: reply.status, headers: reply.headers, body: reply.body)
    }

    func close() { inner.close() }
}
