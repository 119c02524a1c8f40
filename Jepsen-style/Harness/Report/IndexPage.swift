import Foundation

/// The HTML list of all finished runs at or below a directory, with those that need attention first.
package struct IndexPage {
    /// Each run's directory, and the URL of its report relative to the index.
    let runs: [(directory: String, link: String)]

    /// Writes `index.html` in the directory.
    package static func write(directory: String) throws {
        try IndexPage(directory: directory).html.write(
            toFile: "\(directory)/index.html", atomically: true, encoding: .utf8)
    }

    package init(directory: String) {
        runs = IndexPage.runs(in: directory, link: "", levels: ReportLimits.directoryLevelsMax)
    }

    private static func runs(in directory: String, link: String, levels: Int) -> [(directory: String, link: String)] {
        if FileManager.default.fileExists(atPath: "\(directory)/run.json") {
            return [(directory, link + "report.html")]
        }
        guard levels > 0, let names = try? FileManager.default.contentsOfDirectory(atPath: directory) else { return [] }
        let plain = CharacterSet.alphanumerics.union(CharacterSet(charactersIn: "-_.+"))
        return names.sorted().flatMap { name in
            let segment = name.addingPercentEncoding(withAllowedCharacters: plain) ?? ""
            return runs(in: "\(directory)/\(name)", link: "\(link)\(segment)/", levels: levels - 1)
        }
    }

    package var html: String {
        var rows: [StoredRun.Verdict: [[Markup]]] = [:]
        for (directory, link) in runs {
            let name = URL(fileURLWithPath: directory).lastPathComponent
            do {
                let run = try StoredRun(directory: directory)
                let finding = String((run.findings.first ?? name).prefix(ReportLimits.valueCharactersMax))
                let skipped: [Markup] = run.texts("skipped").map { "<br><small>Skipped \($0)</small>" }
                rows[run.verdict, default: []].append([
                    "<a href=\"\(link)\">\(run.title)</a><br><small>\(finding)</small>\(skipped)",
                    label(run.verdict), "\(run.count("ok"))", "\(run.faults.count)", "\(run.text("seed"))",
                    "<time>\(run.text("started"))</time>",
                ])
            } catch {
                let reason = String(describing: error)
                rows[.unknown, default: []].append(["\(name)<br><small>\(reason)</small>", label(.unknown)])
            }
        }
        let verdicts = StoredRun.Verdict.allCases.filter { rows[$0] != nil }
        let counts = verdicts.map { "\(rows[$0]?.count ?? 0) \($0.rawValue)" }.joined(separator: ", ")
        let summary = runs.isEmpty ? "No run has finished here yet" : counts
        var body: [Markup] = [
            "<h1>Runs of concord-jepsen</h1>",
            "<section class=\"verdict \((verdicts.first ?? .unknown).rawValue)\"><h2>\(summary)</h2></section>",
        ]
        if !runs.isEmpty {
            let columns = ["Run", "Verdict", "Ok", "Faults", "Seed", "Started"]
            body.append("<section>\(Markup.table(columns, verdicts.flatMap { rows[$0] ?? [] }))</section>")
        }
        return Markup.document(title: summary, body).html
    }

    private func label(_ verdict: StoredRun.Verdict) -> Markup {
        "<b class=\"\(verdict.rawValue)\">\(verdict.rawValue)</b>"
    }
}
