internal import ConcordAPI
internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordState

/// One request to etcd's JSON gateway, on a channel that is borrowed from the HTTP front end.
final class GatewayConnection: EtcdConnection {
    unowned let frontEnd: EtcdFrontEnd
    let channel: Channel
    let ledger = CallLedger()
    var isScheduled = false
    private unowned let owner: any FrontEnd
    /// `nil` once the call has begun.
    private var request: HTTPRequest?
    private var call: EtcdCall?
    /// The messages of a stream that the call has yet to take; `nil` while they are parsed, and after their end.
    private var messages: ArraySlice<[UInt8]>?
    private let keepAlive: Bool
    private let isChunked: Bool
    private var hasHead = false
    private var isEncoding = false
    private var isClosed = false

    static func claims(_ request: HTTPRequest) -> Bool {
        request.path.starts(with: "/v3/") || request.path.starts(with: "/v3beta/") || EtcdProbe.claims(request)
    }

    init(_ request: HTTPRequest, on channel: Channel, of owner: any FrontEnd, _ frontEnd: EtcdFrontEnd) {
        self.request = request
        self.channel = channel
        self.owner = owner
        self.frontEnd = frontEnd
        keepAlive = request.keepAlive
        isChunked = !request.isHTTP10
    }

    /// The document is half as large again.
    /// That of a write has room for the whole state, because deleted values cannot be asked for again.
    var responseBytesMax: Int {
        let share = min(CallLimits.gatewayResponseBytesMax, gateway.limits.builtBytesMax / 3 * 2)
        return min(CallLimits.gatewayResponseBytesMax, call?.mayHaveWritten == true ? 2 * share : share)
    }
    func peakBytes(of response: Response) -> Int { response.heldBytes + GatewayJSON.expectedBytes(of: response) }
    private var gateway: Gateway { frontEnd.gateway }
    private var hasRoom: Bool { channel.unsentBytes < channel.streamBytes }
    private var staysOpen: Bool { keepAlive && !frontEnd.isStopping }

    func run(_ state: StateMachine) {
        guard !isClosed else { return }
        if let request = request.take() { begin(request, state) }
        guard let call else { return }
        if let rest = messages, !call.isOccupied, !call.isFull {
            let countMax = CallLimits.messagesPerBatchMax(callsCount: frontEnd.ledger.callsCount)
            messages = rest.isEmpty ? nil : rest.dropFirst(countMax)
            if rest.isEmpty {
                call.endInput()
            } else {
                call.take(Array(rest.prefix(countMax)), state)
            }
        }
        while !isClosed, !isEncoding, hasRoom, let response = call.takeResponse() { encode(response, of: call) }
        guard !isClosed else { return }
        channel.held.responses = ledger.responseBytes
        gateway.markDirty(channel)
        if !isEncoding, !call.hasOutput, let status = call.status {
            finish(status, isStream: call.method.hasResponseStream)
        }
    }

    func respond(to call: EtcdCall) { frontEnd.schedule(self) }
    func resume(_ call: EtcdCall) { if messages != nil { frontEnd.schedule(self) } }

    func didSend() {
        // A half-closed client of a lasting call counts as gone, because silence would not detect the disconnect.
        if channel.hasInputEnded, call?.method.isLasting == true { return gateway.close(channel) }
        channel.wantsInput = channel.input.count <= OverloadLimits.smallBytes
        if hasRoom, call?.hasOutput == true { frontEnd.schedule(self) }
    }

    func sweep() -> Bool {
        call?.sweep()
        return true
    }

    func stop() { call?.sweep() }

    func close() {
        isClosed = true
        call.take()?.close()
    }

    // MARK: The request

    private func begin(_ request: HTTPRequest, _ state: StateMachine) {
        if EtcdProbe.claims(request) { return answerProbe(request, state) }
        guard let method = EtcdMethod(gatewayPath: request.path) else {
            return refuse(request, 404, GRPCStatus(.notFound, "concord: etcd's gateway has no such route"))
        }
        guard request.method == .post else {
            let reason = request.headers.first("upgrade") == nil ? "takes only POST" : "has no WebSocket; use POST"
            return refuse(request, 405, GRPCStatus(.unimplemented, "concord: etcd's gateway \(reason)"))
        }
        let call = EtcdCall(
            method, as: frontEnd.credentials(of: request, for: method, on: channel),
            requiresLeader: request.headers.first("grpc-metadata-hasleader")?.equals("true") == true, on: self)
        self.call = call
        if let timeout = request.headers.first("grpc-timeout") { call.setTimeout(timeout) }
        call.moveRun = request.headers.first("concord-move").flatMap { MoveDocument.run($0) }
        call.admit()
        if let reason = call.hold(requestBytes: request.body.count) { call.refuse(reason) }
        guard call.isOpen else { return }
        let parse = { @Sendable [body = request.body] in
            GatewayJSON.messages(of: method.request, in: body, isStream: method.hasRequestStream)
        }
        guard request.body.count > CallLimits.inlineJSONBytesMax else { return start(call, with: parse(), state) }
        guard !frontEnd.reads.isFull(for: call.channel) else { return call.refuse(.queue) }
        frontEnd.reads.append(call, { _ in parse }) { [self] parsed in
            call.withState { [self] state in start(call, with: parsed, state) }
        }
    }

