/// What `concordd restore` has printed. The file `restored` keeps it, with the positions of earlier restores.
struct RestoreReport {
    private let lines: [[Substring]]

    init(_ text: String) {
        lines = text.split(whereSeparator: \.isNewline).map { $0.split(separator: " ") }
    }

    var cluster: String? { words(after: "cluster").first }
    var revision: UInt64? { number(after: "revision") }
    var highestRevision: UInt64? { [revision, number(after: "earlier revision")].compactMap { $0 }.max() }
    var highestEpoch: UInt64? { [number(after: "epoch"), number(after: "earlier epoch")].compactMap { $0 }.max() }

    var voters: [String] { words(after: "The old voters:") }
    var observers: [String] { words(after: "The old observers:") }

    func priority(of name: String) -> Int? {
        words(after: "The old priorities:").first { $0.hasPrefix("\(name)=") }
            .flatMap { Int($0.dropFirst(name.count + 1)) }
    }

    private func words(after label: String) -> [String] {
        let start = label.split(separator: " ")
        return lines.first { $0.starts(with: start) }?.dropFirst(start.count).map(String.init) ?? []
    }

    /// It is below 2⁶³, so that a raise cannot overflow.
    private func number(after label: String) -> UInt64? {
        words(after: label).first.flatMap { Int64($0) }.flatMap { UInt64(exactly: $0) }
    }
}
