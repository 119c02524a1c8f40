internal import ConcordAPI
internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordState

/// A channel that speaks gRPC, with any number of calls at once.
final class GRPCConnection: EtcdConnection {
    unowned let frontEnd: EtcdFrontEnd
    let channel: Channel
    let ledger = CallLedger()
    var isScheduled = false
    private let server: GRPCServer
    private var reader = CredentialReader()
    /// Whether the server has frames that did not fit into the channel.
    private var hasUnsent = false
    private var heardAt: UInt64
    private var isPinged = false
    private var isGoingAway = false
    /// The streams that the current sweep has yet to look at.
    private var unswept: ArraySlice<GRPCStream> = []

    private static let metadataNames: [StaticString] = [
        "token", "authorization", "hasleader", "grpc-timeout", "concord-move",
    ]

    init?(_ channel: Channel, _ frontEnd: EtcdFrontEnd) {
        // The stream beyond the limit gets etcd's error. Otherwise a client would wait for a free one in silence.
        guard
            let server = GRPCServer(
                keeping: GRPCConnection.metadataNames, streamsMax: CallLimits.callsPerConnectionMax + 100,
                headerBytesMax: CallLimits.headerBytesMax)
        else { return nil }
        self.server = server
        self.channel = channel
        self.frontEnd = frontEnd
        heardAt = frontEnd.gateway.now
        channel.share.take(OverloadLimits.http2Bytes, of: frontEnd.gateway.pools.memory)
    }

    var responseBytesMax: Int { CallLimits.responseBytesMax }
    func peakBytes(of response: Response) -> Int { response.heldBytes }
    private var gateway: Gateway { frontEnd.gateway }
    /// A client that does not read its acknowledgements and responses is not read either.
    private var hasRoom: Bool { channel.output.count < channel.streamBytes }

    func run(_ state: StateMachine) {
        guard channel.stage == .open else { return }
        // This keeps the calls below from scheduling the connection again.
        isScheduled = true
        if hasRoom, !server.hasTouched, !channel.input.isEmpty {
            (heardAt, isPinged) = (gateway.now, false)
            server.receive(from: &channel.input, atMost: CallLimits.inputBytesPerRun)
        }
        serveStreams(state)
        if frontEnd.isStopping { stop() }
        hasUnsent = server.send(into: &channel.output, limit: channel.streamBytes)
        isScheduled = false
        if server.hasTouched || hasRoom && !channel.input.isEmpty {
            frontEnd.schedule(self)
        } else if server.isFinished || channel.hasInputEnded && channel.input.isEmpty {
            channel.stage = .closing
        }
        channel.held.requests = server.inputBytes
        channel.held.responses = ledger.responseBytes
        gateway.markDirty(channel)
        if server.inputBytes > OverloadLimits.outputBytesMax / 16,
            gateway.exceedsRequestBytes(for: channel, share: .unfinished)
        {
            gateway.dropSlowReader(channel)
        }
    }

    func didSend() {
        channel.wantsInput = channel.input.isEmpty
        if hasRoom, hasUnsent || !channel.input.isEmpty { frontEnd.schedule(self) }
    }

    func respond(to call: EtcdCall) {
        guard let stream = call.stream else { return }
        server.respond(on: stream)
        frontEnd.schedule(self)
    }

    func resume(_ call: EtcdCall) {
        guard let stream = call.stream, stream.inputCount > 0 || stream.hasInputEnded else { return }
        server.touch(stream)
        frontEnd.schedule(self)
    }

    // MARK: Streams

    private func serveStreams(_ state: StateMachine) {
        while let stream = server.nextTouched() {
            guard !stream.isClosed else {
                release(stream)
                continue
            }
            if stream.responder == nil { begin(stream) }
            if let call = call(on: stream), call.isOpen { feed(call, from: stream, state) }
            if call(on: stream)?.isOpen != true { server.discardInput(of: stream) }
            guard frontEnd.mayWork else { return }
        }
    }

    /// Every responder of this connection is a call.
    private func call(on stream: GRPCStream) -> EtcdCall? { stream.responder as? EtcdCall }

    private func release(_ stream: GRPCStream) {
        call(on: stream)?.close()
        stream.responder = nil
    }

