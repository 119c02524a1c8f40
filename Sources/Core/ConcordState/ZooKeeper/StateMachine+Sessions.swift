import ConcordBytes
package import ConcordModel

// ZooKeeper sessions and imports. See docs/internals/decisions/0043.

extension StateMachine {
    mutating func perform(_ operation: ZooKeeperOperation, of command: Command) throws(RefusalError) -> Outcome {
        switch operation {
        case .openSession(let ttlMilliseconds, let digest):
            // A client needs a session even to delete, so a full store must not refuse one.
            let session = try tree.grantLease(
                ttlMilliseconds: ttlMilliseconds, owner: tokenID(of: command), passwordDigest: digest,
                ignoresQuota: hasZNodeExtensions,
                settings, change(.client, wallMilliseconds: command.wallMilliseconds))
            revision = Revision(session.rawValue)
            return outcome(.leaseGranted, number: ttlMilliseconds)
        case .resumeSession(let session, let digest):
            guard sessionTimeout(of: session, passwordDigest: digest) != nil else { throw RefusalError(.leaseExpired) }
            tree.leases.update(session) { $0.attachment += 1 }
            return outcome(.sessionResumed, number: tree.leases.record(session)?.attachment)
        case .closeSession(let attachment):
            try checkAttached(attachment)
            return try perform(.revoke(attachment.session), of: command)
        case .write(let write):
            try checkAttached(write.attachment)
            let principal = Principal(bytes: command.principal)
            let caller = self.caller(principal, write.identities, clock: clock, level: featureLevel)
            if isAccessEnabled, principal.kind == .token { bind(write.attachment.session, to: principal) }
            var results: [ZNodeResult] = []
            for steps in write.requests {
                results.append(run(steps, in: write.attachment.session, as: caller, at: command.wallMilliseconds))
            }
            var outcome = outcome(.sessionWritten, number: nil)
            outcome.details = .znodes(results)
            return outcome
        case .importNodes(let nodes, let overwrites): return perform(importOf: nodes, overwrites, command)
        case .raiseRevision(let least):
            revision = max(revision, least)
            return outcome(.nodesImported, number: 0)
        }
    }

    /// Returns a session's timeout in milliseconds, or `nil` if it has ended or has another password.
    package func sessionTimeout(of session: LeaseID, passwordDigest: [UInt8]) -> UInt64? {
        guard let lease = liveSession(session), lease.passwordDigest[...].equalsInConstantTime(passwordDigest)
        else { return nil }
        return lease.ttlMilliseconds
    }

    /// Returns why a connection may no longer use its session, or `nil` if it may.
    package func refusal(of attachment: SessionAttachment) -> ZooKeeperError? {
        guard let lease = liveSession(attachment.session) else { return .sessionExpired }
        return lease.attachment == attachment.number ? nil : .sessionMoved
    }

    var hasZNodeExtensions: Bool { featureLevel >= ZNodeLimits.extensionsFeatureLevel }

    /// A session is over once the token that last wrote in it is not valid. Nothing renews it then, and its nodes stay
    /// until its timeout, so that its client has stopped by the time another takes over.
    private func liveSession(_ session: LeaseID) -> LeaseRecord? {
        guard let lease = tree.leases.record(session), lease.isRenewable, !lease.passwordDigest.isEmpty,
            lease.writer.isEmpty || accessTable.identify(Principal(bytes: lease.writer), clock: clock) != nil
        else { return nil }
        return lease
    }

    private mutating func bind(_ session: LeaseID, to token: Principal) {
        guard hasZNodeExtensions, tree.leases.record(session)?.writer != token.bytes else { return }
        tree.leases.update(session) { $0.writer = token.bytes }
        // A client shows its token only after it has got a session. One that is beyond its share does not take the
        // session over, or it could go on opening others at nobody's cost.
        if hasShares, (try? checkShare(of: .leases)) != nil {
            tree.charges.charge(.leases, session.recordKey, to: sender.account)
        }
    }

    private func checkAttached(_ attachment: SessionAttachment) throws(RefusalError) {
        guard let error = refusal(of: attachment) else { return }
        throw RefusalError(error == .sessionMoved ? .sessionMoved : .leaseExpired)
    }

    // MARK: Imports

    private mutating func perform(importOf nodes: [ImportedNode], _ overwrites: Bool, _ command: Command) -> Outcome {
        let original = tree
        for (position, node) in nodes.enumerated() {
            do throws(RefusalError) {
                guard position < settings[.nodesChangedMax] else {
                    throw RefusalError(.limitExceeded, number: settings[.nodesChangedMax], setting: .nodesChangedMax)
                }
                try guards.check(
                    lockTokens(of: command), against: locks, needed: guards.locks(guarding: node.key, andBelow: false))
                try write(node, overwrites: overwrites, change(.client, wallMilliseconds: command.wallMilliseconds))
            } catch {
                tree = original
                return outcome(error, of: command.operation, step: UInt16(position))
            }
        }
        if !nodes.isEmpty { revision = revision.next }
        return outcome(.nodesImported, number: UInt64(nodes.count))
    }

    private mutating func write(_ node: ImportedNode, overwrites: Bool, _ change: ChangeContext) throws(RefusalError) {
        var attributes = NodeAttributes(lifetime: node.key.isRoot ? nil : node.lifetime, change)
        attributes.sequenceBase = node.nextSequence
        if let old = tree.nodes.record(node.key.bytes), node.key.isRoot || node.key.bytes[0] == Key.separator {
            guard overwrites else { throw RefusalError(.alreadyExists) }
            if let lease = old.body.lease { throw RefusalError(.ownerNotSpecified, number: lease.rawValue) }
            attributes.sequenceBase -= min(node.nextSequence, tree.childCounters(of: old).createdCount)
        } else {
            guard node.key.bytes.first == Key.separator, let key = node.key.parent else {
                throw RefusalError(.invalidRequest)
            }
            guard let parent = tree.nodes.record(key.bytes) else { throw RefusalError(.parentNotFound) }
            guard !parent.body.hasLease else { throw RefusalError(.parentIsEphemeral) }
        }
        (attributes.createdAt, attributes.modifiedAt, attributes.acl) = (node.createdAt, node.modifiedAt, node.acl)
        (attributes.valueVersion, attributes.aclVersion) = (node.version, node.aclVersion)
        try tree.store(node.key, value: node.value, lease: nil, attributes, settings, change)
    }
}
