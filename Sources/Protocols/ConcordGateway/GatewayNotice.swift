package import ConcordModel

/// A line for the member's log or audit log.
package enum GatewayNotice: Sendable {
    case audit(AuditEntry)
    case slowRequest(SlowRequest)
    /// A connection was closed for a reason that its protocol cannot tell the client. `event` names the protocol.
    case clientDropped(event: StaticString, address: String, reason: String)
    /// Many frameworks swallow this error, and their service is then missing without a word.
    case registrationRefused(address: String, reason: String)
    case loginRefused(address: String, reason: String)
    /// The keys of a login rule could not be read.
    case issuerSilent(url: String, reason: String)
    /// - Parameter abortReason: `nil` if the whole backup was sent.
    case backupEnded(bytes: UInt64, milliseconds: UInt64, abortReason: String?)
}

/// A change, or a request that was refused because of who sent it. It has names, but no values or secrets.
package struct AuditEntry: Sendable {
    package let principal: Principal
    package var address: String?
    package let method: String
    package let path: String
    /// The caller's token when the request arrived.
    package var tokenID: [UInt8]?
    /// `ok`, `unknown`, or the protocol's name for an error.
    package var result = "ok"
    package var isDenial = false
    package var revision: Revision?
    /// What the path does not tell. Each detail gets a line of its own.
    package var details: [String] = []

    package init(principal: Principal, on channel: Channel, method: String, path: String) {
        self.init(principal: principal, from: channel.origin.address, method: method, path: path)
    }

    init(principal: Principal, from address: String?, method: String, path: String) {
        self.principal = principal
        self.address = address
        self.method = method
        self.path = path
    }
}

package struct SlowRequest: Sendable {
    package let method: String
    package let path: String
    /// An HTTP status, or the name of the result in a protocol that has none.
    package var status: Int?
    package var result: String?
    package internal(set) var address: String?
    package internal(set) var milliseconds: UInt64 = 0
    package internal(set) var queuedMilliseconds: UInt64 = 0
    /// The slow requests of the same route since its last line.
    package internal(set) var repeatedCount: UInt64 = 0

    package init(method: String, path: String, status: Int? = nil, result: String? = nil) {
        self.method = method
        self.path = path
        self.status = status
        self.result = result
    }
}
