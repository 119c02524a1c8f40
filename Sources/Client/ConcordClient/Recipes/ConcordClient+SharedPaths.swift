import ConcordAPI

// The cluster keeps a lock and a semaphore on one path apart. Their holders stay out of each other's way if each waits
// for what the other kind had claimed before it. Revisions order the claims, so no two wait for each other.

extension ConcordClient {
    /// Lets the holder of a lock wait for older permits at the same path, and the holder of a permit for an older lock.
    /// - Parameters:
    ///   - mayRead: tells whether the caller has the right to see the other kind.
    ///   - onWait: is called once if something is in the way.
    /// - Throws: `lockTimeout`.
    package func waitForOtherKind(
        at path: String, before lease: ConcordLease, wait: Duration?, mayRead: () async throws -> Bool,
        onWait: () -> Void
    ) async throws {
        let deadline = wait.map { executor.environment.now() + $0 }
        guard let own = lease.kept.holding, try await retrying(until: deadline, mayRead) else { return }
        var hasWaited = false
        while let waitForEnd = try await retrying(until: deadline, { try await obstacle(to: own, at: path) }) {
            if !exchange(&hasWaited, with: true) { onWait() }
            let hasEnded: Void? = try await executor.environment.run(until: deadline, waitForEnd)
            try LeaseScope.requireValid()
            guard hasEnded != nil else {
                let other = own.kind == .lock ? "a semaphore" : "a lock"
                throw ConcordError(.lockTimeout, detail: "\(path) is in use as \(other)", path: path)
            }
        }
    }

    /// If an older claim of the other kind exists, returns a function that waits until it may have ended.
    private func obstacle(to own: Holding, at path: String) async throws -> (@Sendable () async throws -> Void)? {
        do throws(ConcordError) {
            guard own.kind == .lock else {
                let lock = try await read(try RequestTarget("/v1/locks", path: path)).decode(LockDocument.self)
                guard let token = lock.holder.map(LockHolder.init)?.token, token.rawValue < own.revision else {
                    return nil
                }
                return { _ = try await self.holders(of: path).contains { $0?.token != token } }
            }
            let (nodes, revision) = try await oldestChildren(of: path, count: 1)
            guard let oldest = nodes.first, oldest.lease != nil, oldest.name.hasPrefix(ConcordClient.permitPrefix),
                oldest.createRevision < own.revision
            else { return nil }
            return { _ = try await self.waitForChange(of: path, .children, after: revision, until: nil) }
        } catch {
            // A node with an ACL belongs to ZooKeeper's clients, and is no semaphore.
            guard error.code == .forbidden else { throw error }
            return nil
        }
    }
}
