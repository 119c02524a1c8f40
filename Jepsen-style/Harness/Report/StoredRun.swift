import ConcordChecker
import Foundation

/// A finished run, as its `run.json` describes it. Times are seconds on the clock of the history.
struct StoredRun {
    /// The cases are also class names in the style sheet.
    enum Verdict: String, CaseIterable {
        case violated
        case unknown
        case valid
    }

    struct Fault {
        let name: String
        let description: String
        let effect: String
        let start: Double
        let end: Double
    }

    let directory: String
    let verdict: Verdict
    let faults: [Fault]
    /// The operations that violate a guarantee, in invocation order.
    let counterexample: [TimedOperation]
    private let fields: HistoryValue

    init(directory: String) throws {
        let fields: HistoryValue
        do { fields = try HistoryValue(json: CheckedHistory.bytes(of: "\(directory)/run.json")) } catch {
            throw RunError("run.json: \((error as? CheckError)?.message ?? "\(error)")")
        }
        self.directory = directory
        self.fields = fields
        verdict = Verdict(rawValue: fields["verdict"]?.text ?? "") ?? .unknown
        faults = (fields["faults"]?.list ?? []).map { fault in
            let start = Double(nanoseconds: fault["start"]?.int ?? 0)
            return Fault(
                name: fault["name"]?.text ?? "", description: fault["description"]?.text ?? "",
                effect: fault["effect"]?.text ?? "", start: start,
                end: max(start, Double(nanoseconds: fault["end"]?.int ?? 0)))
        }.sorted { $0.start < $1.start }
        counterexample = (fields["violation"]?["operations"]?.list ?? []).map {
            TimedOperation(fields: $0, stride: fields["process_stride"]?.int)
        }.sorted { $0.start < $1.start }
    }

    func text(_ name: String) -> String { fields[name].map { $0.text ?? $0.json } ?? "" }
    func texts(_ name: String) -> [String] { fields[name]?.list?.compactMap(\.text) ?? [] }
    func count(_ outcome: String) -> Int { Int(fields["operations"]?[outcome]?.int ?? 0) }

    var properties: [TestedProperty] {
        (fields["properties"]?.list ?? []).map { TestedProperty($0["name"]?.text ?? "", Int($0["tests"]?.int ?? 0)) }
    }

    /// When the clients began and ended their work. Recovery and the final reads follow.
    var began: Double { Double(nanoseconds: fields["began"]?.int ?? 0) }
    var ended: Double { max(began, Double(nanoseconds: fields["ended"]?.int ?? 0)) }

    /// The time by which every operation of the counterexample had been observed.
    var violationTime: Double? { counterexample.map { $0.end ?? $0.start }.max() }

    var title: String {
        let names = texts("nemeses").joined(separator: ", ")
        return "\(text("workload")) on \(text("target")), " + (names.isEmpty ? "without faults" : "under \(names)")
    }

    /// The reasons why the run is not valid, the most important first.
    var findings: [String] {
        let explanation: [String] = fields["violation"]?["explanation"]?.text.map { [$0] } ?? []
        return explanation + texts("problems") + texts("failures")
    }

    func readOperations() throws -> [TimedOperation] {
        let stride = fields["process_stride"]?.int
        do {
            return try HistoryReader.read(CheckedHistory.bytes(of: "\(directory)/history.jsonl")).operations
                .map { TimedOperation($0, stride: stride) }
        } catch {
            throw RunError("history.jsonl: \((error as? CheckError)?.message ?? "\(error)")")
        }
    }

    /// Returns the last lines of a member's log, or none if it cannot be read.
    func readLog(of member: String) -> [String] {
        guard !member.utf8.contains(UInt8(ascii: "/")),
            let file = FileHandle(forReadingAtPath: "\(directory)/\(member).log"), let size = try? file.seekToEnd()
        else { return [] }
        defer { try? file.close() }
        let skipped = size - min(size, ReportLimits.logBytesMax)
        try? file.seek(toOffset: skipped)
        let bytes = Array((try? file.read(upToCount: Int(ReportLimits.logBytesMax))) ?? Data())
        return bytes.split(separator: UInt8(ascii: "\n")).dropFirst(skipped > 0 ? 1 : 0)
            .map { String(decoding: $0, as: UTF8.self) }
    }
}
