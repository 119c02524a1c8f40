import ConcordText
import Testing

@Suite struct EnvironmentFileTests {
    private static let clean = ["CONCORD_NAME": "a", "CONCORD_DATA": "/srv/café 1"]

    @Test(arguments: [
        ["CONCORD_NAME=a", "CONCORD_DATA=/srv/café 1"],
        [
            "", "# it's a comment \\", "export CONCORD_NAME='a'", "", "; another", "concord_data = \"/srv/café 1\" # x",
            "",
        ],
        ["CONCORD_NAME=b", "CONCORD_JOIN=", "\tCONCORD_NAME=a  ", "CONCORD_DATA=/srv/\\", "  café 1"],
    ])
    func `every way to save a file gives the same variables`(lines: [String]) throws {
        for end in ["\n", "\r\n", "\r"] {
            #expect(try EnvironmentFile(Array(lines.joined(separator: end).utf8)).variables == Self.clean)
        }
    }

    @Test(arguments: [
        ("name: a", "NAME=VALUE"), ("[concord]", "NAME=VALUE"), ("=a", "NAME=VALUE"), ("A=\"b", "not closed"),
        ("A='b'c", "follows"), ("A=b # c", "comment"), ("A=/b ; c", "comment"), ("A=“b”", "typographic"),
        ("A=\u{FFFD}", "UTF-8"), ("1A=b", "NAME=VALUE"),
    ])
    func `a doubtful line is refused with its number and cause`(line: String, cause: String) {
        let failure = #expect(throws: EnvironmentFile.Failure.self) {
            try EnvironmentFile(Array("A=1\r\n\r\n\(line)\r\n".utf8))
        }
        #expect(failure?.line == 3)
        #expect(failure?.reason.contains(cause) == true)
    }

    @Test func `random bytes give clean assignments or the number of a line`() {
        let alphabet = Array("Ab_==\"'\\# \n\r\0".utf8) + [0xFF, 0xFE, 0xCC, 0x81]
        var seed: UInt64 = 1
        func next(below limit: Int) -> Int {
            seed = seed &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(seed >> 33) % limit
        }
        for round in 0..<20_000 {
            let start = round.isMultiple(of: 2) ? Array("a=".utf8) : []
            let bytes = start + (0..<next(below: 12)).map { _ in alphabet[next(below: alphabet.count)] }
            do throws(EnvironmentFile.Failure) {
                for assignment in try EnvironmentFile(bytes).assignments {
                    #expect(!assignment.name.isEmpty && !assignment.value.utf8.contains { [0, 10, 13].contains($0) })
                }
            } catch {
                #expect((1...bytes.count).contains(error.line))
            }
        }
    }
}
