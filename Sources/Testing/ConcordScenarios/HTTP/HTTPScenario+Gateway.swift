import ConcordBytes
import ConcordEndpoints
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordSimulator

// What the gateway promises to the ports and to the front ends of all protocols (docs/internals/decisions/0046).
extension HTTPScenario {
    /// Idle front ends get no calls until one of them wakes up.
    func skipIdleFrontEnds(_ stub: Stub) throws {
        var (gateway, replica) = (stub.gateway, restartedReplica())
        func turn() -> Int {
            gateway.feed(&replica)
            gateway.observe(&replica, nil)
            gateway.advance(&replica)
            return exchange(&stub.callsCount, with: 0)
        }
        for wake in [{}, gateway.wakeFrontEnds, { gateway.requestBarrier() }, { _ = Stub(gateway) }] {
            wake()
            let counts = [turn(), turn()]
            try require(counts == [3, 0], "after a wake-up, an idle front end gets \(counts) calls")
        }
    }

    /// A channel waits for its port once, and gives up its memory when it closes.
    func closeChannels(_ stub: Stub) throws {
        let (gateway, channel, small) = (stub.gateway, stub.connect(), stub.connect())
        channel.input.append([1])
        channel.append(Array(filler(1 << 20 + 1).utf8))
        channel.held.requests = 1
        for mark in [gateway.markDirty, gateway.markDirty, gateway.markRunnable, gateway.markRunnable] { mark(channel) }
        try require(stub.queues.dirtyCount == 1 && stub.queues.runnableCount == 1, "a channel is queued twice")
        gateway.close(channel)
        let counts = [channel.input.count, channel.unsentBytes, channel.held.requests]
        try require(counts == [0, 0, 0] && !channel.isFull, "a closed channel keeps \(counts) bytes")
        // Each connection may buffer 4 KiB, however little memory is left.
        gateway.limits.responseBytesMax = 1
        for (count, stage) in [(4096, Channel.Stage.open), (1, .closed)] {
            small.append(Array(filler(count).utf8))
            gateway.account(small)
            gateway.didSend(on: small)
            try require(small.stage == stage, "without memory, a small response leaves its channel \(small.stage)")
        }
    }

    /// Bursts with pauses between them are no standing queue, and reuse the slots of their tickets.
    func queueBursts(_ stub: Stub) throws {
        stub.gateway.limits.admittedRequestsMax = 1
        for _ in 0..<2 {
            stub.beginTurn(after: 500)
            let tickets = [stub.submit(), stub.submit()]
            try require(tickets.allSatisfy { $0.slot < 2 }, "two tickets have the slots \(tickets.map(\.slot))")
            stub.gateway.abandon(tickets[0])
            stub.gateway.serveQueue()
            try require(!stub.gateway.isShedding && stub.gateway.queuedCount == 0, "a burst counts as overload")
            stub.gateway.abandon(tickets[1])
        }
    }

    /// A failed barrier is requested again. A call waits for 7 s, or for 1 s if it can go on without one.
    func retryBarriers(_ stub: Stub) throws {
        let (gateway, queue, start, state) = (stub.gateway, BarrierQueue(stub.gateway), stub.gateway.now, cluster.state)
        var servedAt: [UInt64] = []
        for isOptional in [false, true] {
            queue.append(stub, isOptional: isOptional) { _ in servedAt += [gateway.now] }
            try require(queue.nextDeadline == start + 50, "waiting calls are checked at \(queue.nextDeadline)")
        }
        while stub.timeOuts.isEmpty, gateway.now < start + 8000 {
            gateway.prepare(state)
            try require(gateway.requests.count == 1, "\(gateway.requests.count) barriers are under way")
            if chance(30) { gateway.deliver(reply(to: gateway.requests.removeFirst(), .failed(.timeout))) }
            stub.beginTurn(after: 50)
            for _ in 0..<2 { _ = queue.serveNext(state) }
        }
        try require(
            servedAt == [start + 1000] && stub.timeOuts == [start + 7000] && queue.nextDeadline == .max,
            "calls from \(start) go on at \(servedAt), and time out at \(stub.timeOuts)")
    }

    /// The worker gets one job of a queue at a time.
    func queueJobs(_ stub: Stub) throws {
        let queue = JobQueue(stub.gateway)
        var results: [Int] = []
        for number in 0..<2 {
            queue.append(for: nil, while: { true }, { _ in { number } }, then: { results.append($0) })
        }
        let counts = (0..<3).map { _ in
            queue.serve(cluster.state)
            return stub.runJobs()
        }
        try require(counts == [1, 1, 0] && results == [0, 1], "a queue starts \(counts) jobs")
    }

    /// A channel changes hands with nothing of the previous front end on it.
    func lendChannel(_ stub: Stub) throws {
        let http = HTTPFrontEnd(Endpoints(settings: .simulated), stub.gateway)
        var keepAlives: [Bool] = []
        http.guest = HTTPGuest(stub, largeBodyPaths: [], claims: { _ in true }, caller: { $1.certificate }) {
            request, channel, _ in
            keepAlives.append(request.keepAlive)
            stub.gateway.handOver(channel, to: stub)
        }
        let channel = stub.connect(to: http)
        for _ in 0..<2 {
            channel.input.append(Array("GET /a HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8))
            try require(!http.wake(channel) && channel.held.requests == 0, "a lent channel is still in use")
            channel.held.responses = 1
            channel.isOccupied = true
            stub.gateway.handOver(channel, to: http)
            try require(stub.gateway.buffered.responses == 0 && !channel.isOccupied, "a returned channel is in use")
            http.stop(.draining)
        }
        try require(keepAlives == [true, false], "before and during a shutdown, a guest keeps alive \(keepAlives)")
    }
}
