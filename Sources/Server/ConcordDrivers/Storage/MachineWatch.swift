internal import ConcordAPI
package import ConcordLinux
internal import ConcordModel
package import ConcordReplica
internal import Synchronization

/// Measures the member's memory and disk once a second, on threads that a hung disk may hold up.
///
/// Until the member has caught up, it also ends the process just before its memory runs out. The kernel would end it
/// a moment later without a word, and again at every start.
package final class MachineWatch: Sendable {
    private let directory: Directory
    private let chosenMemory: UInt64?
    private let readings: Mailbox<Vitals>
    /// About what the state and its history take; 0 once the member has caught up.
    private let expectedBytes = Atomic(Setting.historyBytesMax.defaultValue)
    /// It is never signalled, and only used to sleep.
    private let pause: Wakeup

    /// - Parameter memory: the limit in place of the control group's; 0 for none.
    package init(directory path: String, memory: UInt64?, waking wakeup: Wakeup, log: Logger) throws(SystemError) {
        directory = try Directory(path)
        chosenMemory = memory
        readings = Mailbox(waking: wakeup)
        pause = try Wakeup()
        readings.post(measure())
        _ = try Thread.start(name: "machine") { [self] in
            while true {
                _ = pause.wait(milliseconds: ServerLimits.vitalsMilliseconds)
                readings.post(measure())
            }
        }
        guard let limit = memoryLimit else { return }
        try Thread.start(name: "memory") { [self] in guardStart(within: limit, log: log) }.detach()
    }

    /// Returns the newest measurement, if there has been one since the last call.
    package func takeReading() -> Vitals? { readings.hasValues ? readings.takeAll().last : nil }

    /// Tells how large the state and its history are going to be.
    package func expect(bytes: UInt64) {
        if expectedBytes.load(ordering: .relaxed) > 0 { expectedBytes.store(max(bytes, 1), ordering: .relaxed) }
    }

    package func size(ofFile name: String) -> UInt64 { directory.allocatedBytes(of: name) }

    package func noteCaughtUp() { expectedBytes.store(0, ordering: .relaxed) }

    private var memoryLimit: UInt64? {
        let limit = chosenMemory.map { $0 == 0 ? nil : $0 } ?? MachineMemory.limit()
        return limit.map { min($0, MachineMemory.total ?? $0) }
    }

    private func measure() -> Vitals {
        var vitals = Vitals()
        let limit = memoryLimit
        if limit != nil { vitals.flags = .hasMemoryLimit }
        vitals.memoryBytes = limit ?? MachineMemory.total ?? 0
        vitals.residentBytes = UInt64(ProcessEnvironment.residentBytes)
        if let free = try? directory.freeBytes() { vitals.diskFreeBytes = min(free, CapacityLimits.bytesMax) }
        for name in (try? directory.list()) ?? [] { vitals.diskUsedBytes += directory.allocatedBytes(of: name) }
        return vitals
    }

    private func guardStart(within limit: UInt64, log: Logger) {
        while case let expected = expectedBytes.load(ordering: .relaxed), expected > 0 {
            guard ProcessEnvironment.residentBytes < limit / 100 * 92 else {
                let needed = SizeText.text(max(Vitals.memory(forRoom: expected), limit / 2 * 3))
                log.error(
                    "memory_too_small",
                    [
                        ("reason", "this member's data does not fit into its \(SizeText.text(limit)) of memory"),
                        ("advice", "give it \(needed), in its container, its unit's MemoryMax= or --memory"),
                    ])
                log.flush(milliseconds: 500)
                ProcessEnvironment.exitNow(code: ServerExit.configuration.rawValue)
            }
            _ = pause.wait(milliseconds: ServerLimits.startMemoryCheckMilliseconds)
        }
    }
}