    private func begin(_ stream: GRPCStream) {
        guard stream.isGRPC else { return server.refuse(stream) }
        guard let method = EtcdMethod(grpcPath: stream.path) else {
            let name = String(decoding: stream.path.prefix(200), as: UTF8.self)
            return server.finish(stream, GRPCStatus(.unimplemented, "concord: unknown method \(name)"))
        }
        let token = stream.metadata.first { $0.name == 0 } ?? stream.metadata.first { $0.name == 1 }
        let call = EtcdCall(
            method, as: reader.credentials(showing: token?.value[...], for: method, on: channel, frontEnd),
            requiresLeader: stream.metadata.contains { $0.name == 2 && $0.value.elementsEqual("true".utf8) }, on: self)
        call.stream = stream
        stream.responder = call
        if let timeout = stream.metadata.first(where: { $0.name == 3 }) { call.setTimeout(timeout.value[...]) }
        if let run = stream.metadata.first(where: { $0.name == 4 }) { call.moveRun = MoveDocument.run(run.value) }
        call.admit()
    }

    private func feed(_ call: EtcdCall, from stream: GRPCStream, _ state: StateMachine) {
        let bytesMax = Int(state.setting(.etcdRequestBytesMax)) + CallLimits.messageOverheadBytes
        guard !call.isOccupied, !call.isFull else {
            guard stream.inputCount > bytesMax + OverloadLimits.outputBytesMax else { return }
            call.refuse(.requestBytes)
            // The status would wait behind the unread output, and the client would go on sending.
            if call.hasOutput { abandon(call, on: stream) }
            return
        }
        do throws(GRPCStatus) {
            guard call.method.hasRequestStream else {
                if let message = try server.takeMessage(of: stream, bytesMax: bytesMax) {
                    return call.start(message, state)
                }
                if stream.hasInputEnded { throw .malformed }
                return
            }
            var messages: [[UInt8]] = []
            let countMax = CallLimits.messagesPerBatchMax(callsCount: frontEnd.ledger.callsCount)
            while messages.count < countMax,
                let message = try server.takeMessage(of: stream, bytesMax: bytesMax)
            {
                messages.append(message.bytes)
            }
            if !messages.isEmpty { call.take(messages, state) } else if stream.hasInputEnded { call.endInput() }
        } catch {
            call.end(error)
        }
    }

    private func abandon(_ call: EtcdCall, on stream: GRPCStream) {
        // gRPC reports any end of a stream inside a message as `Internal`. Only a lost connection says "unknown".
        guard !call.mayHaveWritten else {
            frontEnd.sweepSteps -= ledger.callsCount
            return gateway.close(channel, because: "the client does not read the response to its write")
        }
        server.reset(stream)
        call.close()
        frontEnd.schedule(self)
    }

    // MARK: Timeouts

    func sweep() -> Bool {
        if channel.stage == .open, unswept.isEmpty {
            checkSilence()
            if channel.stage == .open { unswept = server.allStreams[...] }
        }
        while channel.stage == .open, let stream = unswept.first {
            guard frontEnd.sweepSteps > 0 else { return false }
            frontEnd.sweepSteps -= 1
            unswept.removeFirst()
            if !stream.isClosed, let call = call(on: stream) { sweep(call, on: stream) }
        }
        unswept = []
        return true
    }

    private func checkSilence() {
        let silence = gateway.now - heardAt
        if silence >= 2 * CallLimits.silenceMilliseconds {
            frontEnd.sweepSteps -= ledger.callsCount
            gateway.close(channel)
        } else if silence >= CallLimits.silenceMilliseconds, !isPinged {
            isPinged = true
            server.ping()
            frontEnd.schedule(self)
        }
    }

    private func sweep(_ call: EtcdCall, on stream: GRPCStream) {
        call.sweep()
        if call.isStalled {
            gateway.metrics.countRefusal(.responseBytes)
            abandon(call, on: stream)
        } else if call.isOpen, !call.isOccupied, !call.hasOutput {
            checkArrival(of: call, on: stream)
        }
    }

    private func checkArrival(of call: EtcdCall, on stream: GRPCStream) {
        guard stream.inputCount > 0 || !call.method.hasRequestStream else { return call.activeAt = gateway.now }
        let extra =
            gateway.exceedsRequestBytes(for: channel)
            ? 0 : stream.inputCount * 1000 / CallLimits.messageBytesPerSecondMin
        guard gateway.now >= call.activeAt + CallLimits.messageMilliseconds + UInt64(extra) else { return }
        call.end(GRPCStatus(.unavailable, "concord: the request arrived too slowly"))
        server.discardInput(of: stream)
    }

    func stop() {
        guard !isGoingAway else { return }
        isGoingAway = true
        server.goAway()
        for stream in frontEnd.sweepSteps > 0 ? server.allStreams.prefix(frontEnd.sweepSteps) : [] {
            frontEnd.sweepSteps -= 1
            call(on: stream)?.sweep()
        }
        frontEnd.schedule(self)
    }

    func close() {
        for stream in server.allStreams { release(stream) }
    }
}
