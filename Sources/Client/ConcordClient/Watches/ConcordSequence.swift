/// An endless asynchronous sequence of updates, such as node changes, lock holders or service instances.
///
/// Elements are produced on demand, and the sequence fails over to the next member automatically. An unreachable
/// cluster is an error before the first element, as for any call. After that, the sequence waits out outages and
/// refusals of any length. Each `for` loop opens its own stream, which closes when the loop exits.
public struct ConcordSequence<Element: Sendable>: AsyncSequence, Sendable {
    /// The error that terminates the sequence.
    public typealias Failure = ConcordError

    private let makeSource: @Sendable (Freshness) -> any ElementSource<Element>
    private var staleHandler: (@Sendable (Bool) -> Void)?

    init(_ makeSource: @escaping @Sendable (Freshness) -> any ElementSource<Element>) {
        self.makeSource = makeSource
    }

    /// Returns the same sequence, which also tells when its latest element may be out of date.
    ///
    /// `handler` gets `true` when an outage or a refusal begins, and `false` once the loop has caught up. It is called
    /// after the first element, in the loop's task while that waits for the next. A member that falls silent is noticed
    /// within six seconds.
    public func onStale(_ handler: @escaping @Sendable (_ isStale: Bool) -> Void) -> ConcordSequence {
        var sequence = self
        sequence.staleHandler = { [earlier = staleHandler] isStale in
            earlier?(isStale)
            handler(isStale)
        }
        return sequence
    }

    /// Returns an iterator over a new stream.
    public func makeAsyncIterator() -> Iterator {
        Iterator(source: makeSource(Freshness(staleHandler)))
    }

    /// An iterator over one stream.
    public struct Iterator: AsyncIteratorProtocol {
        var source: any ElementSource<Element>

        /// Waits for the next element. Never returns `nil`.
        public mutating func next(isolation actor: isolated (any Actor)?) async throws(ConcordError) -> Element? {
            try LeaseScope.requireValid()
            let element = try await source.next()
            try LeaseScope.requireValid()
            return element
        }

        /// Waits for the next element. Never returns `nil`.
        public mutating func next() async throws(ConcordError) -> Element? {
            try await next(isolation: nil)
        }
    }
}

/// Produces the elements of one stream.
protocol ElementSource<Element>: Sendable {
    associatedtype Element: Sendable

    mutating func next() async throws(ConcordError) -> Element
}
