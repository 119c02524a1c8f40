/// Finds a short dependency cycle, classifies its anomaly and describes it.
enum CycleAnomalies {
    /// The number of edges that the search may visit before it settles for the shortest cycle found so far.
    static let edgeVisitsMax = 20_000_000

    /// Prefers a cycle of data dependencies alone, which violates even plain serializability. Otherwise returns the
    /// shorter of the process-order cycle and the real-time cycle.
    static func simplestCycle(in graph: DependencyGraph) -> [DependencyGraph.Edge]? {
        if let found = simplestCycle(in: graph, with: []) { return found }
        let process = simplestCycle(in: graph, with: .process)
        let realTime = simplestCycle(in: graph, with: .realTime)
        guard let process, let realTime else { return process ?? realTime }
        return realTime.count < process.count ? realTime : process
    }

    private static func simplestCycle(
        in graph: DependencyGraph, with order: DependencyGraph.Kinds
    ) -> [DependencyGraph.Edge]? {
        let dependencies: [DependencyGraph.Kinds] = [
            .writeWrite, [.writeWrite, .writeRead], [.writeWrite, .writeRead, .readWrite],
        ]
        for dependency in dependencies {
            let kinds = dependency.union(order).union(.continuation)
            let components = graph.components(along: kinds).sorted { ($0.count, $0[0]) < ($1.count, $1[0]) }
            guard !components.isEmpty else { continue }
            var search = CycleSearch(graph, kinds, components)
            if dependency.contains(.readWrite), let single = search.shortest(readWriteMax: 1) { return single }
            return search.shortest(readWriteMax: .max)
        }
        return nil
    }

    static func anomaly(_ cycle: [DependencyGraph.Edge]) -> String {
        let kinds = cycle.reduce(DependencyGraph.Kinds()) { $0.union($1.kinds) }
        let readWrites = cycle.count { $0.kinds == .readWrite }
        let name =
            switch readWrites {
            case 0: kinds.contains(.writeRead) ? "G1c" : "G0"
            case 1: "G-single"
            default: "G2"
            }
        return name + (kinds.contains(.realTime) ? "-realtime" : kinds.contains(.process) ? "-process" : "")
    }

    static func violation(_ cycle: [DependencyGraph.Edge], in history: AppendHistory) -> HistoryViolation {
        var transactions: [Int] = []
        for edge in cycle { transactions += [edge.from] + witnesses(of: edge, in: history) }
        let named = NamedTransactions(transactions, history)
        let steps = cycle.map { edge in
            "\(sentence(edge, history, named)), so \(named.name(edge.from)) is before \(named.name(edge.to))"
        }
        return named.violation(
            "\(anomaly(cycle)): each of these comes before the next, and the last before the first: "
                + steps.joined(separator: "; "))
    }

    private static func sentence(_ edge: DependencyGraph.Edge, _ history: AppendHistory, _ named: NamedTransactions)
        -> String
    {
        let (from, to) = (named.name(edge.from), named.name(edge.to))
        if edge.kinds == .process { return "one process did \(from) and then \(to)" }
        if edge.kinds == .realTime { return "\(from) had completed before \(to) began" }
        guard history.lists.indices.contains(edge.list) else { return "\(from) came before \(to)" }
        let list = history.lists[edge.list]
        let order = list.order
        let name = list.name.label
        let unread = list.values.first { list.appends[$0]?.transaction == edge.to && !order.contains($0) }
        let appended = order.indices.contains(edge.place) ? order[edge.place] : unread ?? .null
        let last = order.indices.contains(edge.place) ? order[..<edge.place].last : order.last
        switch edge.kinds {
        case .writeRead: return "\(from) appended \(appended.label) to \(name) before \(to) read it"
        case .writeWrite:
            return "\(from) appended \(last?.label ?? "nothing") to \(name) before \(to) appended \(appended.label)"
        default:
            let seen = last.map { "ending with \($0.label)" } ?? "empty"
            return "\(from) read \(name) \(seen), without the \(appended.label) that \(to) appended"
        }
    }

