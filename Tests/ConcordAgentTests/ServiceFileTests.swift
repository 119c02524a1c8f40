import ConcordAgent
import ConcordLinux
import ConcordModel
import ConcordServiceFiles
import Foundation
import Testing

/// An agent's folder, whose files are given by their names and texts.
private struct Folder {
    var filed = FiledServices()
    var view = MachineView(cluster: 0, secret: 0, lease: nil)
    var complaints: [FiledServices.Complaint] = []

    /// - Parameter copies: whether the cluster is at level 6, where a machine has no checks of its own.
    init(_ files: [String: String], after earlier: Folder? = nil, copies: Bool = false) {
        if !copies { view.fleet = MachineView.Fleet(condition: [], machinesCount: 1, isInDoubt: false) }
        view.address = "10.0.0.1"
        view.instances = (earlier?.filed.services ?? []).map { service in
            let checks = service.checks.map { CheckDefinition(name: $0, source: .reported(ttlMilliseconds: nil)) }
            return .init(service.key, isFromFile: true, checks: checks.map { .init($0, status: .passing) })
        }
        reload(files)
    }

    mutating func reload(_ files: [String: String]) {
        let saved = files.map { SavedFile(path: $0, text: $1) }
        complaints = filed.load(saved, machine: Array("Box".utf8), view: view)
    }

    var bodies: [String] { filed.services.map { String(decoding: $0.body, as: UTF8.self) } }
    var checks: [[String]] { filed.services.map(\.checks) }
    /// The checks that fail because nobody runs them.
    var missing: [String] {
        filed.commands.values.joined().filter { $0.arguments.isEmpty && !$0.isLeaving }.map(\.check).sorted()
    }
}

@Suite struct ServiceFileTests {
    private static let consulFile = """
        {
          "Services": [
            {"name": "web", "port": 80, "token": "secret", "checks": [{"args": ["true"], "interval": "1s"}]},
            {"name": "db", "id": "main"}
          ],
          "check": {"id": "disk", "name": "Disk", "service_id": "main", "args": ["df"], "interval": "5s"}
        }
        """

    @Test(arguments: ["\n", "\r\n"])
    func `a file of Consul gives each service its line, token and commands`(lineEnd: String) {
        let services = Folder(["a.json": Self.consulFile.replacing("\n", with: lineEnd)]).filed.services
        #expect(services.map(\.line) == [3, 4] && services.map(\.token) == ["secret", nil])
        #expect(services.map(\.key.id) == [Array("web@box".utf8), Array("main@box".utf8)])
        let commands = services.flatMap(\.commands).map { [$0.check] + $0.arguments }
        #expect(commands == [["service:web", "true"], ["disk", "df"]])
        #expect(!services.contains { $0.body.contains("secret".utf8) })
    }

    @Test func `a file of Concord has the machine's name and address by default, and keeps its commands to itself`()
        throws
    {
        let text = #"[{"service": "web", "port": 80, "checks": [{"name": "c", "command": "exit 0", "fall": 1}]}]"#
        let service = try #require(Folder(["a.json": text]).filed.services.first)
        #expect(String(decoding: service.target, as: UTF8.self) == "/v1/services/web/Box")
        #expect(service.commands.map(\.arguments) == [["/bin/sh", "-c", "exit 0"]])
        #expect(service.commands.first?.schedule.fall == 1)
        #expect(service.body.contains("10.0.0.1".utf8) && !service.body.contains("exit".utf8))
    }

