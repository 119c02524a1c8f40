/// Identifies a write and the member that submitted it to the leader. This lets the member resend the write safely and
/// match the outcome to its pending request when the entry is applied.
package struct Origin: Equatable, Sendable {
    /// The member's 128-bit id.
    package var member: UInt128
    /// The member's boot counter, which keeps sequence numbers from before and after a restart distinct.
    package var boot: UInt64
    /// Counts from 1 within each boot.
    package var sequence: UInt64
    /// All writes up to and including this sequence number have been answered and will not be resent.
    package var done: UInt64

    package init(member: UInt128, boot: UInt64, sequence: UInt64, done: UInt64) {
        self.member = member
        self.boot = boot
        self.sequence = sequence
        self.done = done
    }
}

/// The contents of the `Concord-Client` header, which gives client libraries exactly-once writes.
package struct ClientRequestID: Equatable, Sendable {
    package var client: UInt128
    package var sequence: UInt64
    package var done: UInt64

    package init(client: UInt128, sequence: UInt64, done: UInt64) {
        self.client = client
        self.sequence = sequence
        self.done = done
    }
}

/// Identifies retries of the same request.
package enum IdempotencyToken: Equatable, Sendable {
    case none
    case client(ClientRequestID)
    /// `Idempotency-Key`: 1 to 128 bytes.
    case key([UInt8])
}

/// A request to change the state, as stored in the log.
package struct Command: Equatable, Sendable {
    package var origin: Origin?
    package var retry: IdempotencyToken
    /// The bytes of the caller's `Principal`; always empty below feature level 3.
    package var principal: [UInt8]
    /// Set on commands issued by the leader itself, which take effect only in an entry of this term.
    package var requiredEpoch: Epoch?
    /// The feature level active on the member that created the command. It never exceeds the level at apply time,
    /// because everything that member had applied precedes the command in the log.
    package var featureLevel: UInt16
    /// Milliseconds since 1970 on the proposing member, for display only.
    package var wallMilliseconds: UInt64
    /// The write's fencing tokens. All are checked, even those that no guard requires.
    package var tokens: [LockToken]
    package var operation: Operation
}

extension Command {
    package init(
        operation: Operation, origin: Origin? = nil, retry: IdempotencyToken = .none, principal: [UInt8] = [],
        requiredEpoch: Epoch? = nil, featureLevel: UInt16 = ModelLimits.initialFeatureLevel,
        wallMilliseconds: UInt64 = 0, tokens: [LockToken] = []
    ) {
        self.init(
            origin: origin, retry: retry, principal: principal, requiredEpoch: requiredEpoch,
            featureLevel: featureLevel,
            wallMilliseconds: wallMilliseconds, tokens: tokens, operation: operation)
    }
}
