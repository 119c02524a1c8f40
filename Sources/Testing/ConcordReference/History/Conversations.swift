/// A client's end of a connection. It records what it receives, and leaves the transport to its owner.
package class Conversation {
    /// Why a member serves a connection little or nothing.
    package enum Flaw {
        case lacksTLS, isOneTooMany
    }

    /// No two connections of a run have the same one, so it identifies their lines in the audit log.
    package var address = ""
    package var flaw: Flaw?
    /// What the client has written, and its owner has yet to deliver.
    package var output: [UInt8] = []
    /// Set once the client has stopped reading for a while or ended its input, or the member has begun to stop.
    package var isHindered = false
    package private(set) var closed: Moment?
    private(set) var isClosedByMember = false
    /// What has broken the protocol.
    package internal(set) var violation: String?
    /// Whether the client has shut its side down.
    package var hasEndedOutput = false
    package var trace: ((String) -> Void)?

    package init() {}

    /// Whether a request has no complete response yet.
    package var isWaiting: Bool { false }

    package func receive(_ bytes: [UInt8], at moment: Moment) {}

    package func close(at moment: Moment, byMember: Bool) {
        guard closed == nil else { return }
        closed = moment
        isClosedByMember = byMember
    }
}

/// One request of the HTTP API, and what came of it.
package final class APICall {
    package let request: APIRequest
    package let sent: Moment
    /// The request before it on the same connection.
    let previous: APICall?
    unowned let conversation: HTTPConversation
    package fileprivate(set) var response: APIResponse?
    package fileprivate(set) var answered: Moment?
    fileprivate(set) var lines: [(document: JSON, moment: Moment)] = []
    fileprivate(set) var hasStreamEnded = false

    /// Where the checker has found the request in the log, and what the model replies there.
    var execution: (index: Int, reply: ModelReply)?
    /// The lowest index at which the request may have taken effect, once it has been checked.
    var position = 0

    fileprivate init(_ request: APIRequest, at moment: Moment, on conversation: HTTPConversation) {
        self.request = request
        sent = moment
        previous = conversation.calls.last
        self.conversation = conversation
    }

    /// When the member could begin with it.
    package var startedAt: Int { max(sent.time, previous.map { $0.answered?.time ?? .max / 2 } ?? 0) }
    package var asksDoctorBeyondLimit: Bool {
        request.template == "/v1/doctor" && conversation.flaw == .isOneTooMany && response != nil
    }
    /// When the client stopped waiting for the response.
    var ended: Moment { answered ?? conversation.closed ?? sent }
}

package final class HTTPConversation: Conversation {
    package private(set) var calls: [APICall] = []
    /// The number of calls with a complete response.
    private var endedCount = 0
    private var reader = ResponseReader()
    private let generator: RequestGenerator
    /// The body that waits for `100 Continue`.
    private var withheld: [UInt8]?

    package init(_ generator: RequestGenerator) { self.generator = generator }

    /// The oldest call without a complete response.
    package var current: APICall? { calls.dropFirst(endedCount).first }
    package override var isWaiting: Bool { current != nil }
    package var takesRequests: Bool { calls.last?.request.isLast != true && withheld == nil }

    package func send(_ request: APIRequest, at moment: Moment) -> APICall {
        var request = request
        if let flaw { request.expectRefusal(for: flaw) }
        trace?("asks \(request)")
        let call = APICall(request, at: moment, on: self)
        calls.append(call)
        generator.planErrands(after: call)
        if request.expectsContinue, request.isValid {
            output += request.head
            withheld = request.framedContent
        } else {
            output += request.bytes.dropLast(request.isCutShort ? 1 : 0)
        }
        return call
    }

    package override func receive(_ bytes: [UInt8], at moment: Moment) {
        reader.append(bytes)
        while violation == nil, let part = reader.next(for: current?.request) {
            switch (part, current) {
            case (.response(let response), let call?):
                trace?("gets \(response)")
                call.response = response
                call.answered = moment
                generator.learn(from: response, to: call.request)
                generator.planErrands(after: response, to: call)
                if !call.request.isStream || response.status != 200 { endedCount += 1 }
            case (.proceed, let call?):
                if !call.request.expectsContinue { violation = "100 Continue was not asked for" }
                if call === calls.last, !hasEndedOutput { output += withheld.take() ?? [] }
            case (.line(let document), let call?):
                trace?("reads \(document)")
                call.lines.append((document, moment))
            case (.endOfStream, let call?):
                call.hasStreamEnded = true
                endedCount += 1
            case (.malformed(let reason), _): violation = reason
            default: break
            }
        }
    }

    /// The member has sent everything, and ended the connection in order.
    package func endInput(at moment: Moment) {
        reader.hasEnded = true
        receive([], at: moment)
    }
}

