// `/v1/moves`, for the nodes of the tree. The generator names too few moves to fill the table.

struct ModelMove {
    /// As it was sent, with the defaults.
    let document: JSON
    let reportedAt: Int

    var run: Int { document["run"]?.hexadecimal ?? 0 }
    var stage: String { document["stage"]?.string ?? "" }
    var isInward: Bool { document["direction"] == .string("in") }
    var holdsKeys: Bool { stage != (isInward ? "finished" : "copying") }
    /// The nodes that move with all below them, without the final slash.
    var tops: [String] { paths("prefixes") }

    func contains(_ path: String) -> Bool {
        tops.contains(where: path.isAtOrBelow) && !paths("spared").contains(where: path.isAtOrBelow)
    }

    func touches(_ path: String, andBelow: Bool) -> Bool {
        contains(path) || andBelow && tops.contains { $0.isBelow(path) }
    }

    func overlaps(_ other: ModelMove) -> Bool {
        tops.contains(where: other.contains) || other.tops.contains(where: contains)
    }

    private func paths(_ name: String) -> [String] {
        document[name]?.elements.map { String(($0.string ?? "").dropLast()) } ?? []
    }
}

extension ClusterModel {
    mutating func serveMoves(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        guard request.method == "PUT" else {
            let all = moves.sorted { $0.key < $1.key }.map { $1.document + ["reported_ms": $1.reportedAt] }
            return ModelReply(200, ["moves": all])
        }
        guard featureLevel >= 7 else { throw .problem("conflict", ["retryable": true]) }
        let defaults: JSON = ["spared": [String](), "peers": [String](), "position": 0, "note": ""]
        let document = defaults + request.body.without("replaces").without("min_revision")
        try report(
            ModelMove(document: document, reportedAt: wallMilliseconds), id: document["id"]?.hexadecimal ?? 0,
            replacing: request.body["replaces"]?.hexadecimal)
        while revision < request.body["min_revision"]?.number ?? 0 { commit() }
        return ModelReply(200, document)
    }

    private mutating func report(_ move: ModelMove, id: Int, replacing replaced: Int?) throws(ModelReply) {
        if let old = moves[id] {
            guard old.run != move.run else { return }
            let isLater = old.run >> 32 == move.run >> 32 && old.run < move.run
            guard isLater || replaced == old.run else { throw .problem("conflict") }
        } else if move.stage != "ended" {
            guard replaced == nil, move.run & 0xFFFF_FFFF == 1 else { throw .problem("conflict") }
        }
        moves[id] = nil
        guard move.stage != "ended" else { return }
        guard !moves.values.contains(where: { $0.holdsKeys && $0.overlaps(move) }) else { throw .problem("conflict") }
        if move.isInward || move.stage == "finished" { moves = moves.filter { !$1.tops.allSatisfy(move.contains) } }
        moves[id] = move
    }

    /// Refuses a run that is not the latest of a move that holds keys.
    func checkShownRun() throws(ModelReply) {
        guard shownRun == nil || moves.values.contains(where: { $0.holdsKeys && $0.run == shownRun }) else {
            throw .problem("conflict")
        }
    }

    /// Whether a move keeps the writer from this node.
    func isHeld(_ path: String, andBelow: Bool = false) -> Bool {
        moves.values.contains { $0.holdsKeys && $0.run != shownRun && $0.touches(path, andBelow: andBelow) }
    }
}

extension APIRequest {
    var shownRun: Int? { header("Concord-Move").flatMap { Int($0, radix: 16) }.flatMap { $0 == 0 ? nil : $0 } }
}

extension JSON {
    fileprivate var hexadecimal: Int? { string.flatMap { Int($0, radix: 16) } }
}