    @Test(arguments: ["\n", "\r\n"])
    func `HCL loads like the same JSON`(lineEnd: String) {
        let hcl = #"""
            # A comment.
            services { // Another.
              name = "web" /* A third. */
              port = 0x50
              tags = ["\u00e9\t\"\x41\101", "${a "b"}",]
              meta { a = "1" }
              meta = { "b" = "2", }
              tagged_addresses "lan" { address = "10.0.0.2", port = 010 }
              checks { tcp = "a:1" interval = "1s" }
              checks = [{
                ttl = "5s"
                notes = <<-END
                  one
                    two
                  END
              }]
            }
            services { name = "db", enable_tag_override = true, weights = [{ passing = 3 }] }
            service = { service = "own", port = 1, checks { name = "c", command = ["true"] } }
            """#
        let json = #"""
            {"services": [
              {"name": "web", "port": 80, "tags": ["é\t\"AA", "${a \"b\"}"], "meta": {"a": "1", "b": "2"},
               "tagged_addresses": {"lan": {"address": "10.0.0.2", "port": 8}},
               "checks": [{"tcp": "a:1", "interval": "1s"}, {"ttl": "5s", "notes": "one\n  two\n"}]},
              {"name": "db", "enable_tag_override": true, "weights": {"passing": 3}},
              {"service": "own", "port": 1, "checks": [{"name": "c", "command": ["true"]}]}]}
            """#
        let folder = Folder(["a.hcl": hcl.replacing("\n", with: lineEnd)])
        #expect(folder.complaints == [] && folder.filed.services.map(\.line) == [2, 18, 19])
        #expect(folder.bodies == Folder(["a.json": json]).bodies)
    }

    @Test(arguments: [
        ("{\n\"service\": {\n\"name\": web}}", 3, "expected"), ("{\n\n\"servise\": {}}", 3, "no service"),
        ("\ncheck { id = \"a\", docker_container_id = \"b\", interval = \"1s\" }", 2, "needs Args"),
        ("{\"services\": [\n{\"name\": \"a\"},\n{\"port\": 1}]}", 3, "Missing service name"),
        ("{\"service\": \"a\",\n\"port\": 1\n\"tags\": []}", 3, "expected"),
        ("{\"service\": {\"name\": \"a\",\n\"chek\": {}}}", 2, "chek"),
        ("{\"service\": {\"name\": \"a\", \"check\": {\n\"tcp\": \"a:1\",\n\"intervall\": \"1s\"}}}", 3, "intervall"),
        ("{\"service\": \"a\",\n\"prot\": 1}", 2, "prot"), ("{}\n{}", 2, "follows"),
        ("\ncheck { id = \"a\", alias_service = \"b\", ttl = \"1s\" }", 2, "no TTL"),
        ("# a\rb = c", 1, "expected a value"), ("\n\u{A0}a = 1", 2, "no-break"),
        (" \n", 1, "empty"), ("service {\nname = web\n}", 2, "quotation marks"), ("\nservice {\n", 2, "never closed"),
        ("service {\nname = \"a\n}", 2, "string is never closed"), ("service {\nname: \"a\"}", 2, "after 'name'"),
        ("service {\ntags = [\"a\"\n\"b\"]}", 3, "comma"), ("\n}", 2, "closes nothing"), ("\n/* a", 2, "comment"),
        ("\na = \"\\d\"", 2, "escape"), ("\na = <<END\nb", 2, "heredoc"),
        ("service {\nname = \"a\"\nport = \"80\"}", 3, "Port must be"),
        ("service {\nname = \"a\"\nconnect { sidecar_service {} }}", 3, "'connect' belongs to the service mesh"),
        ("service {\nname = \"a\"\nkind = \"mesh-gateway\"}", 3, "mesh"), ("Kind = \"service-defaults\"", 1, "mesh"),
        ("\ncheck { name = \"c\", service_id = \"no\", ttl = \"1s\" }", 2, "the id 'no'"),
        ("service { name = \"a\" }\nservice { name = \"a\" }", 2, "same id"),
    ])
    func `a bad file is named with its line and its cause`(text: String, line: Int, cause: String) throws {
        let complaint = try #require(Folder(["a.hcl": text]).complaints.first)
        #expect(complaint.line == line && complaint.reason.contains(cause), "\(complaint)")
    }

    @Test func `a file beyond a limit is refused`() {
        for (piece, count, cause) in [
            ("a = [{", 50_000, "deeply"), ("a ", 50_000, "deeply"),
        ] {
            let complaints = Folder(["a.hcl": String(repeating: piece, count: count)]).complaints
            #expect(complaints.first?.reason.contains(cause) == true, "\(complaints)")
        }
        let many = Folder(["a.hcl": String(repeating: disk + "\n", count: NodeChecks.countMax + 1)])
        #expect(many.complaints.map(\.line) == [65] && many.checks.prefix(2) == [["disk"], ["disk:1"]])
        let check = disk.replacing("{", with: #"{ service_id = "web","#)
        let checks = String(repeating: check + "\n", count: HealthLimits.checksPerInstanceMax)
        var folder = Folder(["a.hcl": web])
        folder.reload(["a.hcl": web, "b.hcl": checks])
        #expect(folder.complaints.first?.reason.contains("8 checks") == true && folder.checks == [["service:web"]])
    }

    @Test func `a folder's files are decoded, and one that is too large or no text is named`() throws {
        try withScratchDirectory { path in
            let wide = ("\u{FEFF}" + web).utf16.flatMap { [UInt8($0 & 255), UInt8($0 >> 8)] }
            let files: [String: [UInt8]] = [
                "a.hcl": wide, "b.json": Array(("\u{FEFF}" + own).utf8), "c.hcl": [0x23, 0xE9],
                "d.hcl": Array(repeating: 0x23, count: (1 << 20) + 1),
            ]
            for (name, bytes) in files { try Descriptor.appending("\(path)/\(name)").writeAll(bytes) }
            var folder = Folder([:])
            let complaints = folder.filed.load(try ServiceFolder.read(path), machine: [0x61], view: folder.view)
            #expect(folder.filed.services.count == 2 && complaints.count == 2)
            #expect(complaints.contains { $0.text.contains("c.hcl: the file is not UTF-8 text") })
            #expect(complaints.contains { $0.text.contains("d.hcl: the file is larger than 1 MiB") })
        }
    }

    private let web = #"service { name = "web", check { tcp = "a:1", interval = "1s" } }"#
    private let own = #"{"service": "own", "port": 1, "checks": [{"name": "up", "command": "true"}]}"#
    private let disk = #"check { id = "disk", args = ["df"], interval = "1s" }"#

    @Test func `a file that turns empty keeps its services, and one with only comments has none`() {
        var folder = Folder(["a.hcl": web])
        folder.reload(["a.hcl": ""])
        #expect(folder.filed.services.count == 1 && folder.complaints.count == 1)
        folder.reload(["a.hcl": "# \(web)"])
        #expect(folder.filed.services.isEmpty && folder.complaints.isEmpty && folder.filed.isComplete)
    }

    @Test(arguments: ["name", "service"])
    func `lists of one name in HCL are joined, in both forms`(member: String) {
        let text = #"service { \#(member) = "a", tags = ["x"], port = 1, tags = ["y", "z"], tags = [] }"#
        #expect(Folder(["a.hcl": text]).bodies.first?.contains(#""tags":["x","y","z"]"#) == true)
    }

    @Test func `a weight that is left out is 1`() {
        let body = Folder(["a.hcl": #"service { name = "a", weights { passing = 5 } }"#]).bodies.first
        #expect(body?.contains(#""Warning":1"#) == true)
        #expect(Folder(["a.hcl": #"service { name = "a", weights { warning = 0 } }"#]).complaints == [])
    }

    @Test func `a separate check reaches both forms, and so does a copy, which renames no other`() {
        let separate = """
            check { name = "ready", service_id = "web", ttl = "5s" }
            check { name = "page", service_id = "own", http = "https://a/b?c", header { X = ["y"] }, interval = "1s" }
            """
        let folder = Folder(["0.hcl": separate, "a.json": own, "b.hcl": web, "c.hcl": disk], copies: true)
        #expect(folder.complaints == [])
        #expect(folder.checks == [["service:web", "ready", "node:disk:web"], ["up", "file:page", "node:disk"]])
        #expect(folder.filed.services.map { $0.commands.last?.arguments } == [["df"], ["df"]])
        #expect(folder.bodies.last?.contains(#""https://a:443/b?c","method":"GET","headers":{"X":"y"}"#) == true)
    }

    @Test func `a check of the whole machine comes first, and inherits the status of its copies`() {
        let files = ["a.json": own, "b.hcl": web, "c.hcl": disk + #" check { name = "backup", ttl = "1h" }"#]
        let fresh = Folder(files)
        #expect(fresh.complaints == [] && fresh.checks == [["disk"], ["backup"], ["service:web"], ["up"]])
        let upgraded = Folder(files, after: Folder(files, copies: true))
        #expect(upgraded.bodies[0].contains(#""Status":"passing""#) && !fresh.bodies[0].contains("Status"))
        #expect(upgraded.missing == [])
    }

    @Test func `a check that was taken out of its file does not fail on its way out`() {
        let before = Folder(["a.json": own, "c.hcl": disk])
        #expect(Folder(["a.json": #"{"service": "own", "port": 1}"#], after: before).missing == [])
    }

    @Test func `a file with watches loads its services, and the watches are named`() {
        let folder = Folder(["a.hcl": "\(web)\nwatches { type = \"nodes\" }", "b.hcl": "watches = []"])
        #expect(folder.complaints == [] && folder.checks == [["service:web"]] && folder.filed.isComplete)
        #expect(folder.filed.omissions.map(\.line) == [2])
    }

    @Test func `a separate check keeps its request and its thresholds in Concord's form`() {
        let check = """
            check { name = "c", service_id = "own", http = "http://me:pw@a/", method = "PUT", body = "x", interval = "1s"
              failures_before_warning = 1, failures_before_critical = 2 }
            """
        let body = Folder(["a.json": own, "c.hcl": check]).bodies.first ?? ""
        let request = #""http://a:80/","method":"PUT","body":"x","headers":{"Authorization":"Basic bWU6cHc="}"#
        #expect(body.contains(request) && body.contains(#""warn":1"#))
    }

    @Test func `checks are numbered as in Consul, and two with one id both stay`() {
        let first = #"service { name = "a", check { args = ["x"], interval = "1s" }, checks { ttl = "1s" } }"#
        #expect(Folder(["a.hcl": first]).filed.services.first?.commands.map(\.check) == ["service:a:2"])
        let twins = ["a", "b"].map { #"service { name = "\#($0)", check { id = "up", ttl = "1s" } }"# }
        #expect(Folder(["a.hcl": twins[0], "b.hcl": twins[1]]).checks == [["up"], ["up:b:1"]])
    }

    @Test func `a file that was converted to JSON wins over its original`() {
        let folder = Folder(["web.hcl": web, "web.json": #"{"service": {"name": "web"}}"#])
        #expect(folder.filed.services.map(\.file) == ["web.json"] && folder.complaints.map(\.file) == ["web.hcl"])
    }

    @Test(arguments: [false, true])
    func `after a restart with a typo, the checks that nobody runs fail until it is mended`(copies: Bool) {
        let files = ["a.json": own, "b.hcl": web, "c.hcl": disk]
        let before = Folder(files, copies: copies)
        let ofDisk = copies ? ["node:disk", "node:disk:web"] : ["disk"]
        let typos = [
            ("a.json", "{" + own, copies ? ["node:disk", "up"] : ["up"]), ("c.hcl", disk + "}", ofDisk),
            ("c.hcl", disk.replacing("check", with: "chek"), ofDisk),
            ("c.hcl", disk.replacing("interval", with: "intervall"), ofDisk),
        ]
        for (name, text, missing) in typos {
            let bad = files.merging([name: text]) { $1 }
            var running = before
            running.reload(bad)
            #expect(running.bodies == before.bodies && running.missing == [] && running.complaints.count == 1)
            var restarted = Folder(bad, after: before, copies: copies)
            #expect(restarted.missing == missing, "\(text)")
            restarted.reload(bad)
            #expect(restarted.missing == missing, "\(text)")
            #expect(restarted.checks.first == before.checks.first)
            restarted.reload(files)
            #expect(restarted.bodies == before.bodies && restarted.missing == [])
        }
    }

    @Test func `the settings of Consul's agent are ignored, also beside a service`() {
        let folder = Folder(["b.hcl": "node_name = \"n\"\n\(web)\nports { dns = 53 }", "consul.hcl": "server = false"])
        #expect(folder.complaints == [] && folder.bodies == Folder(["b.hcl": web]).bodies)
    }

    @Test func `refused settings in the folder hold nothing back`() {
        let folder = Folder(
            ["b.hcl": web, "consul.hcl": "connect { enabled = true }"], after: Folder(["b.hcl": web, "c.hcl": disk]))
        #expect(folder.complaints.count == 1 && folder.filed.isComplete && folder.checks == [["service:web"]])
    }

    @Test func `a command runs whatever its path, and one that cannot run fails`() throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: "a=\(UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let script = folder.appending(path: "check").path
        try Data("exit 3".utf8).write(to: URL(filePath: script))
        func run(_ words: String...) -> ProbeResult {
            ServiceFile.Command(
                check: "c", arguments: words, schedule: ProbeSchedule(), timeoutMilliseconds: 60_000,
                warnsWithOne: false
            ).run()
        }
        #expect(run(script) == .answered(.failing, reason: "the command could not be started: Permission denied"))
        try FileManager.default.setAttributes([.posixPermissions: 0o700], ofItemAtPath: script)
        #expect(run(script) == .answered(.failing, reason: "the command exited with 3"))
        #expect(run("a=b") == .answered(.failing, reason: "the command was not found"))
        #expect(run("true") == .answered(.passing, reason: "the command succeeded"))
        if case .answered(.failing, _) = run() {} else { Issue.record("a check without a program does not fail") }
    }
}
