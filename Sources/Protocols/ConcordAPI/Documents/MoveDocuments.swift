import ConcordBytes
package import ConcordModel

/// The body of `PUT /v1/moves`, its response, and an element of the list.
package struct MoveDocument: RequestDocument, Equatable, Sendable {
    package var id: String
    package var run: String
    package var direction: String
    package var stage: String
    package var prefixes: [String]
    package var spared: [String]?
    package var peers: [String]?
    package var position: UInt64?
    package var note: String?
    /// These two are only sent.
    package var replaces: String?
    package var minimumRevision: UInt64?
    /// This is only received.
    package var reportedMilliseconds: UInt64?

    /// The header with which a copy shows its run, in every protocol. With 0, it only reads or bridges catalogs.
    package static let headerName = "Concord-Move"

    package static var members: [String] {
        [
            "id", "run", "direction", "stage", "prefixes", "spared", "peers", "position", "note", "replaces",
            "min_revision",
        ]
    }

    private enum CodingKeys: String, CodingKey {
        case id, run, direction, stage, prefixes, spared, peers, position, note, replaces
        case minimumRevision = "min_revision"
        case reportedMilliseconds = "reported_ms"
    }

    package init(_ move: Move) {
        id = move.name
        run = MoveDocument.text(ofRun: move.run)
        direction = move.direction.name
        stage = "\(move.stage)"
        prefixes = move.prefixes.map(\.text)
        spared = move.spared.map(\.text)
        peers = move.peers
        position = move.position
        note = move.note
        if move.reportedAt > 0 { reportedMilliseconds = move.reportedAt }
    }

    package init(_ operation: MoveOperation) {
        self.init(operation.move)
        reportedMilliseconds = nil
        if operation.replaces > 0 { replaces = MoveDocument.text(ofRun: operation.replaces) }
        if operation.leastRevision > 0 { minimumRevision = operation.leastRevision }
    }

    package static func text(ofRun run: UInt64) -> String { String(run, radix: 16) }

    package static func run(_ text: some Collection<UInt8>) -> UInt64? {
        text.allSatisfy { $0.hexadecimalValue != nil } ? UInt64(String(decoding: text, as: UTF8.self), radix: 16) : nil
    }

    package func operation() throws(Problem) -> MoveOperation {
        guard let id = MoveDocument.run(id.utf8).flatMap(UInt32.init(exactly:)), let run = MoveDocument.run(run.utf8),
            let replaces = MoveDocument.run((replaces ?? "0").utf8), run > 0
        else { throw Problem(.invalidRequest, "id has up to 8 hexadecimal digits, and run and replaces up to 16") }
        guard let direction = Move.Direction.allCases.first(where: { $0.name == self.direction }),
            let stage = Move.Stage.allCases.first(where: { "\($0)" == self.stage })
        else {
            throw Problem(
                .invalidRequest, "direction is in or out, and stage copying, draining, closed, finished or ended")
        }
        var move = Move(id: id, direction, prefixes: try MoveDocument.parse(prefixes))
        move.run = run
        move.stage = stage
        move.spared = try MoveDocument.parse(spared ?? [])
        move.peers = peers ?? []
        move.position = position ?? 0
        move.note = note ?? ""
        move.reportedAt = reportedMilliseconds ?? 0
        guard move.isWellFormed, minimumRevision ?? 0 <= ZNodeLimits.raisedRevisionMax else {
            throw Problem(
                .invalidRequest,
                "a move has 1 to \(MoveLimits.prefixesMax) prefixes of one protocol, and of Consul's only consul:; it spares "
                    + "up to \(MoveLimits.sparedMax) paths, and has up to \(MoveLimits.peersMax) peers; min_revision is at most 2^48"
            )
        }
        return MoveOperation(move, replaces: replaces, leastRevision: minimumRevision ?? 0)
    }

    private static func parse(_ texts: [String]) throws(Problem) -> [KeyPrefix] {
        try texts.map { text throws(Problem) in
            guard let prefix = KeyPrefix(text: Array(text.utf8)) else {
                throw Problem(.invalidRequest, "a prefix is /PATH/, etcd:TEXT or consul:")
            }
            return prefix
        }
    }
}

/// The response to `GET /v1/moves`.
package struct MoveListDocument: Codable, Sendable {
    package var moves: [MoveDocument]

    package init(_ moves: [Move]) { self.moves = moves.map { MoveDocument($0) } }
}

extension Move {
    /// The id as operators see it.
    package var name: String { String(id, radix: 16) }

    package var peerName: String { scope == .etcd ? "etcd" : scope == .consul ? "Consul" : "ZooKeeper" }

    package var command: String { (direction == .inward ? "import-" : "export-") + peerName.lowercased() }

    /// Names the keys in a sentence.
    package var subject: String {
        prefixes.prefix(3).map { "'\($0.text)'" }.joined(separator: ", ") + (prefixes.count > 3 ? " and more" : "")
    }
}

extension Move.Direction {
    fileprivate var name: String { self == .inward ? "in" : "out" }
}

/// What an agent is to do with a request for Consul's keys or sessions.
package enum Passage: String, Sendable {
    /// There is no move of these keys.
    case none
    /// The members serve them.
    case own
    case pass
    /// New requests wait, and those that have been passed on may be answered.
    case drain
    case wait

    /// Tells it for any caller. A request that is not served gets `status`, with the same headers.
    package static let path: StaticString = "/v1/concord/move"
    package static let status = 421
    /// Has Consul's URLs. `MoveDocument.headerName` has the passage.
    package static let peersHeaderName = "Concord-Move-To"

    package init(_ move: Move?) {
        guard let move else {
            self = .none
            return
        }
        self =
            switch (move.direction, move.stage) {
            case (.inward, .copying), (.outward, .finished): .pass
            case (.inward, .draining): .drain
            default: move.holdsKeys ? .wait : .own
            }
    }
}
