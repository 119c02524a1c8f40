import ConcordBytes
import ConcordCopy
import ConcordServiceFiles
import Testing

@Suite struct PolicyTranslationTests {
    /// Consul's own reading of some rules.
    private struct Policy {
        let rules: [ConsulRule]
        let allowsByDefault: Bool

        /// An exact rule wins, then the longest prefix, then the default. Among equals, the order of `policies` decides.
        func rule(_ resource: String, for name: String) -> ConsulRule {
            let matching = rules.filter {
                $0.resource == resource && ($0.isPrefix ? name.utf8.starts(with: $0.name) : $0.name.asText == name)
            }
            func rank(_ rule: ConsulRule) -> (Int, Int) {
                (rule.isPrefix ? rule.name.count : .max, policies.firstIndex(of: rule.policy) ?? 0)
            }
            return matching.max { rank($0) < rank($1) }
                ?? ConsulRule(resource, isPrefix: true, name: "", policy: allowsByDefault ? "write" : "deny")
        }

        func level(_ resource: String, for name: String) -> Int { levels[rule(resource, for: name).policy] ?? 0 }
    }

    private static let policies = ["read", "list", "write", "deny"]
    private static let levels = ["read": 1, "list": 1, "write": 2]
    private static let names = ["", "a", "ab", "abc", "b"]
    private static let probes = ["a", "ab", "abc", "abcd", "abx", "ax", "b", "bx", "x"]

    @Test func `a translation is never wider than its policy, and names each rule that loses something`() throws {
        var counts = (kept: 0, lost: 0)
        for seed in 0..<Sweep.size(2000, short: 2000) as Range<UInt64> {
            var random = SeededRandom(seed: seed)
            let policy = Self.policy(&random)
            let needsList = random.chance(percent: 30)
            let made = PolicyTranslation(
                policy.rules, allowsByDefault: policy.allowsByDefault, needsListPolicy: needsList,
                services: ["a", "abx"]
            ) { $0 == "a" }
            let context: Comment = "seed \(seed): \(made.rights) \(made.losses)"
            let nodes = Self.probes.map { policy.level("node", for: $0) }
            for name in Self.probes {
                let granted = [
                    "key": Self.level(of: made.rights, "consul", on: name),
                    "service": Self.level(of: made.rights, "services", on: "/\(name)/"),
                    "session": Self.level(of: made.rights, "leases", on: ""),
                ]
                for (resource, level) in granted {
                    let (rule, allowed) = (policy.rule(resource, for: name), policy.level(resource, for: name))
                    try #require(level <= allowed, context)
                    if level > 0 { counts.kept += 1 }
                    // Consul shows an instance only to those who may read its node.
                    guard level < allowed, resource != "service" || allowed == 2 || nodes.max() != 0 else { continue }
                    let start = "\(resource)\(rule.isPrefix ? "_prefix" : "") \"\(rule.name.asText)\" "
                    try #require(made.losses.contains { $0.hasPrefix(start) }, context)
                    counts.lost += 1
                }
                try #require(
                    granted["service"] == 0 || nodes.min() != 0 || granted["service"] == 2 && name == "a", context)
                // A key shows in the listing of any prefix that may be listed.
                let prefixRules = Policy(
                    rules: policy.rules.filter(\.isPrefix), allowsByDefault: policy.allowsByDefault)
                let isListed = (0...name.count).map { String(name.prefix($0)) }.contains { prefix in
                    [policy, prefixRules].contains { ["list", "write"].contains($0.rule("key", for: prefix).policy) }
                }
                try #require(granted["key"] == 0 || !needsList || isListed, context)
            }
            try #require(Self.level(of: made.rights, "services", on: "/") <= nodes.min() ?? 0, context)
        }
        #expect(counts.kept > 1000 && counts.lost > 1000)
    }

    @Test func `rules that Concord can express lose nothing`() throws {
        let made = try translate(
            """
            key_prefix "app/" { policy = "read" }
            key_prefix "app/own/" { policy = "write" }
            service "web" { policy = "write" }
            session_prefix "" { policy = "write" }
            """)
        #expect(made.rights == ["consul:read:app/", "consul:write:app/own/", "services:write:/web/", "leases:write"])
        #expect(made.losses == [])
    }

    @Test func `one hidden node costs the right to read a service, and that is named`() throws {
        let made = try translate(
            """
            node_prefix "" { policy = "read" }
            node "vault" { policy = "deny" }
            service "web" { policy = "read" }
            operator = "read"
            """)
        #expect(made.rights == [])
        #expect(made.losses.map { $0.prefix { $0 != ":" } } == ["operator", "service \"web\" read"])
    }

    private func translate(_ text: String) throws -> PolicyTranslation {
        PolicyTranslation(
            try ConsulRule.parse(Array(text.utf8)), allowsByDefault: false, needsListPolicy: false, services: []
        ) { _ in true }
    }

    private static func policy(_ random: inout SeededRandom) -> Policy {
        let count = random.below(13)
        func pick(_ choices: [String]) -> String { choices[Int(random.below(UInt64(choices.count)))] }
        let rules = (0..<count).map { _ in
            let resource = pick(["key", "key", "service", "node", "session"])
            let name = pick(names + [""])
            let policy = pick(policies.filter { $0 != "list" || resource == "key" })
            return ConsulRule(
                resource, isPrefix: name.isEmpty || pick(["", "_prefix"]) != "", name: name, policy: policy)
        }
        return Policy(rules: rules, allowsByDefault: random.chance(percent: 30))
    }

    /// Concord's rights add up.
    private static func level(of rights: [String], _ scope: String, on name: String) -> Int {
        rights.map { $0.split(separator: ":").map(String.init) }
            .filter { $0[0] == scope && name.hasPrefix($0.dropFirst(2).joined()) }.compactMap { levels[$0[1]] }.max()
            ?? 0
    }
}
