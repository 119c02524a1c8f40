import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordModel

/// The command line of `concord login-rule`.
enum LoginRuleDeclaration {
    static let name = Argument("NAME", .text, help: "The rule's name.")
    static let issuer = OptionalFlag(
        "issuer", .text.named("ISSUER"), help: "The tokens' iss. Without this flag, they must have none.")
    static let audience = OptionalFlag(
        "audience", .text.named("AUDIENCE"), help: "A value that the tokens' aud must have.")
    static let claims = OptionalFlag(
        "claim",
        ValueParser<[[String]]>(
            placeholder: "NAME=VALUE,…", expectation: "a name, = and a value, such as sub=system:serviceaccount:shop:*",
            isRepeatable: true
        ) { text in
            let claims = text.split(separator: ",").map { $0.split(separator: "=", maxSplits: 1).map(String.init) }
            return claims.allSatisfy { $0.count == 2 } ? claims : nil
        }, help: "The claims that the tokens must have. NAME may be a JSON pointer, and VALUE may end with *.")
    static let roles = OptionalFlag("role", .list(of: .text.named("ROLE")), help: "The roles of those who log in.")
    static let keys = OptionalFlag(
        "keys", .path(), help: "A file with the issuer's public keys, as a JSON Web Key Set.")
    static let keysURL = OptionalFlag("keys-url", .text.named("URL"), help: "Where the members read that set instead.")
    static let keysAuthorities = OptionalFlag(
        "keys-ca", .path(), help: "The authorities for that URL, in place of those of the members' systems.")

    static let command = CommandDeclaration(
        "login-rule", summary: "Manages the rules by which workloads log in with the tokens of their platform.",
        discussion: """
            A JSON Web Token that a rule accepts works wherever an access token does, such as in CONCORD_TOKEN_FILE. Of \
            several such rules, the one with the most claims counts.
            """,
        flags: [AccessDeclaration.socket], examples: [.init("login-rule list", "List the rules")],
        subcommands: [
            CommandDeclaration(
                "set", summary: "Creates or replaces a rule. Another issuer, audience or claim ends its logins.",
                arguments: [name], flags: [issuer, audience, claims, roles, keys, keysURL, keysAuthorities],
                examples: [
                    .init(
                        "login-rule set jobs --audience consul.io --claim nomad_namespace=default --role app --keys jwks.json",
                        "Admit Nomad's jobs")
                ]),
            CommandDeclaration(
                "delete", summary: "Deletes a rule, and ends its logins.", arguments: [name],
                examples: [.init("login-rule delete jobs", "Shut its workloads out")]),
            CommandDeclaration(
                "list", summary: "Lists the rules.", examples: [.init("login-rule list", "List them all")]),
        ])
}

extension Tool {
    func loginRule() async throws(ConcordError) -> ExitCode {
        if parsed.command.last == "list" { return try await listLoginRules() }
        let name = parsed[LoginRuleDeclaration.name]
        guard LoginRuleRequest.isName(name.utf8) else {
            return failUsage("a login rule's name has \(LoginRuleRequest.nameRule)")
        }
        if parsed.command.last == "delete" { return try await changeAccess("DELETE", "login-rules/\(name)", nil) }
        guard let audience = parsed[LoginRuleDeclaration.audience] else {
            return failUsage("give the audience that the tokens are made for, as in '--audience concord'")
        }
        let claims = parsed[LoginRuleDeclaration.claims] ?? []
        var request = LoginRuleRequest(
            issuer: parsed[LoginRuleDeclaration.issuer], audience: audience,
            claims: Dictionary(claims.map { ($0[0], $0[1]) }) { $1 }, roles: parsed[LoginRuleDeclaration.roles] ?? [])
        guard request.claims.count == claims.count else {
            return failUsage("a claim is given twice; make a rule for each of its values")
        }
        request.keysURL = parsed[LoginRuleDeclaration.keysURL]
        request.keysAuthorities = try text(of: LoginRuleDeclaration.keysAuthorities)
        let keys = try text(of: LoginRuleDeclaration.keys)
        // A private key must not leave this machine.
        do {
            if let keys { request.keys = try WebKeySet(parsing: Array(keys.utf8)).keys }
            _ = try request.rule(named: Array(name.utf8))
        } catch {
            return failUsage(error.detail)
        }
        return try await changeAccess("PUT", "login-rules/\(name)", JSONDocument.encode(request))
    }

    private func text(of flag: OptionalFlag<String>) throws(ConcordError) -> String? {
        guard let file = parsed[flag] else { return nil }
        do { return try TextInput.read(file, bytesMax: WebKeySet.bytesMax) } catch {
            throw ConcordError(.invalidArgument, detail: "\(file) \(error.reason)")
        }
    }

    private func listLoginRules() async throws(ConcordError) -> ExitCode {
        let list = try await client.accessRequest(LoginRuleListDocument.self, "GET", "login-rules")
        let rows = list.rules.map { rule in
            [
                rule.name, rule.issuer ?? "-", rule.audience,
                rule.claims.map { "\($0)=\($1)" }.sorted().joined(separator: " "),
                rule.roles.joined(separator: ","), "\(rule.keyIDs.count)" + (rule.keysURL.map { " from " + $0 } ?? ""),
            ]
        }
        return show(list, ["NAME", "ISSUER", "AUDIENCE", "CLAIMS", "ROLES", "KEYS"], rows)
    }
}
