import ConcordServiceFiles
import Testing

@Suite struct ConsulRuleTests {
    private static let hcl = """
        # The rules of one program.
        key_prefix "app/" { policy = "list" }
        key_prefix "app/é \\"x\\"" {
          policy = "DENY" // Case does not matter.
        }
        service "web" { policy = "write", intentions = "read" }
        operator = "read"
        """

    @Test(arguments: [
        hcl,
        """
         {"key_prefix": {"app/": {"policy": "list"}, "app/é \\"x\\"": {"policy": "DENY"}},
          "service": {"web": {"policy": "write", "intentions": "read"}}, "operator": "read"}
        """,
        """
        {"key_prefix": [{"app/": [{"policy": "list"}]}, {"app/é \\"x\\"": [{"policy": "deny"}]}],
         "service": [{"web": [{"policy": "write"}]}], "operator": "read"}
        """,
    ])
    func `HCL and both forms of JSON give the same rules`(text: String) throws {
        #expect(
            try parse(text) == [
                ConsulRule("key", isPrefix: true, name: "app/", policy: "list"),
                ConsulRule("key", isPrefix: true, name: "app/é \"x\"", policy: "deny"),
                ConsulRule("service", isPrefix: false, name: "web", policy: "write"),
                ConsulRule("operator", isPrefix: true, name: "", policy: "read"),
            ])
    }

    @Test func `two rules for one name are both kept, and names keep their case`() throws {
        let rules = try parse(
            "key \"A\" { policy = \"deny\" }\nkey \"A\" { policy = \"write\" }\nkey \"a\" { policy = \"read\" }")
        #expect(rules.map { "\($0.name.asText) \($0.policy)" } == ["A deny", "A write", "a read"])
    }

    @Test func `an empty text has no rules, and a block without a policy allows nothing`() throws {
        #expect(try parse(" \n# Nothing.\n") == [])
        #expect(
            try parse("key_prefix \"a\" { other = 1 }") == [ConsulRule("key", isPrefix: true, name: "a", policy: "")])
    }

    @Test func `a fault names its line`() {
        let fault = #expect(throws: ConsulRule.Fault.self) {
            try ConsulRule.parse(Array("operator = \"read\"\nkey \"a\" { policy = = }".utf8))
        }
        #expect(fault?.reason.hasPrefix("line 2: ") == true)
    }

    @Test func `a text that is cut off is refused, or has only its first rules`() throws {
        let (bytes, all) = (Array(Self.hcl.utf8), try parse(Self.hcl))
        for count in bytes.indices { #expect(all.starts(with: (try? ConsulRule.parse(Array(bytes[..<count]))) ?? [])) }
    }

    private func parse(_ text: String) throws -> [ConsulRule] { try ConsulRule.parse(Array(text.utf8)) }
}
