import Testing

/// Checks that every public name has a documentation comment, including those that are public implicitly.
@Suite struct PublicDocumentationTests {
    @Test func `every public name is documented`() {
        expectNone(Repository.product.filter { $0.text.containsBytes(of: "public") }.flatMap(Self.findings))
    }

    @Test func `undocumented declarations, enum cases and protocol requirements are flagged`() {
        let text = """
            public import Foundation
            public enum A {
                case a
                /// Documented.
                @discardableResult
                public func f() {
                    switch self {
                    case .a: break
                    }
                }
            }
            /// Documented.
            public protocol P {
                func f()
            }
            enum B {
                case b
            }
            """
        #expect(Self.findings(SourceText(path: "Sources/A/a.swift", text: text)).map(\.line) == [2, 3, 14])
    }

    private static func findings(_ file: SourceText) -> [Finding] {
        // For each open brace, the keywords that begin an implicitly public member.
        var scopes: [Set<String>] = []
        var opening: Set<String> = []
        var findings: [Finding] = []
        for (index, line) in file.code.enumerated() {
            let tokens = line.tokens
            let isPublic = tokens.contains("public") && !tokens.contains("import")
            if isPublic || scopes.last?.isDisjoint(with: tokens.prefix { $0 != "{" }) == false {
                let above = file.lines[..<index].reversed().lazy.map { $0.drop { $0 == " " } }
                if above.first(where: { !$0.hasPrefix("@") || $0.contains("public ") })?.hasPrefix("///") != true {
                    findings.append(Finding(file.path, line: index + 1, "a public name has no documentation"))
                }
            }
            if isPublic, tokens.contains("enum") { opening = ["case"] }
            if isPublic, tokens.contains("protocol") {
                opening = ["func", "var", "init", "subscript", "associatedtype"]
            }
            for token in tokens where token == "{" || token == "}" {
                if token == "{" { scopes.append(opening) } else { _ = scopes.popLast() }
                opening = []
            }
        }
        return findings
    }
}
