import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState

// Starting, resuming, renewing and closing sessions.

extension ZooKeeperFrontEnd {
    /// Serves the first packet of a connection, after its read barrier.
    /// - Returns: whether it has been answered.
    func serve(_ request: ConnectRequest, on connection: ZooKeeperConnection, _ state: StateMachine)
        -> Bool
    {
        if let attachment = connection.attachment {
            guard isAttached(connection, state), mayReply(on: connection) else { return false }
            connection.channel.output.write {
                request.writeResponse(
                    session: attachment.session.rawValue, password: connection.password,
                    timeoutMilliseconds: connection.timeoutMilliseconds, into: &$0)
            }
            return true
        }
        identify(connection, state)
        if let reason = refusal(of: request, on: connection, state) {
            refuse(connection, reason)
        } else if request.session == 0 {
            let range = settings.sessionMilliseconds
            let wanted = min(max(UInt64(clamping: request.timeoutMilliseconds), range.lowerBound), range.upperBound)
            let timeout = max(wanted, state.setting(.leaseTTLMillisecondsMin))
            connection.timeoutMilliseconds = timeout
            submit(
                .openSession(ttlMilliseconds: timeout, passwordDigest: SHA256.digest(connection.password[...])),
                of: connection)
        } else {
            // The password is checked here too, so that strangers cannot write to the log.
            let (session, digest) = (LeaseID(request.session), SHA256.digest(request.password[...]))
            guard let timeout = state.sessionTimeout(of: session, passwordDigest: digest) else {
                let none = [UInt8](repeating: 0, count: 16)
                connection.channel.output.write {
                    request.writeResponse(session: 0, password: none, timeoutMilliseconds: 0, into: &$0)
                }
                close(connection)
                return true
            }
            connection.timeoutMilliseconds = timeout
            connection.password = request.password
            submit(.resumeSession(session, passwordDigest: digest), of: connection)
        }
        return false
    }

    private func refusal(
        of request: ConnectRequest, on connection: ZooKeeperConnection, _ state: StateMachine
    )
        -> String?
    {
        if connection.channel.origin.excess != nil { return "there are too many connections" }
        if connection.channel.lacksTLS { return "this port requires TLS" }
        if gateway.member.awaitsFirstToken { return "the cluster has no token yet; run 'concord token init'" }
        // A client with a session from elsewhere is told that it has expired, which makes it start afresh.
        guard request.session == 0, request.lastSeenZxid > state.revision.rawValue else { return nil }
        return "the client has seen a zxid beyond this cluster's revision; restart it"
    }

    /// - Returns: whether the request has been answered.
    func closeSession(
        _ pending: ZooKeeperConnection.Pending, on connection: ZooKeeperConnection, _ state: StateMachine
    ) -> Bool {
        guard pending.result != nil else {
            if let attachment = connection.attachment { submit(.closeSession(attachment), of: connection) }
            return false
        }
        reply(to: pending, on: connection, state) { _ in }
        close(connection)
        return true
    }

    /// Closes the connection if its session has ended or moved. A client that connects again then learns which.
    func isAttached(_ connection: ZooKeeperConnection, _ state: StateMachine) -> Bool {
        // Pings alone would keep the session of a client whose token has been revoked.
        if connection.token != nil, !caller(connection, state).isVerified {
            deny(.auth, [], .authFailed, connection)
            report(connection, "the client's token is no longer valid")
        } else if let reason = connection.channel.origin.excess {
            gateway.metrics.countRefusal(reason)
            report(connection, "there are too many connections")
        } else if !connection.isExpired, let attachment = connection.attachment, state.refusal(of: attachment) == nil {
            return true
        }
        connection.deservesRenewal = false
        close(connection)
        return false
    }

    /// A client takes any reply as proof that its session lives, so replies wait for a renewal if the last one is old.
    func mayReply(on connection: ZooKeeperConnection) -> Bool {
        // A few notifications that wait to be copied must not count as a full channel.
        connection.channel.refillOutput()
        // A client that keeps up gets its replies even while slow readers have used up the memory for responses.
        guard !connection.channel.isFull,
            connection.channel.output.isEmpty || !gateway.exceedsResponseBytes(for: connection.channel)
        else {
            return false
        }
        if connection.isSessionFresh(now: now) { return true }
        if !connection.isRenewing { connection.deservesRenewal = true }
        renew(connection)
        return false
    }

    // MARK: Renewals

    /// A busy session is renewed ten times per timeout, so it ends at most a tenth of its timeout late.
    func isRenewalDue(_ connection: ZooKeeperConnection) -> Bool {
        connection.renewedAt.map { now - $0 >= connection.timeoutMilliseconds / 10 } ?? true
    }

    /// Renews the session if its client has been heard since the last request to do so.
    func renew(_ connection: ZooKeeperConnection) {
        guard connection.deservesRenewal, !connection.isRenewing, connection.attachment != nil,
            now >= connection.renewsAfter
        else { return }
        connection.deservesRenewal = false
        connection.isRenewing = true
        // A session shows its token only once, but goes on using it.
        gateway.attribute(connection.channel, to: connection.token ?? connection.channel.certificate)
        renewals.append(connection)
    }

    /// Sends one keep-alive for all sessions of a caller.
    func requestRenewals() {
        guard !renewals.isEmpty else { return }
        let groups = Dictionary(grouping: renewals, by: \.owner)
        renewals = []
        for (principal, group) in groups.sorted(by: { $0.value[0].id < $1.value[0].id }) {
            for start in stride(from: 0, to: group.count, by: ReplicaLimits.leasesPerKeepAliveMax) {
                let batch = Array(group[start...].prefix(ReplicaLimits.leasesPerKeepAliveMax))
                let keepAlive = KeepAlive(leases: batch.compactMap(\.attachment?.session), renews: true)
                let timeout = batch.reduce(0) { max($0, $1.timeoutMilliseconds) }
                let ticket = gateway.submit(
                    .keepAlive(keepAlive), as: principal, timeoutMilliseconds: timeout,
                    cost: nil, for: self)
                submissions.insert(.renewal(batch, requestedAt: now), at: ticket.slot)
            }
        }
    }

    func finishRenewal(of renewed: [ZooKeeperConnection], requestedAt: UInt64, _ result: ReplicaReply.Result) {
        for (index, connection) in renewed.enumerated() {
            connection.isRenewing = false
            switch result {
            case .leases(let leases) where leases.count == renewed.count:
                guard case .renewed = leases[index].status else {
                    connection.isExpired = true
                    break
                }
                connection.renewedAt = requestedAt
                if !connection.isOpen { renew(connection) }
            case .failed(.denied): refuse(connection, "the client has lost the right leases:write")
            // The next sweep tries again.
            default:
                connection.deservesRenewal = true
                connection.renewsAfter = now + ZooKeeperLimits.sweepMilliseconds
            }
            if !connection.queue.isEmpty { schedule(connection) }
        }
    }
}
