import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordScripted
import ConcordSimulator
import ConcordState

// The episodes in which a client and the member do not keep up with each other.

extension EtcdScenario {
    /// A request of a later release, which gets no answer.
    private var ignoredRequest: WireMessage { WireMessage().with(4, "later_request", [WireMessage()]) }

    /// A write waits a second for admission, and the log of slow requests shows how long it has waited.
    func waitForAdmission() throws {
        gateway.limits.admittedRequestsMax = 1
        gateway.metrics.slowMilliseconds = 0
        let admitted = try holdingRequests {
            try ask(.keys("Put"), putRequest("a"), gets: nil)
            let refused = try ask(.keys("Put"), putRequest("b"), gets: nil)
            try advanceClock(by: 600)
            let admitted = try ask(.keys("DeleteRange"), WireMessage(EtcdRange([0x63])), gets: nil)
            try countingRefusal("queue") { try advanceClock(by: 600) }
            try settle(refused, with: .overloaded)
            return admitted
        }
        gateway.notices = []
        try settle(admitted, with: .ok)
        let waits = gateway.notices.compactMap { if case .slowRequest(let line) = $0 { line } else { nil } }
        try expect(waits.last?.queuedMilliseconds, 600, "the wait in the log")
        try expect(cluster.state.etcdKeysCount, 1, "the keys after a refused write")
    }

    /// The member lets go of what a client's calls hold, even if it cannot tell the client.
    func leaveUnread() throws {
        try ask(.keys("Put"), putRequest("a", bytes: 1_000_000))
        let (link, channel) = (mainLink, mainLink.channel)
        _ = start(.keys("Put"), body: Array(putRequest("b", bytes: 6000).framed.prefix(5000)), on: link, isWhole: false)
        link.isDeaf = true
        let unread = try ask(.keys("Range"), WireMessage(EtcdRange([0x61])), gets: nil)
        try expect(gateway.buffered.requests, 5000, "the bytes of an unfinished request")
        try advanceClock(by: 40_000)
        try expect(gateway.buffered.requests, 0, "the bytes of an overdue request")
        // Reading a part starts the 60 s anew.
        link.isDeaf = false
        link.read()
        link.isDeaf = true
        gateway.markDirty(channel)
        try advanceClock(by: 0)
        send(.check, [WireMessage()])
        try advanceClock(by: 59_800)
        try require(!channel.wantsInput, "the member reads from a client that does not read")
        try require(channel.held.responses > 1_000_000, "a response is dropped although its client reads")
        try advanceClock(by: 200)
        try expect(channel.held.responses, 0, "the bytes of an abandoned response")
        try listen(on: link)
        try settle(unread, with: .reset)
    }

    /// A full stream collects no events, and its client may not go on sending for ever.
    func fillStream() throws {
        let link = connect(speaksJSON: false)
        let full = try watch(watchRequest("a"), on: link)
        link.setWindows(isOpen: false)
        for _ in 0..<30 { try ask(.keys("Put"), putRequest("a", bytes: 1000)) }
        let held = gateway.buffered.responses
        try require(held < budgets.streamBytes + budgets.eventBytes, "a full stream holds \(held) bytes")

        // The short sweeps of a member without memory must not hasten the notifications.
        let quiet = try watch(watchRequest("b", notifies: true))
        gateway.limits.responseBytesMax = held - 1
        for _ in 0..<6 { try advanceClock(by: 100) }
        try expect(quiet.messages.count, 3, "the progress notifications in 600 ms")
        gateway.limits = OverloadLimits()

        try set(.etcdRequestBytesMax, 1024)
        cluster.holdsRequests = true
        let occupied = try ask(.watch, watchRequest("c"), gets: nil)
        for (exchange, status) in [(full, EtcdStatus.reset), (occupied, .overloaded)] {
            exchange.link.send(value(bytes: 1024 + 512 << 10 + 1 << 20), on: exchange, isLast: false)
            try settle(exchange, with: nil)
            exchange.link.send([0], on: exchange, isLast: false)
            try countingRefusal("request_bytes") { try settle(exchange, with: status) }
        }
        cluster.holdsRequests = false
    }

