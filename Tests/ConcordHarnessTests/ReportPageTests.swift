import ConcordHarness
import Foundation
import Testing

@Suite final class ReportPageTests {
    /// A write is lost in a crash, from which the cluster takes 250 ms to recover. An outside resource answers sooner.
    static let history = """
        {"type":"invoke","process":0,"f":"write","key":"r","value":9007199254740993,"time":100000000}
        {"type":"ok","process":0,"f":"write","key":"r","value":9007199254740993,"time":102000000}
        {"type":"invoke","process":2,"f":"fenced-write","value":{"token":1},"time":2100000000}
        {"type":"ok","process":2,"f":"fenced-write","value":null,"time":2100000001}
        {"type":"invoke","process":4,"f":"read","key":"r","value":null,"time":2200000000}
        {"type":"ok","process":4,"f":"read","key":"r","value":null,"time":2250000000}
        """
    static let violated = #"""
        {"target":"concord","workload":"register","nemeses":["kill"],"members":["m1"],"process_stride":3,
         "command":"concord-jepsen run --seed 7","began":0,"ended":3000000000,"verdict":"violated",
         "faults":[{"name":"kill","start":1000000000,"end":2000000000,"description":"killed m1"}],
         "violation":{"explanation":"lost <script>\u202e","operations":[
           {"process":0,"f":"write","key":"r","argument":9007199254740993,"outcome":"ok",
            "invoked":100000000,"returned":102000000},
           {"process":4,"f":"read","key":"r","outcome":"ok","invoked":2200000000,"returned":2250000000}]}}
        """#

    let store = FileManager.default.temporaryDirectory.appendingPathComponent("reports-\(UUID().uuidString)").path

    deinit { try? FileManager.default.removeItem(atPath: store) }

    @discardableResult
    func addRun(_ name: String, _ record: String, history: String = ReportPageTests.history) throws -> String {
        let directory = "\(store)/\(name)"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        for (file, text) in ["run.json": record, "history.jsonl": history, "m1.log": "last <script> words\n"] {
            try text.write(toFile: "\(directory)/\(file)", atomically: false, encoding: .utf8)
        }
        return directory
    }

    @Test func `a violated report vouches for nothing, and names the member that answered`() throws {
        let properties = #""checked":"reads are fresh","properties":[{"name":"reads are fresh","tests":7}],"faults""#
        let record = Self.violated.replacing(#""faults""#, with: properties)
            .replacing(#""f":"read","#, with: #""f":"read","member":"m3","#)
        let html = try RunPage(directory: addRun("a", record)).html
        #expect(!html.contains("Checked") && html.contains("Tested: 7 × whether reads are fresh."))
        #expect(html.contains("member m3"))
        let valid = try RunPage(directory: addRun("b", record.replacing("violated", with: "valid"))).html
        #expect(valid.contains("Checked: 7 × reads are fresh."))
    }

    @Test func `a report shows the violation, the fault and the recovery, and keeps text as text`() throws {
        let html = try RunPage(directory: addRun("a", Self.violated)).html
        let expected = [
            "<h2>Violated</h2>", #"lost &#60;script&#62;\u{202E}"#, "concord-jepsen run --seed 7",
            "write r 9007199254740993", "read r → <b>ok null</b>", "client 1, process 4, event 4",
            "<title>killed m1</title></rect>", #"Longest gap"><time>1.25 s"#, #"Recovery"><time>250 ms"#,
            "last &#60;script&#62; words", "violation at 2.25 s",
        ]
        #expect(expected.filter { !html.contains($0) } == [])
        #expect(!html.contains("<script"))
    }

    @Test func `damaged histories and extreme numbers still give the verdict`() throws {
        var cases = [(Self.violated, ""), (Self.violated, String(Self.history.dropLast(9)))]
        for number in [":3,", ":3000000000,", ":1000000000,", ":2200000000", ":2250000000"] {
            for extreme in [Int64.min, -1, 0, .max] {
                let text = ":\(extreme)" + (number.hasSuffix(",") ? "," : "")
                cases.append((Self.violated.replacing(number, with: text), Self.history.replacing(number, with: text)))
            }
        }
        for (record, history) in cases {
            let html = try RunPage(directory: addRun("a", record, history: history)).html
            #expect(html.contains("<h2>Violated</h2>"), "\(record)")
        }
    }

    @Test func `lanes and counterexamples are cut only past their limits`() throws {
        for excess in 0...1 {
            let history = (0..<40 + excess).map { #"{"type":"invoke","process":\#($0),"f":"read","value":null}"# }
            let steps = Array(repeating: "{}", count: 200 + excess).joined(separator: ",")
            let record = #"{"violation":{"operations":[\#(steps)]}}"#
            let html = try RunPage(directory: addRun("a", record, history: history.joined(separator: "\n"))).html
            #expect([">others<", "first and last 100"].count { html.contains($0) } == 2 * excess)
        }
    }

    @Test func `the index lists violated runs first and unreadable ones as unknown`() throws {
        try addRun("a", #"{"verdict":"valid"}"#)
        try addRun("b", "{")
        try addRun("suite/c #1", Self.violated)
        let html = IndexPage(directory: store).html
        let links = html.components(separatedBy: "<a href=\"").dropFirst().map { $0.prefix { $0 != "\"" } }
        #expect(links == ["suite/c%20%231/report.html", "a/report.html"])
        #expect(html.contains("1 violated, 1 unknown, 1 valid"))
    }

    @Test func `serve answers only for its own pages and hosts`() throws {
        try addRun("served/a+b", Self.violated)
        try addRun("other", Self.violated)
        let server = ServeCommand(directory: "\(store)/served")
        func request(_ line: String, host: String = "localhost:80") -> String {
            "\(line) HTTP/1.1\r\nHost: \(host)\r\n\r\n"
        }
        let longest = "GET /?" + String(repeating: "a", count: 16384 - request("GET /?").utf8.count)
        let cases: [(String, Substring?)] = [
            (request("GET /"), "200"), (request("HEAD /a+b/report.html"), "200"), (request("PUT /"), "400"),
            (request("GET /../other/report.html"), "404"), (request("GET /a+b/m1.log"), "404"),
            (request("GET /", host: "other.example"), "403"), ("GET / HTTP/1.1\r\n", nil), ("\r\n\r\n", "400"),
            (request(longest), "200"), (request(longest + "a"), "431"),
        ]
        #expect(cases.map { server.response(to: Array($0.0.utf8))?.dropFirst(9).prefix(3) } == cases.map(\.1))
    }

    @Test func `serve answers a request whichever byte of it is damaged`() {
        let request = Array("GET /a HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8)
        for index in request.indices.dropLast(4) {
            for byte in [0, 0xCC, 0xFF] + Array("\r\n :?%/".utf8) {
                var damaged = request
                damaged[index] = byte
                #expect(ServeCommand(directory: store).response(to: damaged)?.hasPrefix("HTTP/1.1 ") == true)
            }
        }
    }
}
