import ConcordConsole
import Testing

/// Checks how the console is served. `Tests/EndToEnd/Console` drives it in a browser.
@Suite struct ConsoleTests {
    let api = EndpointFixture()

    @Test func `every file is served whole, under a policy without inline code or framing`() {
        for file in ConsoleFile.all {
            let answer = api.answer("GET \(file.path)", ["Accept: text/html,*/*;q=0.8"])
            let policy = answer?.header("content-security-policy") ?? ""
            let isStrict =
                policy.hasPrefix("default-src 'none'") && policy.contains("frame-ancestors 'none'")
                && !policy.contains("unsafe") && answer?.header("x-content-type-options") == "nosniff"
            #expect(isStrict && answer?.text == "\(file.content)", "\(file.path)")
        }
    }

    @Test func `the files stay within 200 KB`() {
        #expect(ConsoleFile.all.map(\.content.utf8CodeUnitCount).reduce(0, +) <= 200_000)
    }

    @Test func `other methods, hosts, origins and paths are refused`() {
        let answers = [
            api.answer("HEAD /"), api.answer("PUT /"), api.answer("GET /", host: "other.example"),
            api.answer("GET /console/main.js", ["Origin: http://other.example"]), api.answer("GET /console/"),
            api.answer("GET /console/../console/main.js"),
        ]
        #expect(answers.map { $0?.status } == [200, 405, 403, 403, 404, 404])
    }
}
