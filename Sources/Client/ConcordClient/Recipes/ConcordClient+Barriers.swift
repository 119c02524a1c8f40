extension ConcordClient {
    /// Waits until `parties` callers have arrived, and releases them in one revision. Later callers form the next
    /// group, so the same barrier can separate any number of phases.
    ///
    /// A caller that times out or is cancelled no longer counts. One that dies counts until its lease expires.
    /// - Parameters:
    ///   - path: a node dedicated to this barrier. It is created if missing. Deleting it releases everyone.
    ///   - parties: the size of a group, from 1 to 1,000. All callers must pass the same number.
    ///   - wait: how long to wait for the others; `nil` waits indefinitely.
    /// - Throws: `lockTimeout`, in which case no group counted this caller; `conflict` if a waiting caller passed
    ///   another size; or the same errors as `withLease`.
    public func waitAtBarrier(
        _ path: String, parties: Int, ttl: Duration = .seconds(10), wait: Duration? = nil
    ) async throws {
        guard (1...ClientLimits.recipeStepsMax).contains(parties) else {
            throw ConcordError(.invalidArgument, detail: "a barrier must have 1 to 1,000 parties", path: path)
        }
        let deadline = wait.map { executor.environment.now() + $0 }
        try await withLease(ttl: ttl, until: deadline) { lease in
            let place = try await lease.join(path, prefix: "party-", ConcordValue("\(parties)"))
            while let waiting = try await retrying(until: deadline, { try await getIfPresent(place.path) }) {
                // A barrier that was deleted and created again reuses its names.
                guard waiting.node.lease == lease.id else { break }
                if try await retrying(until: deadline, { try await releaseGroup(at: path, of: parties) }) { continue }
                let revision = waiting.position.revision
                if try await waitForChange(of: place.path, .node, after: revision, until: deadline) { continue }
                // Leaving and releasing both delete the node, so only one of them happens.
                guard try await deleteIfAllPresent([place]) else { break }
                throw ConcordError(.lockTimeout, detail: "fewer than \(parties) parties arrived in time", path: path)
            }
            // The node also disappears when the lease is revoked, which is not a release.
            _ = try await retrying(until: deadline) { try await read(RequestTarget("/v1/leases/\(lease.id)")) }
        }
    }

    /// - Returns: whether a full group was waiting. Another caller may have been first to release it.
    private func releaseGroup(at path: String, of parties: Int) async throws(ConcordError) -> Bool {
        let size = ConcordValue("\(parties)")
        let waiting = try await oldestChildren(of: path, values: true).nodes.filter { $0.name.hasPrefix("party-") }
        if let expected = waiting.first?.value, expected != size {
            throw ConcordError(.conflict, detail: "\(path) waits for \(expected) parties, not \(parties)", path: path)
        }
        let group = waiting.filter { $0.value == size }.prefix(parties)
        guard group.count == parties else { return false }
        _ = try await deleteIfAllPresent(Array(group))
        return true
    }

    private func deleteIfAllPresent(_ nodes: [ConcordNode]) async throws(ConcordError) -> Bool {
        try await transaction(
            if: nodes.map { .createRevision(of: $0.path, .equal, $0.createRevision) },
            then: nodes.map { .delete($0.path) }
        ).succeeded
    }
}
