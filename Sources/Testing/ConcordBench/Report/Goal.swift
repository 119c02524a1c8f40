import ConcordCommandLine

/// A measured figure and the bound that the project aims at. Most commands exit with 0 even if it is missed.
package struct Goal: Encodable, Sendable {
    package let name: String
    /// `nil` if the run produced no such figure.
    package let figure: Double?
    private let unit: String
    private var atMost: Double?
    private var atLeast: Double?
    /// `nil` without a figure, or if the run does not have the size for which the goal is stated.
    package private(set) var isMet: Bool?

    private enum CodingKeys: String, CodingKey {
        case name, figure, unit
        case atMost = "at_most"
        case atLeast = "at_least"
        case isMet = "met"
    }

    /// - Parameter applies: whether the run has the size for which the goal is stated.
    package init(_ name: String, _ figure: Double?, atMost bound: Double, _ unit: String, applies: Bool = true) {
        self.init(name, figure, unit)
        atMost = bound
        if applies { isMet = self.figure.map { $0 <= bound } }
    }

    package init(_ name: String, _ figure: Double?, atLeast bound: Double, _ unit: String, applies: Bool = true) {
        self.init(name, figure, unit)
        atLeast = bound
        if applies { isMet = self.figure.map { $0 >= bound } }
    }

    private init(_ name: String, _ figure: Double?, _ unit: String) {
        self.name = name
        // A ratio with an empty denominator is no figure, and JSON could not represent it.
        self.figure = figure.flatMap { $0.isFinite ? $0 : nil }
        self.unit = unit
    }

    /// Renders the goals as a Markdown table.
    package static func table(_ goals: [Goal]) -> String {
        var table = TextTable([("figure", .left), ("measured", .right), ("goal", .right), ("result", .left)])
        for goal in goals {
            let bound = goal.atMost.map { "≤ \(goal.text($0))" } ?? "≥ \(goal.text(goal.atLeast ?? 0))"
            let unjudged = goal.figure == nil ? "not measured" : "stated for another size"
            let result = goal.isMet.map { $0 ? "met" : "**missed**" } ?? unjudged
            table.append([goal.name, goal.figure.map(goal.text) ?? "-", bound, result])
        }
        return table.markdown()
    }

    private func text(_ value: Double) -> String {
        let isWhole = abs(value) >= 1000 || value == value.rounded()
        let number = isWhole ? NumberFormat.whole(value) : NumberFormat.text(value)
        return unit.isEmpty ? number : "\(number) \(unit)"
    }
}

/// A command's JSON document, with its goals and its command line as two more fields.
private struct GoalReport<Output: Encodable>: Encodable {
    private enum CodingKeys: String, CodingKey {
        case goals, command
    }

    let output: Output
    let goals: [Goal]

    func encode(to encoder: any Encoder) throws {
        try output.encode(to: encoder)
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(goals, forKey: .goals)
        try container.encode(Bench.commandLine, forKey: .command)
    }
}

extension Bench {
    /// Prints `output` as JSON or else `text`, together with the goals and the command line.
    func report(_ output: some Encodable, text: String, goals: [Goal]) {
        if isJSON { return print(BenchJSON.text(of: GoalReport(output: output, goals: goals))) }
        print(text)
        if !goals.isEmpty { print("\n\(Goal.table(goals))") }
        print("Command: `\(Bench.commandLine)`")
    }
}
