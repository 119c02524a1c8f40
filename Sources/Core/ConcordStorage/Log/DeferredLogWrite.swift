package import ConcordRaft

/// The part of a batch of writes that must wait until the next segment is ready.
package struct DeferredLogWrite: Equatable, Sendable {
    /// The remainder, which must be written before anything else. It has the batch's last sequence number.
    package let rest: LogWrite
    /// The batch is durable up to and including this write. `nil` if no write has completed.
    package let finished: WriteSequence?

    /// - Returns: `nil` if everything was written.
    init?(of writes: [LogWrite], base: LogPosition?, entries: ArraySlice<Entry>) {
        guard let last = writes.last, base != nil || !entries.isEmpty else { return nil }
        rest = LogWrite(sequence: last.sequence, hardState: nil, base: base, entries: Array(entries))
        // Entries that a base discards are never written, so earlier writes complete only once the base is durable.
        let first = base == nil ? entries.first?.index ?? .zero : .zero
        let done = base == nil ? writes.prefix { $0.entries.allSatisfy { $0.index < first } } : []
        finished = done.last?.sequence
    }
}
