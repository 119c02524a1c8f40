/// What `concordd restore` has printed.
struct RestoreReport {
    private let lines: [[Substring]]

    init(_ text: String) {
        lines = text.split(whereSeparator: \.isNewline).map { $0.split(separator: " ") }
    }

    var cluster: String? { words(after: "cluster").first }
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
}
