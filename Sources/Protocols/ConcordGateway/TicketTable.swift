import ConcordBytes
import ConcordReplica

/// Names a request from its submission until it is delivered, refused or abandoned.
package struct Ticket: Hashable, Sendable {
    fileprivate static let slotBits: UInt64 = 20

    /// A serial number followed by the slot, so that a late reply cannot reach the slot's next request. Serial
    /// numbers start at 1, so a member's owner may use the ids below 2²⁰ for requests of its own.
    let id: RequestID

    /// A small number that no other current ticket has, for a `SlotTable`.
    package var slot: Int { Int(id.rawValue & (1 << Ticket.slotBits - 1)) }
}

/// What a request takes of the replica's capacity.
package struct RequestCost: Sendable {
    /// More than 1 if the request carries several writes of a client.
    package var count: Int
    package var bytes: Int

    package init(count: Int = 1, bytes: Int) {
        self.count = count
        self.bytes = bytes
    }
}

/// The requests of all front ends that have no reply yet.
struct TicketTable {
    struct Entry {
        let ticket: Ticket
        /// `nil` for the gateway's own read barriers.
        let owner: (any FrontEnd)?
        /// `nil` if the request bypasses admission.
        var cost: RequestCost?
        /// The request while it waits for admission. It is kept here so that a disconnect frees it.
        var queued: Indirect<ReplicaRequest>?
        var queuedMilliseconds: UInt64 = 0
    }

    private var entries = SlotTable<Entry>()
    private var slots = SlotAllocator()
    private var serial: UInt64 = 0

    mutating func issue(to frontEnd: (any FrontEnd)?, cost: RequestCost?) -> Ticket {
        let slot = slots.allocate()
        precondition(slot < 1 << Ticket.slotBits, "more requests are open than the connection limits allow")
        serial += 1
        let ticket = Ticket(id: RequestID(serial << Ticket.slotBits | UInt64(slot)))
        entries.insert(Entry(ticket: ticket, owner: frontEnd, cost: cost), at: slot)
        return ticket
    }

    func contains(_ ticket: Ticket) -> Bool {
        ticket.slot < entries.slots.count && entries.slots[ticket.slot]?.ticket == ticket
    }

    mutating func remove(_ ticket: Ticket) -> Entry? {
        guard contains(ticket) else { return nil }
        slots.release(ticket.slot)
        return entries.remove(at: ticket.slot)
    }

    mutating func enqueue(_ request: ReplicaRequest, _ ticket: Ticket) {
        entries.slots[ticket.slot]?.queued = Indirect(wrappedValue: request)
    }

    /// - Returns: the request with what remains of its timeout, or `nil` if it was abandoned.
    mutating func dequeue(_ ticket: Ticket, after milliseconds: UInt64) -> (ReplicaRequest, RequestCost)? {
        guard contains(ticket), let cost = entries.slots[ticket.slot]?.cost,
            var request = entries.slots[ticket.slot]?.queued.take()?.wrappedValue
        else { return nil }
        entries.slots[ticket.slot]?.queuedMilliseconds = milliseconds
        request.timeoutMilliseconds -= milliseconds
        return (request, cost)
    }
}
