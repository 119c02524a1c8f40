import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordState
import ConcordText

/// A response of Consul's API. An error is plain text.
struct ConsulReply: Error, Sendable {
    private(set) var response: ServiceResponse
    private(set) var contentHash: [UInt8]?

    private static let textHeaders = headers(type: "text/plain; charset=utf-8")
    private static let jsonHeaders = headers(type: "application/json")

    private static func headers(type: String) -> [UInt8] {
        Array("Content-Type: \(type)\r\nX-Content-Type-Options: nosniff\r\n".utf8)
    }

    init(_ status: Int, _ text: String = "") {
        response = ServiceResponse(
            status: status, headers: text.isEmpty ? [] : ConsulReply.textHeaders, body: Array(text.utf8))
    }

    init(json body: [UInt8], status: Int = 200) {
        response = ServiceResponse(status: status, headers: ConsulReply.jsonHeaders, body: body)
    }

    init(_ json: GoJSON, status: Int = 200) { self.init(json: json.encoded, status: status) }

    /// Adds to an object the hash with which a client waits for another content.
    init(hashing write: (inout ByteWriter) -> Void) {
        var writer = ByteWriter()
        write(&writer)
        let hash = Array(HexadecimalText.text(UInt64(truncatingIfNeeded: SipHash128.hash(writer.bytes))).utf8)
        writer.bytes.removeLast()
        writer.write(#","ContentHash":"#, string: hash)
        writer.writeRaw("}")
        self = ConsulReply(json: writer.bytes).adding("X-Consul-ContentHash", hash)
        contentHash = hash
    }

    /// A list that has been cut off at the limit is refused.
    init(list writer: ByteWriter, status: Int = 200) {
        self =
            writer.count <= ConsulCallLimits.replyBytesMax
            ? ConsulReply(json: writer.bytes, status: status) : .replyTooLarge
    }

    /// A value is never given a type that a browser would run.
    init(raw body: [UInt8]) {
        let type = UTF8Text.isValid(body) ? "text/plain; charset=utf-8" : "application/octet-stream"
        response = ServiceResponse(status: 200, headers: ConsulReply.headers(type: type), body: body)
    }

    var status: Int { response.status }

    func compressed(by compression: HTTPCompression, _ budget: inout StepBudget) throws -> ConsulReply {
        guard response.headers.starts(with: ConsulReply.jsonHeaders), response.isWorthCompressing else { return self }
        try budget.spendFromTurn(response.body.count / StateLimits.scannedBytesPerStep)
        var reply = self
        reply.response = compression.compressed(response)
        return reply
    }

    func adding(_ name: StaticString, _ value: [UInt8]) -> ConsulReply { adding { $0.writeHeader(name, value) } }

    /// Adds the headers of a read. Clients fail without them.
    func addingIndex(_ index: UInt64, leaderlessMilliseconds: UInt64?) -> ConsulReply {
        adding { writer in
            writer.writeHeader("X-Consul-Index", decimal: index)
            writer.writeHeader("X-Consul-KnownLeader", leaderlessMilliseconds == nil ? "true" : "false")
            writer.writeHeader("X-Consul-LastContact", decimal: leaderlessMilliseconds ?? 0)
        }
    }

    private func adding(_ write: (inout ByteWriter) -> Void) -> ConsulReply {
        var (reply, writer) = (self, ByteWriter(capacity: 256))
        writer.writeRaw(response.headers)
        write(&writer)
        reply.response.headers = writer.bytes
        return reply
    }
}

// Unavailability is 500 and never 503, with which Vault would give up its lock.
extension ConsulReply {
    static let ok = ConsulReply(200)
    static let noLeader = ConsulReply(500, "No cluster leader")
    static let outcomeUnknown = ConsulReply(500, "timed out; the write may or may not take effect")
    static let overloaded = ConsulReply(429, "nothing happened: this member has too many requests; send it again later")
    static let tooManyChecks = ConsulReply(
        400, "a service may have \(HealthLimits.checksPerInstanceMax) checks at most")
    static let replyTooLarge = ConsulReply(413, "the reply would be too large; ask for less at once")
    static let tooMuchWork = ConsulReply(
        413, "the reply would be too large, or the selections are too long for this much data; ask for less at once")

