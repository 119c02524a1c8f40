/// Tells the handler of `ConcordSequence.onStale` when a source falls behind, and when it has caught up.
struct Freshness: Sendable {
    private let handler: (@Sendable (Bool) -> Void)?
    private var hasBeenCurrent = false
    private var isCurrent = false
    private var isReportedStale = false

    init(_ handler: (@Sendable (Bool) -> Void)? = nil) { self.handler = handler }

    /// Whether somebody wants to know, so that a silent member must be noticed soon.
    var isObserved: Bool { handler != nil }

    /// The handler learns of this at the next `report`, when the reader has taken the element that makes it true.
    mutating func noteCurrent() {
        isCurrent = true
        hasBeenCurrent = true
    }

    mutating func noteStale() {
        isCurrent = false
        report()
    }

    mutating func report() {
        guard hasBeenCurrent, isReportedStale == isCurrent, !Task.isCancelled else { return }
        isReportedStale = !isCurrent
        handler?(isReportedStale)
    }

    /// Asks a stream for more frequent signs of life, if they are needed.
    /// - Returns: the silence after which the stream counts as dead.
    func pace(_ target: inout RequestTarget) -> Duration {
        guard isObserved else { return .milliseconds(ClientLimits.watchSilenceMilliseconds) }
        target.add("progress", "\(ClientLimits.viewPulseMilliseconds)ms")
        return ClientLimits.viewSilence
    }
}

extension ConcordError {
    /// Whether a view that has had its first element tries again after an error that a call would throw.
    var mayPassInView: Bool { isRefusal || status ?? 0 >= 500 }
}
