import Testing

@Suite struct SourceTextTests {
    /// Without any files, every other check would pass vacuously.
    @Test func `the files of the repository are found`() {
        #expect(Repository.product.count > 20)
        #expect(Repository.swift.contains { $0.path == "Tests/RepositoryTests/Support/Repository.swift" })
        #expect(!Repository.package.lines.isEmpty)
        #expect(!Repository.paths.contains { $0.hasPrefix(".build/") })
    }

    @Test func `comments and literals are not code`() {
        let text = SourceText(
            path: "Sources/Core/A/a.swift",
            text: """
                let a = "word \\(b + "inner") word" // remark word
                /* block word /* nested */ word */ let c = #"raw " word"#
                let d = 1 / 2
                """)
        #expect(!text.code.contains { $0.mentions("word") })
        #expect(text.code[0].mentions("let a ="))
        #expect(text.code[1].mentions("let c ="))
        #expect(text.code[2] == "let d = 1 / 2")
        #expect(text.comments[0].mentions("remark"))
        #expect(!text.comments[0].mentions("inner"))
        #expect(text.comments[1].mentions("nested"))
        #expect(text.target == "A")
    }

    @Test func `a multi-line string is treated as one literal`() {
        let quotes = "\"\"\""
        let text = SourceText(path: "x", text: "let a = \(quotes)\n  { \"word\n  \(quotes)\nlet b = 1")
        #expect(text.code == ["let a =    ", "         ", "     ", "let b = 1"])
    }

    @Test func `names match only at word boundaries`() {
        #expect("fingerprint(x)".mentions("print(") == false)
        #expect("print(x)".mentions("print("))
        #expect("x.random(in: a)".mentions(".random("))
        #expect("unsafely".mentions("unsafe") == false)
        #expect("try unsafe x".mentions("unsafe"))
        #expect("@inlinable package init(_ a: B)".tokens.prefix(4) == ["@", "inlinable", "package", "init"])
    }
}
