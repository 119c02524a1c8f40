/// Finds "did you mean" suggestions for mistyped names.
package enum NearestName {
    /// Returns the candidate closest to `name`, if the edit distance is at most two and less than half the length of
    /// the longer word. A shared prefix such as `check-` does not count towards that. Ties go to the first candidate.
    package static func of(_ name: String, among candidates: [String]) -> String? {
        var best: (name: String, distance: Int)?
        for candidate in candidates {
            let distance = distance(Array(name), Array(candidate))
            let shared = zip(name, candidate).prefix { $0 == $1 }.map(\.0).lastIndex(of: "-").map { $0 + 1 } ?? 0
            guard distance <= 2, distance * 2 < max(name.count, candidate.count) - shared else { continue }
            if distance < best?.distance ?? Int.max {
                best = (candidate, distance)
            }
        }
        return best?.name
    }

    /// Returns the candidate that begins most like `name`, however distant. A small edit distance comes first.
    package static func closest(to name: String, among candidates: [String]) -> String? {
        func rank(_ candidate: String) -> (Int, Int) {
            (-zip(name, candidate).prefix { $0 == $1 }.count, distance(Array(name), Array(candidate)))
        }
        return of(name, among: candidates) ?? candidates.min { rank($0) < rank($1) }
    }

    /// Returns the edit distance, counting insertions, deletions, substitutions and adjacent swaps (optimal string
    /// alignment). Words over 64 characters count as infinitely distant, which keeps the table small.
    package static func distance<Letter: Equatable>(_ a: [Letter], _ b: [Letter]) -> Int {
        guard a.count <= 64, b.count <= 64 else { return Int.max / 2 }
        var twoBack: [Int] = []
        var previous = Array(0...b.count)
        for i in a.indices {
            var row = [i + 1]
            for j in b.indices {
                var cost = min(previous[j + 1] + 1, row[j] + 1, previous[j] + (a[i] == b[j] ? 0 : 1))
                if i > 0, j > 0, a[i] == b[j - 1], a[i - 1] == b[j] {
                    cost = min(cost, twoBack[j - 1] + 1)
                }
                row.append(cost)
            }
            twoBack = previous
            previous = row
        }
        return previous[b.count]
    }
}
