internal import ConcordAPI
internal import ConcordBytes
internal import ConcordConsul
internal import ConcordModel
internal import ConcordServiceFiles

/// Makes the roles for Consul's tokens. A denial in one policy limits the others, so all policies of a token make one role.
struct ConsulRoles {
    static let managementID = "00000000-0000-0000-0000-000000000001"

    /// What the roles that have been made lack.
    private(set) var losses: [String] = []
    private let policies: [String: GoJSON]
    private let links: [String: GoJSON]
    private let agent: GoJSON
    private let services: [String]
    /// What a token may be shown although it may not read nodes.
    private var shown: [Right]
    private var made: [String: [RightDocument]] = [:]

    /// - Parameter agent: a server's `agent/self`.
    /// - Parameter allowsLookups: whether the operator lets a service's writers look it up. Otherwise they may if anybody may.
    init(
        policies: [GoJSON], roles: [GoJSON], agent: GoJSON, services: [String], anonymous: GoJSON?, allowsLookups: Bool
    ) {
        self.policies = Dictionary(policies.map { ($0["ID"].asText, $0) }) { $1 }
        links = Dictionary(roles.map { ($0["ID"].asText, $0) }) { $1 }
        self.agent = agent
        self.services = services
        shown = allowsLookups ? [Right(.services, .read)] : []
        if let anonymous { shown += role(of: anonymous, isAnonymous: true).rights.compactMap { try? $0.right() } }
    }

    mutating func role(of token: GoJSON, isAnonymous: Bool) -> (name: String, rights: [RightDocument]) {
        let holders = [token] + token["Roles"].elements.compactMap { links[$0["ID"].asText] }
        let sources = Self.sources(of: holders, policies, datacenter: agent["Config"]["Datacenter"].asText)
        let hash = TokenText.secret(
            of: Array(SHA256.digest(ArraySlice(sources.map(\.id).joined(separator: "\n").utf8)).prefix(10)))
        let title = String(
            (sources.first?.title ?? "none").filter { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }
                .prefix(30))
        let name = isAnonymous ? ConsulTokens.anonymousRole : "\(TokenText.consulIDPrefix)\(title)-\(hash)"
        if let rights = made[name] { return (name, rights) }
        // A policy that cannot be read may deny what the others allow.
        let isKnown = sources.allSatisfy { $0.rules != nil }
        let settings = agent["DebugConfig"]
        let defaults = [settings["ACLDefaultPolicy"], settings["ACLResolverSettings"]["ACLDefaultPolicy"]].map(\.asText)
        let translation = PolicyTranslation(
            isKnown ? sources.flatMap { $0.rules ?? [] } : [], allowsByDefault: isKnown && defaults.contains("allow"),
            needsListPolicy: settings["ACLEnableKeyListPolicy"].isTrue, services: services
        ) { [shown] service in shown.contains { $0.includes(Right(.services, .read, Key(text: "/" + service))) } }
        var lacks =
            translation.losses
            + sources.filter { $0.rules == nil }.map { "all rules, since \($0.title) cannot be read" }
        if translation.rights.count > AccessLimits.rightsPerRoleMax {
            lacks.append("the rights beyond the first \(AccessLimits.rightsPerRoleMax)")
        }
        losses += lacks.map {
            "the role \(name), for the policies \(sources.map(\.title).joined(separator: ", ")), lacks \($0)"
        }
        let rights = translation.rights.prefix(AccessLimits.rightsPerRoleMax).map { text -> RightDocument in
            let parts = text.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false).map(String.init)
            return RightDocument(scope: parts[0], level: parts[1], prefix: parts.dropFirst(2).first)
        }
        made[name] = rights
        return (name, rights)
    }

    /// - Returns: the rules of each policy and identity that applies, or `nil` for one that cannot be read.
    private static func sources(of holders: [GoJSON], _ policies: [String: GoJSON], datacenter: String)
        -> [(id: String, title: String, rules: [ConsulRule]?)]
    {
        func applies(_ json: GoJSON) -> Bool {
            let places = (json["Datacenters"].elements + [json["Datacenter"]]).map(\.asText).filter { !$0.isEmpty }
            return places.isEmpty || places.contains(datacenter)
        }
        func all(_ resource: String, _ policy: String) -> ConsulRule {
            ConsulRule(resource, isPrefix: true, name: "", policy: policy)
        }
        var found: [String: (String, [ConsulRule]?)] = [:]
        for holder in holders {
            for policy in holder["Policies"].elements.compactMap({ policies[$0["ID"].asText] }).filter(applies) {
                let rules =
                    policy["ID"].asText == managementID
                    ? ["key", "service", "node", "session"].map { all($0, "write") }
                    : try? ConsulRule.parse(policy["Rules"].string ?? [])
                found[policy["ID"].asText] = (policy["Name"].asText, rules)
            }
            for name in holder["ServiceIdentities"].elements.filter(applies).map({ $0["ServiceName"].asText }) {
                let own = ConsulRule("service", isPrefix: false, name: name, policy: "write")
                found["service \(name)"] = (name, [own, all("service", "read"), all("node", "read")])
            }
            if holder["NodeIdentities"].elements.contains(where: applies) {
                found["node"] = ("node", [all("service", "read")])
            }
            if !holder["TemplatedPolicies"].elements.isEmpty { found["templated"] = ("a templated policy", nil) }
            if !holder["Rules"].asText.isEmpty { found["legacy"] = ("a legacy policy", nil) }
        }
        return found.sorted { $0.key < $1.key }.map { ($0.key, $0.value.0, $0.value.1) }
    }
}