    /// Returns the transaction whose read proves `edge`, for the edge kinds that need such a witness.
    private static func witnesses(of edge: DependencyGraph.Edge, in history: AppendHistory) -> [Int] {
        guard edge.kinds == .writeWrite || edge.kinds == .readWrite, history.lists.indices.contains(edge.list)
        else { return [] }
        let list = history.lists[edge.list]
        guard edge.place >= 0 else {
            // No read observed this append, but it is known to have committed. The longest read shows the append that
            // precedes it.
            return list.longest.map { [list.reads[$0].transaction] } ?? []
        }
        return list.reads.first { $0.list.count > edge.place }.map { [$0.transaction] } ?? []
    }
}

/// Finds the shortest cycle in a graph's components, with a breadth-first search from each transaction.
private struct CycleSearch {
    private let graph: DependencyGraph
    private let kinds: DependencyGraph.Kinds
    private let components: [[Int]]
    private var componentOf: [Int]
    private var edgeVisits = 0
    /// For each search state, the round that last reached it and the edge that led to it.
    private var reachedIn: [Int]
    private var reachedBy: [Int]
    private var round = 0

    init(_ graph: DependencyGraph, _ kinds: DependencyGraph.Kinds, _ components: [[Int]]) {
        self.graph = graph
        self.kinds = kinds
        self.components = components
        componentOf = [Int](repeating: -1, count: graph.nodes)
        for (number, members) in components.enumerated() {
            for member in members { componentOf[member] = number }
        }
        reachedIn = [Int](repeating: -1, count: 2 * graph.nodes)
        reachedBy = reachedIn
    }

    /// The shortest cycle with at most `readWriteMax` (one, or any number) read-write edges.
    mutating func shortest(readWriteMax: Int) -> [DependencyGraph.Edge]? {
        edgeVisits = 0
        var best: [DependencyGraph.Edge]?
        for members in components {
            for start in members where start < graph.firstAuxiliaryNode {
                if edgeVisits > CycleAnomalies.edgeVisitsMax { return best }
                let lengthMax = best.map { $0.count - 1 } ?? .max
                if let cycle = cycle(through: start, lengthMax, isSingle: readWriteMax == 1) { best = cycle }
                if best?.count == 2 { return best }
            }
        }
        return best
    }

    private mutating func cycle(through start: Int, _ lengthMax: Int, isSingle: Bool) -> [DependencyGraph.Edge]? {
        round += 1
        // A state is `2 * node`, plus 1 once the path has used its single allowed read-write edge.
        var level = [start * 2]
        var length = 0
        reachedIn[start * 2] = round
        reachedBy[start * 2] = -1
        while !level.isEmpty && length < lengthMax {
            var next: [Int] = []
            var at = 0
            while at < level.count {
                let state = level[at]
                at += 1
                for index in graph.out(of: state / 2) {
                    edgeVisits += 1
                    let edge = graph.edges[index]
                    guard !edge.kinds.isDisjoint(with: kinds), componentOf[edge.to] == componentOf[start]
                    else { continue }
                    let isReadWrite = isSingle && edge.kinds == .readWrite
                    if isReadWrite && state % 2 == 1 { continue }
                    let reached = edge.to * 2 + (isReadWrite ? 1 : state % 2)
                    if edge.to == start { return way(to: state, last: index) }
                    guard reachedIn[reached] != round else { continue }
                    reachedIn[reached] = round
                    reachedBy[reached] = index
                    // Auxiliary nodes do not count towards the length, so they stay on the current level.
                    if edge.to >= graph.firstAuxiliaryNode { level.append(reached) } else { next.append(reached) }
                }
            }
            level = next
            length += 1
        }
        return nil
    }

    /// Returns the path from the start to `state`, followed by `last`, with auxiliary nodes collapsed.
    private func way(to state: Int, last: Int) -> [DependencyGraph.Edge] {
        var indices = [last]
        var state = state
        while reachedBy[state] >= 0 {
            let index = reachedBy[state]
            indices.append(index)
            let edge = graph.edges[index]
            state = edge.from * 2 + (edge.kinds == .readWrite ? 0 : state % 2)
        }
        var cycle: [DependencyGraph.Edge] = []
        for index in indices.reversed() {
            let edge = graph.edges[index]
            if edge.from < graph.firstAuxiliaryNode {
                cycle.append(edge)
            } else if !cycle.isEmpty {
                cycle[cycle.count - 1].to = edge.to
            }
        }
        return cycle
    }
}
