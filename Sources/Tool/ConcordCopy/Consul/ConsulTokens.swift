internal import ConcordAPI
internal import ConcordBytes
internal import ConcordConsul
internal import ConcordModel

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
    /// The roles as this run has last set them.
    private var carried: [String: [RightDocument]] = [:]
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
        guard own["Policies"].elements.contains(where: { $0["ID"].asText == ConsulRoles.managementID }) else {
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
        // A service keeps its rights while it has no instance.
        let services = try consul.json(in: heads[3]).members.map(\.name) + (claim.note.services ?? [])
        var translator = try readRoles(policies: heads[1], roles: heads[2], services: services, of: tokens)
        let (held, heldRoles) = (try list("tokens", by: "id"), try list("roles", by: "name"))
        var roles: [String: [RightDocument]] = [:]
        var requests: [RemoteRequest] = []
        for token in tokens {
            let (name, rights) = translator.role(of: token.json, isAnonymous: token.isAnonymous)
            roles[name] = rights
            if !token.isAnonymous, let request = change(of: token, role: name, over: held[token.id]) {
                requests.append(request)
            }
        }
        let ids = Set(tokens.map(\.id))
        requests += held.keys.filter { Self.isCarried($0) && !ids.contains($0) }.sorted().map {
            .native("DELETE", "auth/tokens/\($0)")
        }
        translator.losses.forEach(warn)
        if roles.values.joined().contains(where: { $0.text == "leases:write" }) {
            warn("a token can end only its own sessions in Concord, unless you give it leases:admin")
        }
        let due = roles.filter { Self.rights(of: heldRoles[$0]) != $1 }.sorted { $0.key < $1.key }
        for (name, rights) in due where carried[name] == rights {
            warn("the role \(name) is set back to what Consul allows; until the switch, change its policies there")
        }
        _ = try concord.jsons(
            for: due.map { .native("PUT", "auth/roles/\($0)", JSONDocument.encode(RoleRequest(rights: $1))) })
        _ = try concord.jsons(for: requests)
        carried = roles
        let prefixes = Set(roles.values.joined().compactMap(\.prefix))
        claim.note.services = Array(
            Set(services).filter { prefixes.contains("/\($0)/") }.sorted().prefix(CopyLimits.notedNamesMax))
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
            guard old.contains(where: Self.isCarried) else {
                warn("\(token.title) has lost its role in Concord, and no longer follows Consul's policies")
                return nil
            }
            let new = old.filter { !Self.isCarried($0) } + [role]
            let request = TokenRequest(roles: new, ttl: nil, requestsPerSecond: nil)
            return Set(old) == Set(new)
                ? nil : .native("PATCH", "auth/tokens/\(token.id)", JSONDocument.encode(request))
        }
        let left = secondsLeft(of: token)
        guard left ?? 1 > 0 else { return nil }
        guard token.json["CreateIndex"].asIndex > claim.note.tokensIndex ?? 0 else {
            warn("\(token.title) has been revoked in Concord, and stays so; Consul takes it until you delete it there")
            return nil
        }
        var request = TokenRequest(roles: [role], ttl: left.map { "\($0)s" }, requestsPerSecond: nil)
        request.consulSecret = token.secret
        return .native("PUT", "auth/tokens/\(token.id)", JSONDocument.encode(request))
    }

    private func secondsLeft(of token: Token) -> Int64? {
        token.json["ExpirationTime"].string.map { _ in secondsUntil(token.json["ExpirationTime"].asText) ?? 0 }
    }

    private static func rights(of role: GoJSON?) -> [RightDocument]? {
        role.flatMap { JSONDocument.decodeReply(RoleDocument.self, from: $0.encoded) }?.rights
    }

    /// Whether the move has made this token or role, whose name ends in 20 hexadecimal digits.
    private static func isCarried(_ name: String) -> Bool {
        name.hasPrefix(TokenText.consulIDPrefix) && name.utf8.count >= 27
            && name.utf8.suffix(20).allSatisfy { $0.hexadecimalValue != nil }
    }

    private func readRoles(policies: ConsulResponse, roles: ConsulResponse, services: [String], of tokens: [Token])
        throws(CopyFailure) -> ConsulRoles
    {
        ConsulRoles(
            policies: try read("policy", in: policies, by: "ID"), roles: try consul.json(in: roles).elements,
            agent: try consul.json(for: .get("agent/self")), services: services,
            anonymous: tokens.first(where: \.isAnonymous)?.json, allowsLookups: claim.note.allowsLookups == true)
    }

    // MARK: Comparing

    /// Returns the tokens that may do more in Consul than in Concord, each with the reason.
    ///
    /// A move that has carried the tokens itself knows which ones Concord has revoked. Any other can only name those that Concord lacks.
    package func widerInConsul() throws(CopyFailure) -> [String] {
        guard hasACLs, try hasConcordTokens() else { return [] }
        let heldRoles = try list("roles", by: "name")
        guard claim.note.tokensIndex != nil || heldRoles.keys.contains(where: Self.isCarried) else { return [] }
        let heads = try consul.send(["acl/tokens", "acl/policies", "acl/roles"].map(RemoteRequest.get))
        let (tokens, held) = (try readTokens(in: heads[0]), try list("tokens", by: "id"))
        var roles = try readRoles(policies: heads[1], roles: heads[2], services: claim.note.services ?? [], of: tokens)
        return tokens.filter { $0.json["AccessorID"].asText != ownAccessor }.compactMap { token in
            let left = secondsLeft(of: token) ?? .max
            guard left > 0 else { return nil }
            guard let copy = token.isAnonymous ? ["roles": .array([GoJSON(Self.anonymousRole)])] : held[token.id] else {
                return claim.note.tokensIndex == nil ? "\(token.title) has been revoked in Concord, or is new" : nil
            }
            if let end: Int64 = copy["expires_in_ms"].integer(), end / 1000 + CopyLimits.clockSlackSeconds < left {
                return "\(token.title) expires sooner in Concord"
            }
            let own = copy["roles"].elements.flatMap { Self.rights(of: heldRoles[$0.asText]) ?? [] }
                .compactMap { try? $0.right() }
            let lacking = roles.role(of: token.json, isAnonymous: token.isAnonymous).rights.filter { wanted in
                (try? wanted.right()).map { right in !own.contains { $0.includes(right) } } ?? false
            }
            return lacking.isEmpty
                ? nil : "\(token.title) lacks \(lacking.prefix(5).map(\.text).joined(separator: ", ")) in Concord"
        }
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
        guard !items.contains(where: \.id.isEmpty) else {
            throw .unavailable("Consul has yet to upgrade a legacy token")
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

    package func warn(_ text: String) { if said.insert(text).inserted { say("warning: " + text) } }
}
