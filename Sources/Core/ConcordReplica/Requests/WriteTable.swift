import ConcordBytes
import ConcordModel
import ConcordRaft

/// A client write that this member has accepted but not yet answered.
struct PendingWrite {
    var request: RequestID
    var deadline: UInt64
    var command: EncodedCommand
    /// The number of sends that no leader has rejected. While it is nonzero, the write may take effect.
    var unsettledSends = 0
    /// When the write was last sent; `nil` while it waits to be sent.
    var sentAt: UInt64?
    /// Whether it waits for its turn on a full link, or among the costly writes.
    var isHeld = false
    /// How often the delay after a refusal has doubled.
    var retryDoublings: UInt8 = 0
    /// The earliest time to resend the write.
    var notBefore: UInt64 = 0

    fileprivate mutating func markSent(_ origin: Origin, now: UInt64) {
        command.setOrigin(origin)
        sentAt = now
        isHeld = false
        unsettledSends += 1
    }
}

/// Pending writes by sequence number, which counts up from a start of its own in each run. An answered write leaves a
/// hole until all earlier writes are answered too.
struct WriteTable {
    private var slots: [PendingWrite?] = []
    private var head = 0
    /// The sequence of `slots[head]`.
    private(set) var first: UInt64
    private(set) var count = 0
    private(set) var bytes = 0

    init(first: UInt64) { self.first = first }

    /// The next sequence to assign.
    var end: UInt64 { first + UInt64(slots.count - head) }
    /// The number of sequences from the oldest unanswered write to the newest write.
    var span: Int { slots.count - head }
    /// Every sequence up to this one is answered.
    var done: UInt64 { first - 1 }

    /// Adds a write and returns its sequence.
    mutating func append(_ write: consuming PendingWrite) -> UInt64 {
        let sequence = end
        count += 1
        bytes += write.command.waitingBytes
        slots.append(consume write)
        return sequence
    }

    subscript(sequence: UInt64) -> PendingWrite? {
        get {
            guard sequence >= first, sequence < end else { return nil }
            return slots[head + Int(sequence - first)]
        }
        set {
            guard sequence >= first, sequence < end else { return }
            slots[head + Int(sequence - first)] = newValue
        }
    }

    /// Returns the earliest time to send a write, or `nil` if it is answered, sent or held.
    func notBefore(ofUnsent sequence: UInt64) -> UInt64? {
        let slot = head + Int(sequence - first)
        return slots[slot]?.sentAt == nil && slots[slot]?.isHeld == false ? slots[slot]?.notBefore : nil
    }

    /// Marks a write as sent, updating its command's origin in place to avoid a copy.
    mutating func markSent(_ sequence: UInt64, _ origin: Origin, now: UInt64) {
        guard sequence >= first, sequence < end else { return }
        let slot = head + Int(sequence - first)
        slots[slot]?.markSent(origin, now: now)
    }

    /// Removes a write that is about to be answered.
    mutating func remove(_ sequence: UInt64) -> PendingWrite? {
        guard sequence >= first, sequence < end, let write = slots[head + Int(sequence - first)].take() else {
            return nil
        }
        count -= 1
        bytes -= write.command.waitingBytes
        while head < slots.count, case .none = slots[head] {
            head += 1
            first += 1
        }
        if head > 1024, head > slots.count / 2 {
            slots.discardFirst(head)
            head = 0
        }
        return write
    }
}
