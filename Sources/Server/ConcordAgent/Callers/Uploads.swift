internal import ConcordAgentCore
internal import ConcordLinux

/// Bounds the memory for the bodies of large requests. When it is used up, one upload goes on and the others wait.
final class Uploads {
    private struct Upload {
        let connection: CallerConnection
        var bytes = 0
        /// The request has arrived, and is held until it has been answered.
        var isComplete = false
    }

    private let events: AgentEvents
    /// In the order in which they began.
    private var uploads: [Upload] = []
    /// The one that goes on while the others wait.
    private var chosen: CallerConnection?
    private var choosesNewest = false
    private var isTending = false

    init(_ events: AgentEvents) { self.events = events }

    func hold(_ bytes: Int, isComplete: Bool, on connection: CallerConnection) {
        let upload = Upload(connection: connection, bytes: bytes, isComplete: isComplete)
        if let position = uploads.firstIndex(where: { $0.connection === connection }) {
            uploads[position] = upload
        } else {
            uploads.append(upload)
            connection.onUploadEnd = { [self] in
                uploads.removeAll { $0.connection === connection }
                connection.isReadPaused = false
                pace()
            }
        }
        pace()
        if !exchange(&isTending, with: true) { tendLater() }
    }

    private func pace() {
        let total = uploads.reduce(0) { $0 + $1.bytes }
        let unfinished = uploads.filter { !$0.isComplete }.map(\.connection)
        if !unfinished.contains(where: { $0 === chosen }) { chosen = nil }
        let completeBytes = uploads.reduce(0) { $1.isComplete ? $0 + $1.bytes : $0 }
        if chosen == nil, completeBytes <= AgentLimits.uploadBytesMax {
            // The oldest alone would keep a newcomer waiting behind all that have stalled, and the newest alone starve others.
            choosesNewest.toggle()
            chosen = choosesNewest ? unfinished.last : unfinished.first
        }
        for upload in uploads {
            let goesOn = upload.isComplete || upload.connection === chosen
            upload.connection.isReadPaused = total > AgentLimits.uploadBytesMax && !goesOn
        }
    }

    private func tendLater() { events.after(AgentLimits.sweepMilliseconds) { [self] in tend() } }

    /// Closes the upload that keeps the others waiting, and gives the memory back after the last.
    private func tend() {
        guard !uploads.isEmpty else {
            isTending = false
            return ProcessEnvironment.releaseFreeMemory()
        }
        let unfinished = uploads.filter { !$0.isComplete }.map(\.connection)
        if unfinished.contains(where: \.isReadPaused) {
            let now = events.now
            for connection in unfinished where connection.hasStalled(now: now) { connection.close() }
        }
        tendLater()
    }
}
