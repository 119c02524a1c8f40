import ConcordAPI

/// Options for listing nodes.
public struct ListOptions: Hashable, Sendable {
    /// Whether to list the whole subtree instead of only the direct children.
    public var recursive = false
    /// Whether to include the nodes' values.
    public var values = false
    /// The revision to list at; `nil` for the latest.
    public var revision: UInt64?
    /// The consistency of the first page. Later pages are read at the same revision.
    public var consistency = Consistency.linearizable
    /// The maximum number of nodes per page, from 1 to 1,000.
    public var pageSize = 1000

    /// Creates options. The defaults list the current direct children without their values.
    public init(
        recursive: Bool = false, values: Bool = false, revision: UInt64? = nil,
        consistency: Consistency = .linearizable, pageSize: Int = 1000
    ) {
        self.recursive = recursive
        self.values = values
        self.revision = revision
        self.consistency = consistency
        self.pageSize = pageSize
    }
}

/// One page of a listing.
public struct NodePage: Hashable, Sendable {
    /// The nodes, sorted bytewise by path.
    public let nodes: [ConcordNode]
    /// The revision that all pages of this listing show.
    public let revision: UInt64
    /// The cursor for the next page, valid on any member; `nil` on the last page.
    public let next: String?
    /// The revision and epoch of the responding member.
    public let position: ConcordPosition
}

extension ConcordClient {
    /// Returns the nodes below `path`. Pages are fetched on demand, all at the same revision.
    ///
    /// The sequence throws the same errors as `listPage`.
    public func list(_ path: String, _ options: ListOptions = ListOptions()) -> NodeSequence {
        NodeSequence(client: self, path: path, options: options)
    }

    /// Returns the number of children of `path`.
    /// - Parameter recursive: counts all descendants instead. `path` itself is not counted.
    /// - Throws: `notFound`, or a common error.
    public func count(_ path: String, recursive: Bool = false) async throws(ConcordError) -> UInt64 {
        var target = try RequestTarget(node: path)
        target.add("children")
        if recursive { target.add("recursive") }
        target.add("count")
        return try await read(target).decode(CountDocument.self).count
    }

    /// Fetches one page of a listing.
    /// - Parameter cursor: the previous page's `next`; `nil` for the first page.
    /// - Throws: `notFound`, `compacted` if the listing's revision has since been compacted, or a common error.
    public func listPage(
        _ path: String, _ options: ListOptions = ListOptions(), cursor: String? = nil
    ) async throws(ConcordError) -> NodePage {
        guard (1...1000).contains(options.pageSize) else {
            throw ConcordError(.invalidArgument, detail: "pageSize must be from 1 to 1,000")
        }
        var target = try RequestTarget(node: path)
        target.add("children")
        if options.recursive { target.add("recursive") }
        if options.values { target.add("values") }
        target.add("limit", "\(options.pageSize)")
        if let cursor {
            target.add("next", cursor)
        } else {
            target.add(options.consistency)
            if let revision = options.revision { target.add("revision", "\(revision)") }
        }
        let reply = try await read(target)
        let document =
            if let plain = NodeReader.read(listing: reply.body) { plain } else {
                try reply.decode(ListingDocument.self)
            }
        return NodePage(
            nodes: document.nodes.map(ConcordNode.init), revision: document.revision, next: document.next,
            position: reply.position)
    }
}

/// An asynchronous sequence of the nodes in a listing.
public struct NodeSequence: AsyncSequence, Sendable {
    /// A listed node.
    public typealias Element = ConcordNode
    /// The error thrown when a page cannot be fetched.
    public typealias Failure = ConcordError

    let client: ConcordClient
    let path: String
    let options: ListOptions

    /// Returns an iterator that starts a new listing.
    public func makeAsyncIterator() -> Iterator {
        Iterator(client: client, path: path, options: options)
    }

    /// An iterator that fetches pages on demand.
    public struct Iterator: AsyncIteratorProtocol {
        let client: ConcordClient
        let path: String
        let options: ListOptions
        private var page: [ConcordNode] = []
        private var position = 0
        private var next: String?
        private var isDone = false

        init(client: ConcordClient, path: String, options: ListOptions) {
            self.client = client
            self.path = path
            self.options = options
        }

        /// Returns the next node, or `nil` after the last one.
        public mutating func next(isolation actor: isolated (any Actor)?) async throws(ConcordError) -> ConcordNode? {
            try LeaseScope.requireValid()
            while position == page.count {
                guard !isDone else { return nil }
                let fetched = try await client.listPage(path, options, cursor: next)
                page = fetched.nodes
                position = 0
                next = fetched.next
                isDone = fetched.next == nil
            }
            defer { position += 1 }
            return page[position]
        }

        /// Returns the next node, or `nil` after the last one.
        public mutating func next() async throws(ConcordError) -> ConcordNode? {
            try await next(isolation: nil)
        }
    }
}
