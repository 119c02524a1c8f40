import Testing

/// A name that stands for one type can be searched for, and needs no module before it.
@Suite struct TypeNameTests {
    @Test func `no two top-level types share a name`() {
        expectNone(TypeNameTests.findings(Repository.product))
    }

    @Test func `a second type is flagged, unless it is nested`() {
        func count(_ text: String) -> Int {
            let files = ["struct A {}", text].map { SourceText(path: "Sources/Core/A/a.swift", text: $0) }
            return TypeNameTests.findings(files).count
        }
        #expect(count("@safe package final class A<B>: C {}") == 1 && count("private struct A {}") == 1)
        #expect(count("enum B {\n    enum A {}\n}\nextension A {}") == 0)
    }

    private static func findings(_ files: [SourceText]) -> [Finding] {
        let keywords: Set<Substring> = ["struct", "class", "enum", "protocol", "actor", "typealias"]
        var (homes, findings) = ([Substring: String](), [Finding]())
        for file in files {
            for (offset, line) in file.code.enumerated() where line.first?.isWhitespace == false {
                let words = line.split { !$0.isLetter && !$0.isNumber }
                guard !words.contains("import"),
                    let name = words.drop(while: { !keywords.contains($0) }).dropFirst().first,
                    let other = homes.updateValue(file.path, forKey: name)
                else { continue }
                findings.append(Finding(file.path, line: offset + 1, "\(other) has a type \(name) too"))
            }
        }
        return findings
    }
}
