package import ConcordAPI
package import ConcordState

/// The settings of Consul's API that are fixed at startup.
package struct ConsulSettings: Sendable {
    package var datacenter = "dc1"
    package var sessionMillisecondsMin: UInt64 = 10_000
    /// The node of a caller on the member's own machine.
    package var ownHost = "127.0.0.1"
    package var probeAllowList = ProbeAllowList.none
    /// A read starts again on the worker thread once it has done the work of encoding this many bytes, which takes about
    /// a millisecond. The simulator lowers this and `scanStride`.
    package var inlineBytes = 128 << 10
    /// What a read may take there beyond a few passes over the state: a few seconds.
    package var extraSteps = 60_000_000
    /// The events that are read between two looks at the clock.
    package var scanStride = 1000

    package init() {}

    /// Runs a read on the event loop.
    /// - Returns: `nil` if it has outgrown the turn.
    package func attempt<Value>(_ read: (inout StepBudget) throws -> Value) -> Value? {
        var budget = StepBudget(steps: StepBudget.unlimited, turnSteps: inlineBytes / StateLimits.scannedBytesPerStep)
        return try? read(&budget)
    }

    /// Runs a read beside the event loop.
    /// - Returns: `nil` if it has exceeded its limit.
    package func run<Value>(on state: StateMachine, bytesMax: Int = .max, _ read: (inout StepBudget) throws -> Value)
        -> Value?
    {
        var budget = StepBudget(steps: state.consulStepsMax(extra: extraSteps))
        budget.answerBytesMax = bytesMax
        return try? read(&budget)
    }

    /// The release of Consul that programs are told of. Whatever its clients send works, or is refused by name.
    static let version = "1.21.0"
}

/// The limits of the front end. `ConsulLimits` has those of the state.
enum ConsulCallLimits {
    /// The default and the longest `wait`, to which up to a sixteenth is added at random.
    static let waitMillisecondsMax: UInt64 = 300_000
    /// Blocked queries time out together at most this often, because finding them takes a pass over all.
    static let sweepMilliseconds: UInt64 = 20
    /// The rest of a port's connections are reserved for other requests.
    static let blockedMax = 8000
    static let sessionMillisecondsMax: UInt64 = 86_400_000
    /// A larger body is parsed on the worker thread.
    static let inlineBodyBytes = 32 << 10
    /// What a service, a node or a check costs besides its bytes, to be built or shown.
    static let stepsPerRecord = 40
    /// The same for a member or a machine in the list of those, which is built as a `GoJSON`.
    static let stepsPerMember = 300
    /// The overhead of a key in a reply.
    static let entryBytes = 256
    /// How often an agent reads what an alias check stands for.
    static let aliasMilliseconds: UInt64 = 2000
    static let jsonDepthMax = 16
    static let filterDepthMax = 32
    /// Consul has no pages, so a reply is built whole.
    static let replyBytesMax = 192 << 20
    /// A reply together with the instances that it is made from. With what its growth leaves behind, that is within the
    /// budget of responses.
    static let catalogReadBytesMax = 208 << 20
    /// Beyond this size, a reply gets room for the largest one. Only the pages that it fills take memory.
    static let growingReplyBytesMax = 8 << 20
    /// The replies that are kept for the next equal query while nobody waits for them.
    static let cachedRepliesMax = 10_000
    /// Otherwise, replies that nobody asks for again would make the memory grow for hours.
    static let cachedMillisecondsMax: UInt64 = 300_000
    static let auditedKeyBytesMax = 256
}
