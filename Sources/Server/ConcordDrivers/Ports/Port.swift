package import ConcordLinux

/// Sockets through which clients reach one front end. The event loop calls these in the order of their declaration.
package protocol Port: AnyObject {
    /// The most descriptors that the port may hold.
    var descriptorsMax: Int { get }
    /// 0 if the port has work that needs no further event.
    var nextDeadline: UInt64 { get }
    /// Whether any connection has input left over from an earlier turn.
    var hasRunnable: Bool { get }

    func tick()
    /// Lets the I/O threads read for the events of this turn.
    func receiveAhead(_ events: [ReadyDescriptor], scratch: borrowing ScratchBuffer)
    /// Continues with leftover input for a limited time.
    func runWaiting(scratch: borrowing ScratchBuffer, untilNanoseconds end: UInt64)
    func handle(_ event: ReadyDescriptor, scratch: borrowing ScratchBuffer)
    /// Continues TLS handshakes for a limited time. After a reload, it also checks all certificates again.
    func serveTLS(scratch: borrowing ScratchBuffer, isReloaded: Bool)
    /// Sends the output of this turn, and leaves the rest to the next if that takes longer than `budget`.
    func flush(scratch: borrowing ScratchBuffer, nanoseconds budget: UInt64?)
    /// Leaves new clients and datagrams with the kernel, or takes them again.
    func hold(_ isHeld: Bool)
    /// Refuses new clients from now on.
    func stopListening()
}

/// A port without connections needs only `handle`, `flush` and `hold`.
extension Port {
    package var descriptorsMax: Int { 0 }
    package var nextDeadline: UInt64 { .max }
    package var hasRunnable: Bool { false }

    package func tick() {}
    package func receiveAhead(_ events: [ReadyDescriptor], scratch: borrowing ScratchBuffer) {}
    package func runWaiting(scratch: borrowing ScratchBuffer, untilNanoseconds end: UInt64) {}
    package func serveTLS(scratch: borrowing ScratchBuffer, isReloaded: Bool) {}
    package func stopListening() {}
}
