import ConcordAPI
import ConcordCommandLine
import ConcordModel

/// The command lines of `concord token` and `concord role`.
enum AccessDeclaration {
    static let tokenFile = OptionalFlag(
        "token-file", environment: "CONCORD_TOKEN_FILE", .path(),
        help: "A file with the access token. Without one, the variable CONCORD_TOKEN may hold the token itself.")
    static let socket = OptionalFlag(
        "socket", .path(), help: "Use this admin socket of a member on this machine, which needs no token.")

    // Names are validated later, because the parser would quote a token that was given by mistake.
    static let id = Argument("ID", .text, help: "The token's id, such as the name of the service that uses it.")
    static let name = Argument("NAME", .text, help: "The role's name.")
    static let firstID = Flag("id", .text.named("ID"), default: "admin", help: "The id of the new admin token.")
    static let keepAnonymous = Switch(
        "keep-anonymous", help: "Let callers without a token continue until 'concord role delete anonymous'.")
    static let reset = Switch("reset", help: "Revoke all tokens that can manage tokens, and create a new one.")
    static let roles = OptionalFlag("role", .list(of: .text.named("ROLE")), help: "The token's roles.")
    static let ttl = OptionalFlag("ttl", duration, help: "Let the token expire after this time, or 'never'.")
    static let rate = OptionalFlag(
        "rate", .integer(in: 0...Int(AccessLimits.requestsPerSecondMax)),
        help: "Requests per second that each member accepts with this token; 0 for no limit.")
    static let certificate = OptionalFlag(
        "certificate", .text.named("NAME"), help: "Accept client certificates with this common name, and no secret.")
    static let trustEarlier = Switch(
        "trust-earlier", help: "Also accept certificates from before a token for their name ended.")
    static let overlap = Flag("overlap", duration, default: "24h", help: "How long the old secret remains valid.")
    /// An old secret that has been used this recently needs `force`.
    static let recentUseMilliseconds: UInt64 = 3_600_000
    /// A program's next request, and two rounds of the members' sightings.
    static let followingSeconds = 15
    static let force = Switch("force", help: "Also rotate while programs still use the secret before the present one.")
    static let from = OptionalFlag(
        "from", .path(), help: "Take the secret from this token file instead of making one, as after a restore.")
    static let out = OptionalFlag(
        "out", short: "o", .path(), help: "Write the token to this file, readable only by you, instead of printing it.")
    static let rights = OptionalFlag(
        "allow",
        ValueParser<[RightDocument]>(
            placeholder: "RIGHT,…",
            expectation:
                "rights as SCOPE:LEVEL:/PREFIX/ (kv, locks, services, topics) or SCOPE:LEVEL (leases, cluster, "
                + "backups, auth), with the level read, write or admin, such as kv:write:/app/,leases:write",
            isRepeatable: true
        ) { text in
            let rights = text.split(separator: ",", omittingEmptySubsequences: false).map(right)
            return rights.contains(nil) ? nil : rights.compactMap { $0 }
        }, help: "All rights of the role, each as SCOPE:LEVEL or SCOPE:LEVEL:/PREFIX/.")

    static func right(_ text: Substring) -> RightDocument? {
        let parts = text.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false).map(String.init)
        guard parts.count >= 2 else { return nil }
        let document = RightDocument(scope: parts[0], level: parts[1], prefix: parts.count == 3 ? parts[2] : nil)
        return (try? document.right()) == nil ? nil : document
    }

    static let duration = ValueParser<String>(
        placeholder: "DURATION", expectation: "a whole number and a unit (ms, s, m, h or d), such as 90d"
    ) { text in
        if text.hasSuffix("d"), let days = UInt32(text.dropLast()) { return "\(UInt64(days) * 24)h" }
        return text == "never" || DurationText.milliseconds([UInt8](text.utf8)[...]) != nil ? text : nil
    }

    static let token = CommandDeclaration(
        "token", summary: "Manages the access tokens that identify clients.",
        discussion: "A token is shown once, when it is created or rotated. The cluster stores only its digest.",
        flags: [socket], examples: [.init("token list", "List the tokens")],
        subcommands: [
            CommandDeclaration(
                "init", summary: "Turns access control on and creates the first admin token. Needs --socket.",
                flags: [firstID, keepAnonymous, reset, out],
                examples: [.init("token init --socket /var/lib/concord/admin.sock -o admin.token", "Require tokens")]),
            CommandDeclaration(
                "create", summary: "Creates a token.", arguments: [id],
                flags: [roles, ttl, rate, certificate, trustEarlier, from, out],
                examples: [.init("token create billing --role app --ttl 90d", "Print a token for 90 days")]),
            CommandDeclaration(
                "update", summary: "Changes a token's roles, expiry or rate.", arguments: [id],
                flags: [roles, ttl, rate, trustEarlier],
                examples: [.init("token update billing --ttl 90d", "Extend a token")]),
            CommandDeclaration(
                "rotate", summary: "Gives a token a new secret. Its roles, expiry and leases remain.", arguments: [id],
                flags: [overlap, force, from, out],
                examples: [.init("token rotate billing -o billing.token", "Replace the file")]),
            CommandDeclaration(
                "revoke", summary: "Revokes a token.", arguments: [id],
                examples: [.init("token revoke billing", "Refuse this token from now on")]),
            CommandDeclaration("list", summary: "Lists the tokens.", examples: [.init("token list", "List them all")]),
            CommandDeclaration(
                "whoami", summary: "Shows the caller's identity and rights.",
                examples: [.init("token whoami --token-file billing.token", "Check a token")]),
        ])

    static let role = CommandDeclaration(
        "role", summary: "Manages the roles that give access tokens their rights.",
        discussion: "The role admin has all rights. The role anonymous, if it exists, is for callers without a token.",
        flags: [socket], examples: [.init("role list", "List the roles")],
        subcommands: [
            CommandDeclaration(
                "set", summary: "Creates a role or replaces its rights.", arguments: [name], flags: [rights],
                examples: [
                    .init("role set app --allow kv:write:/app/,locks:write:/app/,leases:write", "Nodes and locks")
                ]),
            CommandDeclaration(
                "delete", summary: "Deletes a role that no token or login rule has.", arguments: [name],
                examples: [.init("role delete anonymous", "Require a token for everything")]),
            CommandDeclaration("list", summary: "Lists the roles.", examples: [.init("role list", "List them all")]),
        ])
}
