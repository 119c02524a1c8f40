/// A plain-text table. Each column is as wide as its widest cell, and columns are two spaces apart.
package struct TextTable: Sendable {
    package enum Alignment: Sendable {
        case left
        case right
    }

    package enum Colour: Sendable {
        case green
        case red
    }

    private let titles: [String]
    private let alignments: [Alignment]
    private var rows: [[String]] = []
    private var colours: [Colour?] = []

    package init(_ columns: [(title: String, alignment: Alignment)]) {
        titles = columns.map(\.title)
        alignments = columns.map(\.alignment)
    }

    /// Appends a row, which must have one cell per column.
    package mutating func append(_ cells: [String], lastCell colour: Colour? = nil) {
        precondition(cells.count == titles.count, "a row must have one cell per column")
        rows.append(cells)
        colours.append(colour)
    }

    /// Renders the table without trailing spaces. The header is bold and cells are coloured if `style` allows it.
    package func text(_ style: TerminalStyle = .plain) -> String {
        var widths = titles.map(\.count)
        for row in rows {
            for (column, cell) in row.enumerated() {
                widths[column] = max(widths[column], cell.count)
            }
        }
        var lines = [style.bold(line(titles, widths))]
        for (row, colour) in zip(rows, colours) {
            var text = line(row, widths)
            if let colour, let cell = row.last, text.hasSuffix(cell) {
                text = text.dropLast(cell.count) + (colour == .green ? style.green(cell) : style.red(cell))
            }
            lines.append(text)
        }
        return lines.map { $0 + "\n" }.joined()
    }

    /// Renders the table as Markdown.
    package func markdown() -> String {
        let rule = alignments.map { $0 == .left ? "---" : "---:" }
        return ([titles, rule] + rows).map { "| \($0.joined(separator: " | ")) |\n" }.joined()
    }

    private func line(_ cells: [String], _ widths: [Int]) -> String {
        var line = ""
        for (column, cell) in cells.enumerated() {
            let padding = String(repeating: " ", count: widths[column] - cell.count)
            let separator = column == 0 ? "" : "  "
            line += separator + (alignments[column] == .left ? cell + padding : padding + cell)
        }
        while line.last == " " { line.removeLast() }
        return line
    }
}

/// ANSI text styles, which are disabled when the output is not a terminal.
package struct TerminalStyle: Sendable {
    private let isOn: Bool

    private init(isOn: Bool) {
        self.isOn = isOn
    }

    package static let plain = TerminalStyle(isOn: false)

    /// Enables styles if `stream` is a terminal, unless `NO_COLOR` or `TERM=dumb` is set.
    package static func of(_ stream: StandardStream, environment: [String: String]) -> TerminalStyle {
        let unwanted = environment["NO_COLOR"].map { !$0.isEmpty } ?? false
        return TerminalStyle(isOn: stream.isTerminal && !unwanted && environment["TERM"] != "dumb")
    }

    package func bold(_ text: String) -> String { wrap(text, "1") }
    package func red(_ text: String) -> String { wrap(text, "31") }
    package func green(_ text: String) -> String { wrap(text, "32") }

    private func wrap(_ text: String, _ code: String) -> String {
        isOn ? "\u{1B}[\(code)m\(text)\u{1B}[0m" : text
    }
}
