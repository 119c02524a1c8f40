import ConcordAPI

// The requests of `concord import-zookeeper`.

extension ConcordClient {
    /// Writes all the nodes or none. Retries never apply the import twice.
    /// - Parameter nodes: the JSON object of each node.
    /// - Throws: an error whose `detail` begins with `nodes[` if one node is to blame.
    package func importNodes(_ nodes: [[UInt8]], overwrites: Bool) async throws(ConcordError) {
        var body = [UInt8](#"{"overwrite":\#(overwrites),"nodes":["#.utf8)
        for (index, node) in nodes.enumerated() {
            if index > 0 { body.append(UInt8(ascii: ",")) }
            body += node
        }
        try await postImport(body + "]}".utf8)
    }

    /// Raises the cluster's revision to at least this one.
    package func raiseRevision(to revision: UInt64) async throws(ConcordError) {
        try await postImport([UInt8](#"{"nodes":[],"min_revision":\#(revision)}"#.utf8))
    }

    private func postImport(_ body: [UInt8]) async throws(ConcordError) {
        let call = RequestExecutor.Call(
            request: .json("POST", "/v1/import", body), isWrite: true)
        _ = try await executor.run(call).decodeAfterWrite(ImportDocument.self)
    }

    /// Returns the cluster's settings by name.
    package func settings(within timeout: Duration) async throws(ConcordError) -> [String: UInt64] {
        let request = TransportRequest(method: "GET", target: "/v1/cluster/settings")
        let reply = try await executor.limited(to: timeout).run(RequestExecutor.Call(request: request, isWrite: false))
        return try reply.decode(SettingsDocument.self).settings
    }
}