    private func start(_ call: EtcdCall, with parsed: Result<[[UInt8]], GRPCStatus>, _ state: StateMachine) {
        switch parsed {
        case .failure(let status): call.end(status)
        case .success(let all) where call.method.hasRequestStream:
            messages = all[...]
            frontEnd.schedule(self)
        case .success(let all): call.start(SharedBytes(all[0]), state)
        }
    }

    /// Like `/readyz`, these need no token.
    private func answerProbe(_ request: HTTPRequest, _ state: StateMachine) {
        guard request.method == .get || request.method == .head else {
            return refuse(request, 405, GRPCStatus(.unimplemented, "concord: this route takes only GET"))
        }
        let page = EtcdProbe(request, gateway.member, state, frontEnd.settings)
        answer(page.status, Array(page.text.utf8), isHead: request.method == .head, isJSON: page.isJSON)
    }

    private func refuse(_ request: HTTPRequest, _ httpStatus: Int, _ status: GRPCStatus) {
        answer(httpStatus, GatewayJSON.document(status, isStream: false), isHead: request.method == .head)
    }

    // MARK: The response

    private func encode(_ response: Response, of call: EtcdCall) {
        let (type, isStream) = (call.method.response, call.method.hasResponseStream)
        guard response.size > CallLimits.inlineJSONBytesMax else {
            return write(GatewayJSON.document(response, of: type, isStream: isStream), isStream: isStream)
        }
        isEncoding = true
        // The document counts from now on, or more reads would be admitted than their documents have room for.
        let heldBytes = peakBytes(of: response)
        ledger.responseBytes += heldBytes
        frontEnd.reads.append(call, { _ in { GatewayJSON.document(response, of: type, isStream: isStream) } }) {
            [self] document in
            isEncoding = false
            ledger.responseBytes -= heldBytes
            if response.itemsCount > CallLimits.inlineItemsMax { gateway.discard(response) }
            write(document, isStream: isStream)
            frontEnd.schedule(self)
        }
    }

    /// Each document of a stream is a chunk of its own, since some clients parse chunk by chunk.
    private func write(_ document: [UInt8], isStream: Bool, status: Int = 200) {
        guard isStream else { return answer(status, document) }
        if !hasHead { beginStream(status) }
        if isChunked { channel.append(Array("\(String(document.count, radix: 16))\r\n".utf8)) }
        channel.append(document)
        if isChunked { channel.append([0x0D, 0x0A]) }
    }

    private func finish(_ status: GRPCStatus, isStream: Bool) {
        if status.code != .ok {
            write(
                GatewayJSON.document(status, isStream: isStream), isStream: isStream, status: status.httpStatus.number)
        }
        guard isStream else { return }
        if !hasHead { beginStream(200) }
        if isChunked { channel.append(Array("0\r\n\r\n".utf8)) }
        giveBack()
    }

    private func beginStream(_ status: Int) {
        hasHead = true
        channel.resetsIfCutShort = !isChunked
        writeHead(status) { $0.beginStream(isChunked: isChunked) }
    }

    private func answer(_ status: Int, _ document: [UInt8], isHead: Bool = false, isJSON: Bool = true) {
        writeHead(status, isJSON: isJSON) { $0.writeBodyLength(document.count) }
        if !isHead { channel.append(document) }
        giveBack()
    }

    private func writeHead(_ status: Int, isJSON: Bool = true, _ end: (inout ByteWriter) -> Void) {
        var head = ByteWriter(capacity: 192)
        head.writeStatusLine(status, keepAlive: staysOpen)
        let type: StaticString = isJSON ? "application/json" : "text/plain; charset=utf-8"
        head.writeHeader("Content-Type", type)
        head.writeHeader("Cache-Control", "no-store")
        head.writeHeader("X-Content-Type-Options", "nosniff")
        end(&head)
        channel.append(head.bytes)
    }

    private func giveBack() {
        gateway.handOver(channel, to: owner)
        if !staysOpen { channel.stage = .closing }
    }
}
