/// The operations in a history that concern one ZooKeeper session.
struct SessionHistory {
    struct Node {
        var name: HistoryValue
        var create: RecordedOperation
        var connection: Int64
        /// The revision of its creation, if that was acknowledged.
        var revision: Int64?
        /// Of the listings that show it, the one that returned first.
        var firstSighting: RecordedOperation?

        /// The first completed operation that proves that the node was created.
        var proof: RecordedOperation? {
            guard revision != nil, create.returned < firstSighting?.returned ?? .max else { return firstSighting }
            return create
        }
    }

    /// A listing that shows at least one of the session's nodes.
    struct Sighting {
        var list: RecordedOperation
        /// Indices into `nodes`.
        var shown: Set<Int>
    }

    var name: HistoryValue
    var directory: HistoryValue
    /// The negotiated timeout, in nanoseconds.
    var timeout: Int64
    /// Everything that was sent for the session, in invocation order.
    var requests: [RecordedOperation]
    /// In the order sent.
    var nodes: [Node] = []
    /// By the position of the listing's invocation.
    var sightings: [Int: Sighting] = [:]
}

/// The sessions of a history, and the listings of their directories.
struct SessionHistories {
    /// In the order opened.
    private(set) var sessions: [SessionHistory] = []
    /// The answered listings of each directory, in invocation order.
    private(set) var lists: [HistoryValue: [RecordedOperation]] = [:]
    /// The time from which the cluster was healthy until the end of the history.
    private(set) var healed: RecordedOperation?
    /// The first listing of a node that nobody had tried to create.
    private(set) var phantom: HistoryViolation?
    private var indices: [HistoryValue: Int] = [:]
    /// By directory and name.
    private var owners: [[HistoryValue]: (session: Int, node: Int)] = [:]

    /// Timestamps are limited to about ±70 years so that their sums fit in 64 bits.
    private static let times = -Int64(1 << 61)...Int64(1 << 61)

    init(_ operations: [RecordedOperation]) throws(MalformedHistory) {
        let ordered = operations.filter { $0.function.hasPrefix("session-") && $0.outcome != .fail }
            .sorted { $0.invoked < $1.invoked }
        for operation in ordered {
            let needed = [operation.invokedTime, operation.returnedTime ?? (operation.outcome == .ok ? nil : 0)]
            guard needed.allSatisfy({ $0.map(Self.times.contains) ?? false }) else {
                throw MalformedHistory("\(operation.function) at \(operation.invoked) has no valid time")
            }
            switch operation.function {
            case "session-open": try open(operation)
            case "session-resume", "session-ping", "session-close": try request(operation, of: operation.key)
            case "session-create": try create(operation)
            case "session-list":
                if let session = operation.argument["session"] { try request(operation, of: session) }
            case "session-healed": healed = healed ?? operation
            default: throw MalformedHistory("there is no function \(operation.function)")
            }
        }
        for operation in ordered where operation.function == "session-list" && operation.isAcknowledged {
            try list(operation)
        }
    }

    private mutating func open(_ operation: RecordedOperation) throws(MalformedHistory) {
        guard operation.outcome == .ok else { return }
        let milliseconds = try operation.requireInteger("timeout_ms", operation.result["timeout_ms"])
        guard let name = operation.result["session"], let directory = operation.argument["directory"],
            indices[name] == nil, (1...Int64(Int32.max)).contains(milliseconds)
        else {
            throw MalformedHistory(
                "the session opened at \(operation.invoked) needs a new ID, a directory and a valid timeout")
        }
        indices[name] = sessions.count
        sessions.append(
            SessionHistory(name: name, directory: directory, timeout: milliseconds * 1_000_000, requests: [operation]))
    }

    /// - Returns: the index of the session.
    @discardableResult
    private mutating func request(_ operation: RecordedOperation, of session: HistoryValue?) throws(MalformedHistory)
        -> Int
    {
        guard let index = session.flatMap({ indices[$0] }) else {
            throw MalformedHistory("\(operation.function) at \(operation.invoked) names no session that was opened")
        }
        if operation.function == "session-resume" {
            _ = try operation.requireInteger("connection", operation.argument["connection"])
        }
        sessions[index].requests.append(operation)
        return index
    }

    private mutating func create(_ operation: RecordedOperation) throws(MalformedHistory) {
        let index = try request(operation, of: operation.key)
        let connection = try operation.requireInteger("connection", operation.argument["connection"])
        let revisions = operation.result["revisions"]?.list ?? []
        guard let names = operation.argument["names"]?.list, revisions.count <= names.count else {
            throw MalformedHistory("\(operation.function) at \(operation.invoked) has too few names")
        }
        for (position, name) in names.enumerated() {
            let owner = (index, sessions[index].nodes.count)
            guard owners.updateValue(owner, forKey: [sessions[index].directory, name]) == nil else {
                throw MalformedHistory("the node \(name.label) is created twice")
            }
            let revision =
                position < revisions.count ? try operation.requireInteger("revisions", revisions[position]) : nil
            sessions[index].nodes.append(
                SessionHistory.Node(name: name, create: operation, connection: connection, revision: revision))
        }
    }

    private mutating func list(_ operation: RecordedOperation) throws(MalformedHistory) {
        let directory = try operation.requireKey()
        guard let names = operation.result["names"]?.list else {
            throw MalformedHistory("\(operation.function) at \(operation.invoked) has no names")
        }
        lists[directory, default: []].append(operation)
        for name in names {
            guard let (session, node) = owners[[directory, name]],
                sessions[session].nodes[node].create.invoked < operation.returned
            else {
                phantom = phantom ?? .of("the node \(name.label) was listed, but nobody had created it", [operation])
                continue
            }
            sessions[session].sightings[operation.invoked, default: .init(list: operation, shown: [])].shown
                .insert(node)
            if operation.returned < sessions[session].nodes[node].firstSighting?.returned ?? .max {
                sessions[session].nodes[node].firstSighting = operation
            }
        }
    }
}
