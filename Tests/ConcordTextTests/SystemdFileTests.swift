import ConcordBytes
import ConcordText
import Testing

@Suite struct SystemdFileTests {
    private func variables(_ bytes: [UInt8]) throws(EnvironmentFile.Failure) -> [String: String] {
        Dictionary(try EnvironmentFile(bytes, isForSystemd: true).assignments.map { ($0.name, $0.value) }) { $1 }
    }

    @Test func `a file on which both agree is accepted, and its names keep their case`() throws {
        let text =
            "\u{FEFF}# a=b\n A = one two \n\n ;C=1\nd=\"x\\\"\\y\"\nE=a,\\\n  b\nF=\nG='scp \"$1\" a\\b # c'\nH=\\\n c"
        let expected = ["A": "one two", "d": "x\"\\y", "E": "a,b", "F": "", "G": "scp \"$1\" a\\b # c", "H": "c"]
        #expect(try variables(Array(text.utf8)) == expected)
        #expect(try variables("# ".utf8 + [0xE9] + "\r\n\r\nA=1\r\n".utf8) == ["A": "1"])
    }

    @Test(arguments: [
        ("export A=1", "'export'"), ("\u{FEFF}A=1", "byte-order mark"), ("A=1\u{A0}", "unusual space"),
        ("A=\"1\" # c", "adds the comment"), ("A=c:\\d", "drops a backslash"), ("A=1,\\\r\n2", "Unix line ends"),
        ("A=/a\\\n  b", "one line"), ("A='a\\\nb'", "one line"), ("A=a\\ \nb", "one line"), ("# c \\\nA=1", "254"),
        ("#\0 \0", "UTF-8"), ("A\0=\0", "UTF-8"), ("a stray line", "NAME=VALUE"), ("\u{FEFF}# a='b", "byte-order mark"),
    ])
    func `a line that systemd would read differently is refused with its number and cause`(line: String, cause: String)
    {
        let failure = #expect(throws: EnvironmentFile.Failure.self) { try variables(Array("Z=1\n\(line)\n".utf8)) }
        #expect(failure?.line == 2 && failure?.reason.contains(cause) == true, "\(String(describing: failure))")
    }

    @Test func `systemd finds the same words in every random file that is accepted`() {
        let pieces = [
            "A=", "b=", "\nA=", "\nC=", "x", "y,", "\"", "'", "\\", "\\\n", "#", ";", " ", "\n", "\r", "\u{FEFF}",
        ]
        var random = SeededRandom(seed: 1)
        var accepted = 0
        var wrong: [String] = []
        for _ in 0..<40_000 {
            let text = "A=" + (0..<random.below(9)).compactMap { _ in pieces.randomElement(using: &random) }.joined()
            guard let ours = try? variables(Array(text.utf8)) else { continue }
            accepted += 1
            func words(_ value: String) -> [Substring] { value.replacing(",", with: ", ").split(separator: " ") }
            if ours.mapValues(words) != SystemdModel.variables(in: text).mapValues(words) { wrong.append(text) }
        }
        #expect(wrong.sorted { $0.count < $1.count }.prefix(8).map(\.debugDescription) == [])
        #expect(accepted > 5000)
    }
}