extension APIRequest {
    fileprivate mutating func expectRefusal(for flaw: Conversation.Flaw) {
        let isProbe = ["/livez", "/readyz"].contains(template)
        let isMonitoring = ["/metrics", "/v1/doctor", "/v1/activity"].contains(template)
        let isUrgent = isProbe || isMonitoring || template.hasSuffix("keepalive")
        guard !isFatal, flaw == .isOneTooMany || !isProbe else { return }
        isFatal = true
        guard flaw == .lacksTLS || !isUrgent else { return }
        defect = flaw == .lacksTLS ? (400, "invalid_request") : (429, "overloaded")
        hint = nil
    }
}

/// One request of a ZooKeeper client, and what came of it.
final class ZooKeeperExchange {
    let request: ZooKeeperRequest
    let xid: Int
    let sent: Moment
    var reply: (packet: ZooKeeperPacket, moment: Moment)?
    /// Those that arrived since the previous reply.
    var notifications: [(packet: ZooKeeperPacket, moment: Moment)] = []
    /// What the model replies, if the request is in the log.
    var execution: ZooKeeperPacket?

    init(_ request: ZooKeeperRequest, xid: Int, at moment: Moment) {
        self.request = request
        self.xid = xid
        sent = moment
    }
}

package final class ZooKeeperConversation: Conversation {
    struct Session {
        let id: Int
        let password: [UInt8]
        let timeoutMilliseconds: Int
    }

    private(set) var calls: [ZooKeeperExchange] = []
    private var answeredCount = 0
    /// Those since the last reply.
    private(set) var notifications: [(packet: ZooKeeperPacket, moment: Moment)] = []
    /// The response to the first packet. Its id is 0 if the session has expired.
    private(set) var session: Session?
    private var input: [UInt8] = []
    /// The first call that the checker has not yet looked for in the log.
    var nextUnmatched = 0

    package override var isWaiting: Bool { answeredCount < calls.count }
    package var takesRequests: Bool { session?.id ?? 0 != 0 && calls.last?.request.isLast != true }
    package var callsCount: Int { calls.count }
    /// The password that the client has shown, which it does first or never.
    var credentials: String? {
        if case .auth("digest", let credentials) = calls.dropFirst().first?.request { credentials } else { nil }
    }
    var lastZxid: Int { calls.prefix(answeredCount).last?.reply?.packet.zxid ?? 0 }

    func send(_ request: ZooKeeperRequest, at moment: Moment) {
        trace?("asks \(request)")
        let special = ["ping": -2, "auth": -4, "setWatches": -8, "setWatches2": -8]
        calls.append(ZooKeeperExchange(request, xid: special[request.name] ?? calls.count, at: moment))
        output += request.bytes(xid: calls[calls.count - 1].xid)
    }

    package override func receive(_ bytes: [UInt8], at moment: Moment) {
        input += bytes
        while violation == nil, input.count >= 4, case let end = 4 + JuteCoding.number(input[..<4]), input.count >= end
        {
            guard end >= 20 else { return violation = "a packet is too short" }
            receive(packet: Array(input[4..<end]), at: moment)
            input.removeFirst(end)
        }
    }

    private func receive(packet bytes: [UInt8], at moment: Moment) {
        var packet = ZooKeeperPacket(xid: 0, zxid: 0)
        if session == nil, case .connect(_, _, let timeout, _) = calls[0].request {
            if bytes.count != (timeout == 700 ? 36 : 37) { violation = "the greeting has the wrong size" }
            session = Session(
                id: JuteCoding.number(bytes[8..<16]), password: Array(bytes.dropFirst(20).prefix(16)),
                timeoutMilliseconds: JuteCoding.number(bytes[4..<8]))
        } else {
            packet = ZooKeeperPacket(
                xid: JuteCoding.number(bytes[..<4]), zxid: JuteCoding.number(bytes[4..<12]),
                error: JuteCoding.number(bytes[12..<16]),
                body: Array(bytes[16...]))
        }
        trace?(answeredCount == 0 ? "gets session \(session?.id ?? 0)" : "gets \(packet)")
        if packet.xid == -1 { return notifications.append((packet, moment)) }
        guard isWaiting, calls[answeredCount].xid == packet.xid else { return violation = "a reply is out of order" }
        packet.xid = 0
        calls[answeredCount].reply = (packet, moment)
        swap(&calls[answeredCount].notifications, &notifications)
        answeredCount += 1
    }
}

/// A connection on which a monitoring tool sends one of ZooKeeper's four-letter words.
package final class CommandConversation: Conversation {
    let word: String
    let sent: Moment
    private(set) var answer: [UInt8] = []

    init(_ word: String, at moment: Moment) {
        self.word = word
        sent = moment
        super.init()
        output = word.bytes
    }

    package override var isWaiting: Bool { closed == nil }
    package override func receive(_ bytes: [UInt8], at moment: Moment) { answer += bytes }
}