    func feedStreams() throws {
        // A message that arrives behind one without an answer is not forgotten.
        let exchange = try holdingRequests {
            let exchange = try ask(.watch, ignoredRequest, gets: nil)
            mainLink.send(watchRequest(String(repeating: "a", count: 20_000)).framed, on: exchange, isLast: false)
            return exchange
        }
        try expectGauge("watches", 1)
        // A stream is not charged with the messages that it has served.
        gateway.limits.requestBytesMax = 20_000
        try ask(.keys("Put"), putRequest("b", bytes: 8000))
        // Each message has its own 10 s, and the end of the input leaves the watches alone.
        let message = ignoredRequest.framed
        mainLink.send([message[0]], on: exchange, isLast: false)
        for isLast in [false, false, true] {
            try advanceClock(by: 9000)
            mainLink.send(message.dropFirst() + [message[0]], on: exchange, isLast: isLast)
        }
        try advanceClock(by: 20_000)
        try settle(exchange, with: nil)
    }

    /// A watch that falls behind needs only the history of its own events.
    func outrunHistory() throws {
        try set(.historyRevisionsMax, 5)
        let quiet = try watch(watchRequest("a"))
        for _ in 0..<20 { try ask(.keys("Put"), putRequest("b")) }
        // An event has 15 bytes besides its value, so two of these fill a batch exactly.
        let put = putRequest("a", bytes: budgets.eventBytes / 2 - 15)
        try holdingRequests { for _ in 0..<3 { send(.keys("Put"), [put]) } }
        try cluster.settle()
        try expect(takeBatches(of: quiet), [2, 1], "the batches of a watch that has fallen behind")
        mainLink.reset(quiet)

        // An observer that has lost the history goes on with the present.
        let link = connect(speaksJSON: false)
        link.setWindows(isOpen: false)
        let observer = try ask(.election("Observe"), WireMessage().with(1, "name", text: "l"), on: link, gets: nil)
        for _ in 0..<10 { try ask(.keys("Put"), putRequest("l/1", bytes: budgets.streamBytes)) }
        link.setWindows(isOpen: true)
        try expectGauge("watches", 1)
        let shown = observer.messages.map { WireMessage(protobuf: $0).revision }
        try expect(shown, [cluster.state.etcdRevision - 9, cluster.state.etcdRevision], "the revisions of the leaders")

        // Current watches need no history, even if a write arrives while they are sent the one before.
        try set(.historyRevisionsMax, 0)
        let current = try watch(watchRequest("c"), count: 40)
        gateway.limits.admittedRequestsMax = 1
        for _ in 0..<2 { send(.keys("Put"), [putRequest("c")]) }
        _ = try countSlowly { 0 }
        try expect(takeBatches(of: current).reduce(0, +), 80, "the events of current watches")
    }

    /// The gateway parses and encodes large documents on the worker thread, and accounts for them meanwhile.
    func loadGateway() throws {
        let padded = watchRequest("a").with(9, "padding", text: String(repeating: "x", count: 70_000))
        let stream = try watch(padded, on: connect(speaksJSON: true))
        cluster.holdsJobs = true
        try ask(.keys("Put"), putRequest("a", bytes: 70_000))
        try require(gateway.buffered.responses > 70_000, "an event that waits for its encoding is not accounted for")
        cluster.holdsJobs = false
        try cluster.settle()
        try expect(stream.messages.count, 1, "the responses after a large event")
        try expect(gateway.buffered.responses, 0, "the bytes of responses that have been read")
        for (count, wantsInput) in [(OverloadLimits.smallBytes, true), (1, false)] {
            cluster.port.receive(value(bytes: count), on: stream.link.channel)
            try cluster.settle()
            try expect(stream.link.channel.wantsInput, wantsInput, "whether the member reads behind an open call")
        }
        // A request whose client leaves before its turn has no effect.
        let link = send(.keys("Put"), [putRequest("b")], on: connect(speaksJSON: true)).link
        _ = link.transmit(to: cluster.port)
        gateway.close(link.channel)
        try expectGauge("calls", 1)
        try expect(cluster.state.etcdKeysCount, 1, "the keys after a client has left")
    }

    /// Until the first token, only the admin socket is served. A member that stops begins no lasting call.
    func startAndStop() throws {
        gateway.member = MemberView(status: cluster.status, requiresTokens: true)
        for speaksJSON in [false, true] {
            try ask(.keys("Put"), putRequest("a"), on: connect(speaksJSON: speaksJSON), gets: EtcdStatus(own: 14))
        }
        caller = .local
        let put = send(.keys("Put"), [putRequest("a")], on: connect(speaksJSON: true))
        let lasting = send(.watch, [watchRequest("a")], on: connect(speaksJSON: true))
        for link in [put.link, lasting.link] { _ = link.transmit(to: cluster.port) }
        gateway.stop(.draining)
        try settle(put, with: .ok)
        try settle(lasting, with: EtcdStatus(14, etcd: "server stopped"))
    }
}
