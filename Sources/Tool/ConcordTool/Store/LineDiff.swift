/// The line-by-line difference between two texts, by Myers' greedy algorithm.
package struct LineDiff {
    private typealias Line = ArraySlice<UInt8>

    private struct Edit {
        /// A space, `-` or `+`.
        let sign: Character
        let line: Line
        /// The number of lines of each text before this edit.
        let old: Int
        let new: Int
    }

    /// The search needs memory quadratic in the number of changed lines. Beyond this many, all lines count as changed.
    private static let changesMax = 2000
    private static let contextLines = 3

    private var edits: [Edit] = []

    package init(_ oldText: [UInt8], _ newText: [UInt8]) {
        let (old, new) = (Self.lines(of: oldText), Self.lines(of: newText))
        var (x, y) = (0, 0)
        for match in Self.matches(old, new) + [(old.count, new.count)] {
            edits += (x..<match.0).map { Edit(sign: "-", line: old[$0], old: $0, new: y) }
            edits += (y..<match.1).map { Edit(sign: "+", line: new[$0], old: match.0, new: $0) }
            if match.0 < old.count { edits.append(Edit(sign: " ", line: old[match.0], old: match.0, new: match.1)) }
            (x, y) = (match.0 + 1, match.1 + 1)
        }
    }

    /// The lines of the unified format, without the two file headers.
    package var hunks: [String] {
        var ranges: [Range<Int>] = []
        for index in edits.indices where edits[index].sign != " " {
            var range = (index - Self.contextLines..<index + Self.contextLines + 1).clamped(to: edits.indices)
            if let last = ranges.last, last.upperBound >= range.lowerBound {
                range = ranges.removeLast().lowerBound..<range.upperBound
            }
            ranges.append(range)
        }
        return ranges.flatMap(hunk)
    }

    private func hunk(_ range: Range<Int>) -> [String] {
        func span(after start: Int, without sign: Character) -> String {
            let count = edits[range].count { $0.sign != sign }
            return "\(count == 0 ? start : start + 1),\(count)"
        }
        let first = edits[range.lowerBound]
        var lines = ["@@ -\(span(after: first.old, without: "+")) +\(span(after: first.new, without: "-")) @@"]
        for edit in edits[range] {
            let isTerminated = edit.line.last == UInt8(ascii: "\n")
            lines.append(String(edit.sign) + String(decoding: edit.line.dropLast(isTerminated ? 1 : 0), as: UTF8.self))
            if !isTerminated { lines.append("\\ No newline at end of value") }
        }
        return lines
    }

    /// Splits a text into lines that keep their terminators.
    private static func lines(of text: [UInt8]) -> [Line] {
        text.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
            .map { text[$0.startIndex..<min($0.endIndex + 1, text.count)] }.filter { !$0.isEmpty }
    }

    /// Returns the positions of a longest common subsequence.
    private static func matches(_ old: [Line], _ new: [Line]) -> [(Int, Int)] {
        // `reach[changes][deletions]` is how far into `old` a path with these counts gets.
        var reach: [[Int]] = []
        func start(_ changes: Int, _ deletions: Int) -> (x: Int, isDeletion: Bool) {
            guard changes > 0 else { return (0, false) }
            let row = reach[changes - 1]
            let inserts = deletions == 0 || deletions < changes && row[deletions - 1] < row[deletions]
            return inserts ? (row[deletions], false) : (row[deletions - 1] + 1, true)
        }
        for changes in 0...changesMax {
            reach.append([])
            for var deletions in 0...changes {
                var x = start(changes, deletions).x
                let shift = changes - 2 * deletions
                while x < old.count, x + shift < new.count, old[x] == new[x + shift] { x += 1 }
                reach[changes].append(x)
                guard x >= old.count, x + shift >= new.count else { continue }
                var found: [(Int, Int)] = []
                for step in (0...changes).reversed() {
                    let (first, isDeletion) = start(step, deletions)
                    found += (first..<reach[step][deletions]).reversed().map { ($0, $0 + step - 2 * deletions) }
                    if isDeletion { deletions -= 1 }
                }
                return found.reversed()
            }
        }
        return []
    }
}