    static func bodyTooLarge(_ count: Int?) -> ConsulReply {
        ConsulReply(
            413,
            "Request body\(count.map { "(\($0) bytes)" } ?? "") too large, max size: \(ConsulLimits.valueBytesMax) bytes"
        )
    }

    /// Refuses a part of Consul that is left out.
    static func unsupported(_ what: String, status: Int = 400) -> ConsulReply {
        ConsulReply(status, "Concord does not support \(what)")
    }

    init(_ denial: AccessDenial, of principal: Principal) {
        switch denial {
        case .unauthenticated where [.token, .invalid].contains(principal.kind): self.init(403, "ACL not found")
        case .unauthenticated: self.init(403, "Permission denied: a token is needed")
        case .forbidden(let right): self.init(403, "Permission denied: the token needs \(right.text)")
        }
    }

    static let detached = ConsulReply(
        500, "Check 'serfHealth' is in critical state: the machine's agent is not attached")
    static let foreignMachine = ConsulReply(
        409, "an agent changes only its own machine's instances; send this request to a member")

    init(_ failure: RequestFailure, of principal: Principal) {
        switch failure {
        case .denied(let denial): self.init(denial, of: principal)
        case .overloaded: self = .overloaded
        case .outcomeUnknown: self = .outcomeUnknown
        case .noSpace: self.init(500, "nothing happened: the disks of the members are full")
        case .readOnly: self.init(500, "nothing happened: the members' states differ, so the cluster takes no writes")
        case .timeout, .lockTimeout, .transferRefused: self.init(500, "nothing happened: the request timed out")
        case .noLeader, .recovering, .diverged: self = .noLeader
        }
    }

    init(_ refusal: Refusal, of principal: Principal) {
        if let share = refusal.share {
            self.init(500, "nothing happened: " + share.refusalText)
            return
        }
        let limit = refusal.setting.map { "the setting \($0.name)" } ?? "the limit of \(refusal.number ?? 0)"
        switch refusal.code {
        case .unauthenticated: self.init(.unauthenticated, of: principal)
        case .forbidden: self.init(403, "Permission denied")
        case .featureLevelTooLow: self.init(500, "this needs a higher feature level: upgrade all members first")
        case .tooLarge: self.init(413, "nothing happened: the request is too large for \(limit)")
        case .limitExceeded where refusal.setting == nil && refusal.number == UInt64(HealthLimits.checksPerInstanceMax):
            self = .tooManyChecks
        case .overQuota: self.init(507, "nothing happened: " + refusal.quotaText)
        case .limitExceeded, .noSpace, .invalidRequest: self.init(500, "nothing happened, because of \(limit)")
        case .serviceRule where refusal.number == ServiceRule.instanceIsLeased.rawValue:
            self.init(500, "nothing happened: an instance of this name belongs to a lease of Concord's own API")
        case .serviceRule where refusal.number == ServiceRule.machineIsTaken.rawValue:
            self.init(
                409,
                "a machine of this name is alive at another address, or from another boot; unless that ends within "
                    + "its TTL, give each its own --name")
        case .serviceRule where refusal.number == ServiceRule.instanceIsForeign.rawValue: self = .foreignMachine
        case .serviceRule where refusal.number == ServiceRule.machineIsSilent.rawValue:
            self = .detached
        case .moveRule:
            self.init(409, "nothing happened: " + (MoveRule(rawValue: refusal.number ?? 0) ?? .takenOver).text)
        case .serviceRule: self.init(500, "nothing happened: the cluster has too many checks of this kind")
        default: self.init(500, "nothing happened: the request was refused as \(refusal.code)")
        }
    }
}
