internal import ConcordAPI
internal import ConcordBytes
internal import ConcordConsul
internal import ConcordModel
internal import ConcordServiceFiles

/// Carries Consul's tokens to Concord with their secrets, and their revocations in both directions.
package final class ConsulTokens {
    private struct Token {
        let json: GoJSON
        let secret: String

        var id: String { TokenText.id(ofConsulSecret: ArraySlice(secret.utf8)) }
        var isAnonymous: Bool { json["AccessorID"].asText == "00000000-0000-0000-0000-000000000002" }
        var title: String {
            "the token \(json["AccessorID"].asText.prefix(8)) (\(json["Description"].asText.prefix(60)))"
        }
    }

    private static let managementID = "00000000-0000-0000-0000-000000000001"
    /// The role with the rights of Consul's anonymous token.
    package static let anonymousRole = TokenText.consulIDPrefix + "anonymous"

    private let consul: any RemoteConsul
    private let concord: any RemoteConsul
    private let claim: MoveClaim
    private let secondsUntil: (String) -> Int64?
    private let say: (String) -> Void
    private var said: Set<String> = []
    /// The tokens and policies as they were read, by their ids and indexes.
    private var details: [String: GoJSON] = [:]
    private var indexes: [UInt64] = []
    private var dueAt: UInt64 = 0
    private var ownAccessor = ""
    package private(set) var count = 0
    package private(set) var hasACLs = false

    /// - Parameter secondsUntil: reads a time of RFC 3339.
    package init(
        of consul: any RemoteConsul, and concord: any RemoteConsul, _ claim: MoveClaim,
        secondsUntil: @escaping (String) -> Int64?,
        say: @escaping (String) -> Void
    ) {
        self.consul = consul
        self.concord = concord
        self.claim = claim
        self.secondsUntil = secondsUntil
        self.say = say
    }

    /// Consul leaves out what a token may not read, without a word. So only one that may read everything will do.
    package func checkOwnToken() throws(CopyFailure) {
        let response = try consul.response(to: .get("acl/token/self"))
        hasACLs = response.status != 401
        guard hasACLs else { return }
        guard response.isSuccess || response.status == 403 else { throw consul.failure(response) }
        let own = response.isSuccess ? try consul.json(in: response) : .null
        guard own["Policies"].elements.contains(where: { $0["ID"].asText == Self.managementID }) else {
            throw .refused("Consul has ACLs; set CONSUL_HTTP_TOKEN to a token that has the policy global-management")
        }
        ownAccessor = own["AccessorID"].asText
    }

    package func hasConcordTokens() throws(CopyFailure) -> Bool {
        try concord.json(for: .native("GET", "auth/whoami"))["enabled"].isTrue
    }

    // MARK: To Concord

    package func carryIn(now: UInt64, isLast: Bool) throws(CopyFailure) {
        guard hasACLs, isLast || now >= dueAt else { return }
        dueAt = now + CopyLimits.tokensMilliseconds
        let heads = try consul.send(
            ["acl/tokens", "acl/policies", "acl/roles", "catalog/services"].map(RemoteRequest.get))
        guard isLast || heads.map(\.index) != indexes else { return }
        guard try hasConcordTokens() else {
            return warn("Concord has no access control, so Consul's tokens do not come along")
        }
        let tokens = try readTokens(in: heads[0])
        let translate = try translator(policies: heads[1], roles: heads[2], services: heads[3])
        let (held, heldRoles) = (try list("tokens", by: "id"), try list("roles", by: "name"))
        var roles: [String: [String]] = [:]
        var requests: [RemoteRequest] = []
        for token in tokens {
            let (name, rights) = translate(token)
            roles[name] = rights
            if !token.isAnonymous, let request = change(of: token, role: name, over: held[token.id]) {
                requests.append(request)
            }
        }
        let ids = Set(tokens.map(\.id))
        requests += held.keys.filter { Self.isCarried($0) && !ids.contains($0) }.sorted().map {
            .native("DELETE", "auth/tokens/\($0)")
        }
        _ = try concord.jsons(
            for: roles.sorted { $0.key < $1.key }.compactMap { Self.change(ofRole: $0, to: $1, over: heldRoles[$0]) })
        _ = try concord.jsons(for: requests)
        count = tokens.count { !$0.isAnonymous }
        claim.note.tokensIndex = max(
            claim.note.tokensIndex ?? 0, tokens.map { $0.json["CreateIndex"].asIndex }.max() ?? 0)
        try claim.write { _ in }
        indexes = heads.map(\.index)
    }

    private func change(of token: Token, role: String, over held: GoJSON?) -> RemoteRequest? {
        if let held {
            // The operator may have given it further roles.
            let old = held["roles"].elements.map(\.asText)
            let new = old.filter { !Self.isCarried($0) } + [role]
            let request = TokenRequest(roles: new, ttl: nil, requestsPerSecond: nil)
            return Set(old) == Set(new)
                ? nil : .native("PATCH", "auth/tokens/\(token.id)", JSONDocument.encode(request))
        }
        let left = token.json["ExpirationTime"].string.map { _ in secondsUntil(token.json["ExpirationTime"].asText) ?? 0
        }
        guard left ?? 1 > 0 else { return nil }
        guard token.json["CreateIndex"].asIndex > claim.note.tokensIndex ?? 0 else {
            warn("\(token.title) has been revoked in Concord, and stays so; Consul takes it until you delete it there")
            return nil
        }
        var request = TokenRequest(roles: [role], ttl: left.map { "\($0)s" }, requestsPerSecond: nil)
        request.consulSecret = token.secret
        return .native("PUT", "auth/tokens/\(token.id)", JSONDocument.encode(request))
    }

    private static func change(ofRole name: String, to rights: [String], over held: GoJSON?) -> RemoteRequest? {
        let documents = rights.map { text -> RightDocument in
            let parts = text.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false).map(String.init)
            return RightDocument(scope: parts[0], level: parts[1], prefix: parts.dropFirst(2).first)
        }
        let present = held.flatMap { JSONDocument.decodeReply(RoleDocument.self, from: $0.encoded) }?.rights
        return present == documents
            ? nil : .native("PUT", "auth/roles/\(name)", JSONDocument.encode(RoleRequest(rights: documents)))
    }

    /// Whether the move has made this token or role, whose name ends in 20 hexadecimal digits.
    private static func isCarried(_ name: String) -> Bool {
        name.hasPrefix(TokenText.consulIDPrefix) && name.utf8.count >= 27
            && name.utf8.suffix(20).allSatisfy { $0.hexadecimalValue != nil }
    }

    /// A denial in one policy limits the others, so all policies of a token make one role.
    private func translator(policies: ConsulResponse, roles: ConsulResponse, services: ConsulResponse)
        throws(CopyFailure)
        -> (Token) -> (role: String, rights: [String])
    {
        let known = Dictionary(try read("policy", in: policies, by: "ID").map { ($0["ID"].asText, $0) }) { $1 }
        let links = Dictionary(try consul.json(in: roles).elements.map { ($0["ID"].asText, $0) }) { $1 }
        let (agent, names) = (
            try consul.json(for: .get("agent/self")), try consul.json(in: services).members.map(\.name)
        )
        let (settings, datacenter) = (agent["DebugConfig"], agent["Config"]["Datacenter"].asText)
        let policy = [settings["ACLDefaultPolicy"], settings["ACLResolverSettings"]["ACLDefaultPolicy"]].map(\.asText)
        var translated: [String: [String]] = [:]
        return { [self] token in
            let holders = [token.json] + token.json["Roles"].elements.compactMap { links[$0["ID"].asText] }
            let sources = Self.sources(of: holders, known, datacenter: datacenter)
            let hash = TokenText.secret(
                of: Array(SHA256.digest(ArraySlice(sources.map(\.id).joined(separator: "\n").utf8)).prefix(10)))
            let title = String(
                (sources.first?.title ?? "none").filter { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }
                    .prefix(30))
            let role = token.isAnonymous ? Self.anonymousRole : "\(TokenText.consulIDPrefix)\(title)-\(hash)"
            if let rights = translated[role] { return (role, rights) }
            // A policy that cannot be read may deny what the others allow.
            let isKnown = sources.allSatisfy { $0.rules != nil }
            let translation = PolicyTranslation(
                isKnown ? sources.flatMap { $0.rules ?? [] } : [], allowsByDefault: isKnown && policy.contains("allow"),
                needsListPolicy: settings["ACLEnableKeyListPolicy"].isTrue, services: names)
            var losses =
                translation.losses
                + sources.filter { $0.rules == nil }.map { "all rules, since \($0.title) cannot be read" }
            if translation.rights.count > AccessLimits.rightsPerRoleMax {
                losses.append("the rights beyond the first \(AccessLimits.rightsPerRoleMax)")
            }
            let subject = "the role \(role), for the policies \(sources.map(\.title).joined(separator: ", ")),"
            for loss in losses { warn("\(subject) lacks \(loss)") }
            translated[role] = Array(translation.rights.prefix(AccessLimits.rightsPerRoleMax))
            return (role, translated[role] ?? [])
        }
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

    // MARK: Back to Consul

    /// Deletes the tokens of Consul that Concord has revoked or rotated since it took them over.
    package func carryRevocationsBack() throws(CopyFailure) {
        guard hasACLs, try hasConcordTokens() else { return }
        let (tokens, held) = (try readTokens(in: consul.response(to: .get("acl/tokens"))), try list("tokens", by: "id"))
        let carried = tokens.filter { !$0.isAnonymous && $0.json["CreateIndex"].asIndex <= claim.note.tokensIndex ?? 0 }
        var probes = carried.filter { held[$0.id] != nil }.map {
            (id: $0.id, request: RemoteRequest.get("kv/\(ConsulKeys.markerName)"), secret: $0.secret)
        }
        for index in probes.indices { probes[index].request.token = probes[index].secret }
        let rotated = Set(
            zip(probes, try concord.send(probes.map(\.request)))
                .filter {
                    $1.body[...].equals("ACL not found") || held[$0.id]?["previous_expires_in_ms"].isNull == false
                }.map(\.0.id))
        for token in carried where held[token.id] == nil || rotated.contains(token.id) {
            guard token.json["AccessorID"].asText != ownAccessor else {
                warn(
                    "\(token.title), which this command uses, has been revoked in Concord; delete it in Consul afterwards"
                )
                continue
            }
            try consul.json(
                for: RemoteRequest(method: "DELETE", target: "acl/token/\(token.json["AccessorID"].asText)"))
            say("Deleted \(token.title) in Consul, since Concord has revoked or rotated it.")
        }
        let (ids, roles) = (Set(tokens.map(\.id)).subtracting(rotated), try list("roles", by: "name"))
        for (id, token) in held.sorted(by: { $0.key < $1.key }) where !ids.contains(id) {
            let rights = token["roles"].elements.flatMap { roles[$0.asText]?["rights"].elements ?? [] }
            guard rights.contains(where: { $0["scope"].asText == "consul" }) else { continue }
            warn("Consul does not know the token \(id), whose programs need one of Consul's once the keys are back")
        }
    }

    // MARK: Reading

    /// A list of Consul's has no secrets and no rules.
    private func read(_ kind: String, in list: ConsulResponse, by field: String) throws(CopyFailure) -> [GoJSON] {
        let items = try consul.json(in: list).elements.map {
            (id: $0[field].asText, key: "\(kind) \($0[field].asText) \($0["ModifyIndex"].asIndex)")
        }
        let missing = items.filter { details[$0.key] == nil }
        for (item, response) in zip(missing, try consul.send(missing.map { .get("acl/\(kind)/\($0.id)") })) {
            guard response.status != 403, response.status != 404 else {
                throw .unavailable("a \(kind) of Consul has just been deleted")
            }
            details[item.key] = try consul.json(in: response)
        }
        return items.compactMap { details[$0.key] }
    }

    private func readTokens(in list: ConsulResponse) throws(CopyFailure) -> [Token] {
        try read("token", in: list, by: "AccessorID").map { Token(json: $0, secret: $0["SecretID"].asText) }
    }

    private func list(_ kind: String, by field: String) throws(CopyFailure) -> [String: GoJSON] {
        var (all, next) = ([String: GoJSON](), "")
        repeat {
            let page = try concord.json(
                for: .native("GET", "auth/\(kind)" + (next.isEmpty ? "" : "?next=\(next.inURL)")))
            for item in page[kind].elements { all[item[field].asText] = item }
            next = page["next"].asText
        } while !next.isEmpty
        return all
    }

    private func warn(_ text: String) { if said.insert(text).inserted { say("warning: " + text) } }
}
