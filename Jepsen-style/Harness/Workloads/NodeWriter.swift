import ConcordChecker

/// Changes one node at a time in three directories: one often, one now and then, and one rarely. Its writes are retried,
/// so that the checkers know nearly every change.
final class NodeWriter: WorkloadActor {
    static let root = "/jepsen/changing"
    /// One name begins with another, which a comparison of prefixes must not confuse.
    static let directories = ["d10", "d1", "d2"].map { "\(root)/\($0)" }
    private static let nodesCount = 3

    private var valuesCount = 0

    /// - Returns: the revision after which the history has every change.
    @discardableResult
    static func prepare(_ client: WorkloadClient) throws -> Int64 {
        try directories.map(client.makeDirectory).max() ?? 0
    }

    static func anyNode(in directory: String, _ random: inout RunRandom) -> String {
        "\(directory)/n\(random.below(nodesCount))"
    }

    func step(_ client: WorkloadClient) {
        let directory = Self.directories[client.random.oneIn(150) ? 2 : client.random.oneIn(20) ? 1 : 0]
        let path = client.random.oneIn(8) ? directory : Self.anyNode(in: directory, &client.random)
        if path != directory, client.random.oneIn(3) {
            client.perform("delete", key: path) { client.sendIdempotent("DELETE", "/v1/kv\(path)").completion() }
            return
        }
        valuesCount += 1
        let value = "\(client.index)-\(valuesCount)"
        client.perform("put", key: path, .object(["value": .text(value)])) {
            client.sendIdempotent("PUT", "/v1/kv\(path)", text: value)
                .completion { .object(["created": .bool($0.status == 201)]) }
        }
    }
}
