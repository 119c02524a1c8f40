internal import ConcordBytes
internal import ConcordEndpoints
internal import ConcordHTTP
internal import ConcordReplica

/// The bytes that one connection, or all of them, hold in memory.
package struct BufferedBytes {
    package var requests = 0
    package var responses = 0
}

extension ClientConnections {
    /// Brings the totals up to date with this connection's buffers.
    func account(_ connection: ClientConnection) {
        let requests = connection.unparsedBytes + connection.request.bytes
        let held = BufferedBytes(requests: requests, responses: connection.output.count)
        buffered.requests += held.requests - connection.accounted.requests
        buffered.responses += held.responses - connection.accounted.responses
        connection.accounted = held
    }

    /// Frees the buffers of a closed connection, which the work queues may still refer to.
    func releaseMemory(of connection: ClientConnection) {
        (connection.input, connection.output, connection.request) = (ByteQueue(), ByteQueue(), RequestRecord())
        connection.parser.abandon()
        account(connection)
    }

    // MARK: Requests

    /// Large batches of keep-alives may exceed the limit by half, so that other requests cannot crowd them out.
    func exceedsRequestBytes(_ connection: ClientConnection, isUrgent: Bool) -> Bool {
        account(connection)
        return buffered.requests > limits.requestBytesMax + (isUrgent ? limits.requestBytesMax / 2 : 0)
    }

    /// Discards the connection's unfinished and pipelined requests if there is no memory for them.
    func limitInput(of connection: ClientConnection, now: UInt64) {
        guard connection.unparsedBytes > OverloadLimits.smallBytes else { return }
        let route = connection.parser.unfinishedRequest.map(Endpoints.route) ?? Metrics.otherRoute
        guard exceedsRequestBytes(connection, isUrgent: Endpoints.isUrgent(route: route)) else { return }
        connection.input = ByteQueue()
        connection.parser.abandon()
        if connection.pending != nil, !connection.holdsBackup {
            // Closing after the current response tells the client that its later requests were not started.
            connection.pending?.reply.keepAlive = false
        } else if connection.hasRequestInFlight {
            drop(connection, now: now)
        } else if connection.stage == .open {
            refuse(connection, .requestBytes, keepAlive: false)
            metrics.routes[route].count(status: 429)
        }
    }

    // MARK: Responses

    var exceedsResponseBytes: Bool { buffered.responses > limits.responseBytesMax }

    /// Replaces the large response to a read, which begins at `offset`, if the other responses leave no memory for it.
    func limitResponse(to reply: ReplicaReply, on connection: ClientConnection, at offset: Int, keepAlive: Bool) {
        guard exceedsResponseBytes, connection.output.count - offset > OverloadLimits.smallBytes,
            case .answer = reply.result
        else { return }
        let earlier = connection.output.take(offset)
        connection.output = ByteQueue()
        connection.output.append(earlier)
        refuse(connection, .responseBytes, keepAlive: keepAlive)
    }

    /// Some responses cannot be refused, such as that of a write that has happened. At twice the limit, a client that
    /// does not take one at once is disconnected.
    /// - Returns: whether the connection was closed.
    func dropIfOutOfMemory(_ connection: ClientConnection, now: UInt64) -> Bool {
        guard buffered.responses > 2 * limits.responseBytesMax else { return false }
        if connection.flush(now: now), connection.output.count <= OverloadLimits.smallBytes { return false }
        metrics.slowReadersDropped += 1
        drop(connection, now: now)
        return true
    }

    /// Closes the connections that have been behind the longest, until the rest fit. Backups have their own limits.
    func dropSlowReaders(now: UInt64) {
        guard exceedsResponseBytes else { return }
        let slow = connections.elements.filter {
            $0.backup == nil && ($0.unreadSince ?? now) + OverloadLimits.slowReaderMilliseconds <= now
        }
        for connection in slow.sorted(by: { $0.unreadSince ?? 0 < $1.unreadSince ?? 0 }) where exceedsResponseBytes {
            metrics.slowReadersDropped += 1
            drop(connection, now: now)
        }
    }

    func noteFlush(of connection: ClientConnection, now: UInt64) {
        connection.unreadSince = connection.output.isEmpty ? nil : connection.unreadSince ?? now
        account(connection)
        guard count > OverloadLimits.cachingConnectionsMax else { return }
        let capacity = max(connection.input.storage.capacity, connection.output.storage.capacity)
        if capacity > 2 * OverloadLimits.smallBytes { connection.releaseBuffers() }
    }
}

extension ClientConnection {
    fileprivate var unparsedBytes: Int { input.count + parser.bufferedBytes }
}
