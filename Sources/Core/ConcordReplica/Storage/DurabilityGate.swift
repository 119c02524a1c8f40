import ConcordBytes
import ConcordRaft

/// Holds each of Raft's messages until the log write that it reveals is durable.
struct DurabilityGate: Sendable {
    private(set) var durable = WriteSequence.zero
    /// Sorted by their writes, none of which is durable.
    private var held: [OutboundMessage] = []

    /// See `Replica.leftovers`.
    var overdueCount: Int { held.count { $0.after <= durable } }

    mutating func hold(_ outbound: OutboundMessage) {
        precondition(outbound.after > durable, "a message would wait for a write that has ended")
        if held.isEmpty { return held.append(outbound) }
        var position = held.count
        while position > 0, held[position - 1].after > outbound.after { position -= 1 }
        held.insert(outbound, at: position)
    }

    @inline(__always) mutating func open(through sequence: WriteSequence, into effects: inout ReplicaEffects) {
        durable = max(durable, sequence)
        var ready = 0
        while ready < held.count, held[ready].after <= durable {
            let receiver = held[ready].message.to
            effects.messages.append((receiver, .raft(held[ready].message)))
            ready += 1
        }
        held.discardFirst(ready)
    }

    mutating func dropAll() { held = [] }
}
