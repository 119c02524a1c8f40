import ConcordBytes
import ConcordClient
import ConcordTestKit

/// Nodes that are only ever written together and with one value, so that any part of an answer shows as a part.
struct Shelf {
    static let path = "/shelf"
    static let paths = (10..<34).map { "\(path)/\($0)" }
    /// So many listings in one answer exceed a connection's output buffer.
    static let floodListingsCount = 110

    var isStocked = false
    /// Each write stays in the history, and so in every snapshot.
    var writesLeft = 6
    /// The answers beyond the output buffer that are still to be asked for, under faults and in the healed cluster.
    var floodsLeft: (faulty: Int, healed: Int)

    init(hasFloods: Bool) { floodsLeft = hasFloods ? (1, 1) : (0, 0) }

    /// JSON takes six bytes for each of the control characters, so that answers are larger than the log.
    static func value(_ stamp: UInt64) -> ConcordValue {
        ConcordValue("\(stamp)" + String(repeating: "\u{1}", count: 50) + "\(stamp)")
    }

    static func isWhole(_ nodes: [(path: String, value: ConcordValue?)]) -> Bool {
        let stamp = nodes.first?.value?.string.flatMap { UInt64($0.prefix { $0.isNumber }) }
        return nodes.map(\.path) == paths
            && stamp.map { stamp in nodes.allSatisfy { $0.value == value(stamp) } } == true
    }

    mutating func takeFlood(isHealed: Bool) -> Bool {
        guard isStocked, (isHealed ? floodsLeft.healed : floodsLeft.faulty) > 0 else { return false }
        if isHealed { floodsLeft.healed -= 1 } else { floodsLeft.faulty -= 1 }
        return true
    }
}

extension LibraryLedger {
    /// - Parameter mayBeEmpty: whether the answer may be from before the shelf was first written.
    mutating func expectWholeShelf(
        in nodes: [(path: String, value: ConcordValue?)], of answer: String, mayBeEmpty: Bool = false
    ) {
        let shelved = nodes.filter { $0.path.hasPrefix(Shelf.path + "/") }
        expect(
            mayBeEmpty && shelved.isEmpty || Shelf.isWhole(shelved),
            "\(answer) is handed over as whole, but has \(shelved.map(\.path)) of the shelf, or different values")
    }
}

extension LibraryProgram {
    /// Writes the shelf, or reads it in one of the ways whose answers come in several parts.
    func useShelf() async throws {
        let (writes, floods) = ledger.update { ledger in
            guard var shelf = ledger.shelf else { return (false, false) }
            defer { ledger.shelf = shelf }
            let writes = !shelf.isStocked || shelf.writesLeft > 0 && ledger.random.chance(percent: 30)
            if writes { shelf.writesLeft -= 1 }
            return (writes, !writes && shelf.takeFlood(isHealed: ledger.mustSucceed))
        }
        guard !writes else { return try await stockShelf() }
        switch floods ? 0 : below(4) {
        case 0: try await readShelf(times: floods ? Shelf.floodListingsCount : 2)
        case 1: try await watchShelf()
        default: try await listShelf()
        }
    }

    private func stockShelf() async throws {
        let value = Shelf.value(below(1_000_000))
        _ = try await client.transaction(then: Shelf.paths.map { .put($0, value, parents: true) })
        ledger.update { $0.shelf?.isStocked = true }
    }

    private func readShelf(times count: Int) async throws {
        let answer = try await client.transaction(then: Array(repeating: .list(Shelf.path, values: true), count: count))
        guard !answer.valuesOmitted else { return }
        ledger.update { ledger in
            ledger.expect(answer.results.count == count, "a transaction has \(answer.results.count) of its results")
            for result in answer.results {
                ledger.expectWholeShelf(in: result.nodes.map { ($0.path, $0.value) }, of: "a transaction")
            }
            if count == Shelf.floodListingsCount { ledger.reached.insert(.libraryFlooded) }
        }
    }

    private func watchShelf() async throws {
        for try await case .state(let nodes, _) in client.watch(Shelf.path, .subtree) {
            return ledger.update { $0.expectWholeShelf(in: nodes.map { ($0.path, $0.value) }, of: "a watch's state") }
        }
    }

    private func listShelf() async throws {
        var nodes: [ConcordNode] = []
        do {
            let options = ListOptions(values: true, pageSize: below(2) == 0 ? 5 : 1000)
            for try await node in client.list(Shelf.path, options) { nodes.append(node) }
        } catch {
            if !nodes.isEmpty { ledger.update { _ = $0.reached.insert(.libraryListingBrokeOff) } }
            // A short history may lose the revision between two pages, even in a healthy cluster.
            guard error.code == .compacted else { throw error }
            return
        }
        ledger.update { $0.expectWholeShelf(in: nodes.map { ($0.path, $0.value) }, of: "a listing") }
    }
}
