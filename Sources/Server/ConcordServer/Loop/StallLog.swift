internal import ConcordDrivers

/// The recent stalls of the event loop, in which the process was kept from running or a turn took long.
package struct StallLog {
    /// Stalls do not overlap, so `harmMilliseconds / stallMilliseconds` bounds their number.
    private var stalls: [(endedAt: UInt64, milliseconds: UInt64)] = []
    private var idleSince = UInt64.max

    package init() {}

    /// - Parameter deadline: until when the loop had asked to sleep.
    package mutating func noteTurn(deadline: UInt64, began: UInt64, ended: UInt64) {
        let dueAt = min(began, max(deadline, idleSince))
        idleSince = ended
        guard ended >= dueAt + ServerLimits.stallMilliseconds else { return }
        stalls.removeAll { ended >= $0.endedAt + ServerLimits.harmMilliseconds }
        stalls.append((ended, ended - dueAt))
    }

    /// The part of its time that the member has lost, if that makes it limp.
    package func limpingPercent(now: UInt64) -> UInt64? {
        let recent = stalls.filter { now < $0.endedAt + ServerLimits.harmMilliseconds }.map(\.milliseconds)
        // One long pause beside two brief stalls is no limp.
        let third = ServerLimits.harmMilliseconds * ServerLimits.limpingPercent / 100 / UInt64(ServerLimits.harmsMin)
        let counted = recent.reduce(0) { $0 + min($1, third) }
        guard counted >= third * UInt64(ServerLimits.harmsMin) else { return nil }
        return min(100, recent.reduce(0, +) * 100 / ServerLimits.harmMilliseconds)
    }
}
