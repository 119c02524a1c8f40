/// HTML in which interpolated strings are always escaped, so that text from a history or a log stays text.
struct Markup: ExpressibleByStringInterpolation {
    struct StringInterpolation: StringInterpolationProtocol {
        var html = ""

        init(literalCapacity: Int, interpolationCount: Int) {}

        mutating func appendLiteral(_ literal: String) { html += literal }
        mutating func appendInterpolation(_ markup: Markup) { html += markup.html }
        mutating func appendInterpolation(_ number: Int) { html += String(number) }

        mutating func appendInterpolation(_ parts: [Markup]) {
            for part in parts { html += part.html }
        }

        mutating func appendInterpolation(_ text: String) {
            for scalar in text.printable.unicodeScalars {
                switch scalar {
                case "&", "<", ">", "\"": html += "&#\(scalar.value);"
                default: html.unicodeScalars.append(scalar)
                }
            }
        }
    }

    let html: String

    init(stringLiteral: String) { html = stringLiteral }
    init(stringInterpolation: StringInterpolation) { html = stringInterpolation.html }

    /// Returns a whole page, which runs no script and loads nothing.
    static func document(title: String, _ body: [Markup]) -> Markup {
        """
        <!doctype html>
        <html lang="en">
        <meta charset="utf-8">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <meta http-equiv="Content-Security-Policy" \
        content="default-src 'none'; style-src 'unsafe-inline'; img-src data:">
        <link rel="icon" href="data:,">
        <title>\(title)</title>
        <style>\(Markup.style)</style>
        <main>\(body)</main>
        </html>

        """
    }

    static func section(_ title: String, note: String = "", _ content: Markup) -> Markup {
        "<section><h2>\(title)</h2><p class=\"note\">\(note)</p>\(content)</section>\n"
    }

    /// Each cell carries the name of its column, which replaces the table's head on a phone.
    static func table(_ columns: [String], _ rows: [[Markup]]) -> Markup {
        let head: [Markup] = columns.map { "<th>\($0)</th>" }
        let body: [Markup] = rows.map { row in
            let cells: [Markup] = zip(columns, row).map { "<td data-label=\"\($0)\">\($1)</td>" }
            return "<tr>\(cells)</tr>\n"
        }
        return "<table><thead><tr>\(head)</tr></thead><tbody>\(body)</tbody></table>"
    }

    static func paragraphs(_ texts: [String]) -> [Markup] { texts.map { "<p>\($0)</p>" } }
}
