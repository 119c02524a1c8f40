import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordModel
import Foundation

extension Tool {
    /// Returns the admin socket if the command line names one, and otherwise `network` with the user's token.
    static func authenticated(
        _ network: any ConcordTransport, _ parsed: ParsedArguments, _ environment: [String: String]
    ) throws(ConcordError) -> any ConcordTransport {
        if let path = parsed[AccessDeclaration.socket] {
            network.close()
            return try AdminSocketTransport(path: path)
        }
        // Certificates are made before the token that an operator's profile names, and the chart's commands fetch theirs.
        if parsed.command.first == "tls" || parsed.command.first == "kubernetes" { return network }
        let file = parsed[AccessDeclaration.tokenFile]
        let token = file == nil && environment["CONCORD_TOKEN"] != "" ? environment["CONCORD_TOKEN"] : nil
        if let token, TokenText.token(inFile: [UInt8](token.utf8)) == nil {
            throw ConcordError(.invalidArgument, detail: "CONCORD_TOKEN \(TokenText.fileRule)")
        }
        return try TokenTransport(network, token: token, file: file)
    }

    /// Passes the credentials that were given by flags on to a child command.
    var credentialVariables: [(name: String, value: String)] {
        guard let file = parsed[AccessDeclaration.tokenFile] else { return options.tls.variables }
        if let fixedToken {
            // A pipe has been read to its end.
            return options.tls.variables + [("CONCORD_TOKEN_FILE", ""), ("CONCORD_TOKEN", fixedToken)]
        }
        return options.tls.variables + [(name: "CONCORD_TOKEN_FILE", value: URL(fileURLWithPath: file).path)]
    }

    // MARK: Tokens

    func token() async throws(ConcordError) -> ExitCode {
        // The secret is chosen here, so that a retry after a lost reply yields the same token.
        let secret = TokenText.secret(of: (0..<TokenText.secretBytes).map { _ in UInt8.random(in: 0...255) })
        if let name = parsed[AccessDeclaration.out], let id = otherToken(in: name) {
            return fail(
                "\(Tool.sanitized(name)) holds the token \(id), perhaps its only copy; name another file, or remove it first"
            )
        }
        switch parsed.command.last {
        case "list": return try await listTokens()
        case "whoami": return try await showIdentity()
        case "init":
            guard parsed[AccessDeclaration.socket] != nil else {
                return failUsage("give the admin socket of a member, as in '--socket /var/lib/concord/admin.sock'")
            }
            let request = AccessInitRequest(
                id: parsed[AccessDeclaration.firstID], keepAnonymous: parsed[AccessDeclaration.keepAnonymous],
                reset: parsed[AccessDeclaration.reset], secret: secret)
            return try await changeAccess("POST", "init", JSONDocument.encode(request))
        default: return try await changeToken(parsed[AccessDeclaration.id], secret: secret)
        }
    }

    /// Returns the id of a token in this file that the command does not supersede. The first token of a new cluster
    /// supersedes none, because one of the same id belongs to another cluster.
    private func otherToken(in file: String) -> String? {
        guard AtomicFile.kind(of: file) == .regular,
            let text = try? TextInput.read(file, bytesMax: TokenText.fileBytesMax),
            case let bytes = ArraySlice(text.utf8), let range = TokenText.range(in: bytes)
        else { return nil }
        let id = String(decoding: TokenText.principal(of: bytes[range]).name, as: UTF8.self)
        guard parsed.command.last == "init" else { return id == parsed[AccessDeclaration.id] ? nil : id }
        return parsed[AccessDeclaration.reset] && id == parsed[AccessDeclaration.firstID] ? nil : id
    }

    private func changeToken(_ id: String, secret: String) async throws(ConcordError) -> ExitCode {
        guard TokenText.isName(id.utf8) else { return failUsage("a token's id has \(TokenText.nameRule)") }
        var secret = secret
        if let file = parsed[AccessDeclaration.from] {
            let text: String
            do throws(TextInput.Failure) {
                text = try TextInput.read(file, bytesMax: TokenText.fileBytesMax)
            } catch {
                return fail("\(Tool.sanitized(file)) \(error.reason)")
            }
            let token = TokenText.token(inFile: Array(text.utf8))
            secret = String(token?.suffix(2 * TokenText.secretBytes) ?? "")
            guard token == TokenText.token(id: id, secret: secret) else {
                return fail("\(Tool.sanitized(file)) must hold the token \(id), and nothing else")
            }
        }
        var request = TokenRequest(
            roles: parsed[AccessDeclaration.roles], ttl: parsed[AccessDeclaration.ttl],
            requestsPerSecond: parsed[AccessDeclaration.rate].map { UInt64($0) })
        if parsed[AccessDeclaration.trustEarlier] { request.trustEarlier = true }
        switch parsed.command.last {
        case "create":
            guard request.roles != nil else { return failUsage("a token needs at least one '--role'") }
            request.certificate = parsed[AccessDeclaration.certificate]
            if request.certificate == nil {
                request.secret = secret
            } else if parsed[AccessDeclaration.out] ?? parsed[AccessDeclaration.from] != nil {
                return failUsage(
                    "with '--certificate' there is no secret to write to '--out', or to take with '--from'")
            }
            return try await changeAccess("PUT", "tokens/\(URLComponent.encoded(id))", JSONDocument.encode(request))
        case "update":
            guard
                request.roles != nil || request.ttl != nil || request.requestsPerSecond != nil
                    || request.trustEarlier != nil
            else {
                return failUsage("give at least one of '--role', '--ttl', '--rate' and '--trust-earlier'")
            }
            return try await changeAccess("PATCH", "tokens/\(URLComponent.encoded(id))", JSONDocument.encode(request))
        case "rotate": return try await rotate(id, to: secret)
        case "revoke": return try await changeAccess("DELETE", "tokens/\(URLComponent.encoded(id))", nil)
        default: preconditionFailure("a declared command has no implementation")
        }
    }

    private func rotate(_ id: String, to secret: String) async throws(ConcordError) -> ExitCode {
        let path = "tokens/\(URLComponent.encoded(id))"
        let rotation = RotationRequest(overlap: parsed[AccessDeclaration.overlap], secret: secret)
        // Without an overlap, the point is to shut somebody out.
        if !parsed[AccessDeclaration.force],
            DurationText.milliseconds(ArraySlice(parsed[AccessDeclaration.overlap].utf8)) != 0,
            let users = await lastingLaggards(at: path)
        {
            return fail(
                "this would lock out \(Tool.sanitized(users)), which have yet to follow the last rotation; "
                    + "give them the present secret first, or add '--force'")
        }
        do throws(ConcordError) {
            let ended = try await changeAccess("POST", path + "/rotate", JSONDocument.encode(rotation))
            guard ended == .success, !isJSON else { return ended }
        } catch {
            let isOnlyCopy = error.outcomeUnknown && parsed[AccessDeclaration.from] == nil
            throw isOnlyCopy ? keep(TokenText.token(id: id, secret: secret), after: error) : error
        }
        if let users = try? await client.accessRequest(TokenDocument.self, "GET", path).laggards {
            console.writeError(
                "Yet to follow: \(Tool.sanitized(users)). 'concord token list' keeps track.\n")
        }
        return .success
    }

    /// Who still uses the old secret. The cluster needs some seconds to learn that a program has followed.
    private func lastingLaggards(at path: String) async -> String? {
        for waited in 0...AccessDeclaration.followingSeconds {
            guard let known = try? await client.accessRequest(TokenDocument.self, "GET", path),
                let users = known.laggards,
                known.previousUsedAgoMilliseconds ?? .max < AccessDeclaration.recentUseMilliseconds
            else { break }
            guard waited < AccessDeclaration.followingSeconds else { return users }
            try? await Task.sleep(for: .seconds(1))
        }
        return nil
    }

    /// Hands over the token of a rotation that may have taken effect. A caller who has rotated their own token may have
    /// no other that works, not even to retry.
    private func keep(_ token: String, after error: ConcordError) -> ConcordError {
        var place = "on standard output"
        if let name = parsed[AccessDeclaration.out] {
            guard let file = try? AtomicFile(for: name) else { return error }
            guard (try? file.append([UInt8]("\(token)\n".utf8))) != nil else {
                file.discard()
                return error
            }
            // The file keeps its unique name, because the previous token may still be the valid one.
            place = "in \(file.part)"
        } else {
            console.makeOutputPrivate()
            console.print(isJSON ? ToolJSON.text(of: ["token": token]) : token)
        }
        return ConcordError(
            error.code, status: error.status,
            detail: "\(error.detail); the new token is \(place), so try it with 'concord token whoami'",
            outcomeUnknown: true)
    }

    func changeAccess(_ method: String, _ path: String, _ body: [UInt8]?) async throws(ConcordError) -> ExitCode {
        if let name = parsed[AccessDeclaration.out], AtomicFile.kind(of: name) ?? .regular != .regular {
            return failUsage("'--out' replaces only a regular file, not a directory, link or device")
        }
        // The file is opened first, so that a wrong path does not cost the only copy of a token.
        var file: AtomicFile?
        do throws(AtomicFile.Failure) {
            if let name = parsed[AccessDeclaration.out] { file = try AtomicFile(for: name) }
        } catch {
            return fail("cannot write \(parsed[AccessDeclaration.out] ?? ""): \(error)", code: error.exitCode)
        }
        var reply: AccessChangeDocument
        do throws(ConcordError) {
            reply = try await client.accessRequest(AccessChangeDocument.self, method, path, body: body)
        } catch {
            file?.discard()
            throw error
        }
        if let file, let token = reply.token.take() {
            do throws(AtomicFile.Failure) {
                try file.append([UInt8]("\(token)\n".utf8))
                try file.place(replacing: true)
            } catch {
                file.discard()
                return fail("\(error); the new secret is lost, so rotate the token", code: error.exitCode)
            }
        }
        if parsed[AccessDeclaration.from] != nil { reply.token = nil }
        if reply.token != nil { console.makeOutputPrivate() }
        console.print(
            isJSON ? ToolJSON.text(of: reply) : Tool.sanitized(reply.token ?? "\(reply.id)  revision \(reply.revision)")
        )
        if !isJSON, let time = reply.issuedAfterMilliseconds {
            let date = Tool.time(time)
            console.print("A token for this name ended at \(date), so only certificates issued since then work.")
        }
        return .success
    }

    private func listTokens() async throws(ConcordError) -> ExitCode {
        var list = try await client.accessRequest(TokenListDocument.self, "GET", "tokens")
        while let next = list.next {
            let page = try await client.accessRequest(
                TokenListDocument.self, "GET", "tokens?next=" + URLComponent.encoded(next))
            (list.tokens, list.next) = (list.tokens + page.tokens, page.next)
        }
        let rows = list.tokens.map { token -> [String] in
            let rate = token.requestsPerSecond.map { "\($0)/s" } ?? "-"
            let expiry = Tool.expiry(token.expiresInMilliseconds)
            let times = [token.usedAgoMilliseconds, token.refusedAgoMilliseconds].map {
                $0.map { Tool.span($0) + " ago" } ?? "-"
            }
            let previous = token.previousExpiresInMilliseconds.map {
                "ends \(Tool.expiry($0))"
                    + (token.laggards.map { ", yet to follow: " + $0 } ?? "")
            }
            return [token.id, token.roles.joined(separator: ","), expiry, rate, token.certificate ?? "-"] + times + [
                previous ?? "-"
            ]
        }
        return show(list, ["ID", "ROLES", "EXPIRES", "RATE", "CERTIFICATE", "USED", "REFUSED", "OLD SECRET"], rows)
    }

    private func showIdentity() async throws(ConcordError) -> ExitCode {
        let caller = try await client.accessRequest(IdentityDocument.self, "GET", "whoami")
        guard caller.enabled || isJSON else {
            console.print("access control is off, so every caller has all rights")
            return .success
        }
        let row = [
            caller.kind, caller.id ?? "-", caller.roles.joined(separator: ","),
            Tool.expiry(caller.expiresInMilliseconds), caller.rights.map(\.text).joined(separator: ","),
        ]
        return show(caller, ["KIND", "ID", "ROLES", "EXPIRES", "RIGHTS"], [row])
    }

    private static func expiry(_ milliseconds: UInt64?) -> String { milliseconds.map { "in " + span($0) } ?? "never" }

    private static func span(_ milliseconds: UInt64) -> String {
        let units: [(name: String, size: UInt64)] = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000)]
        let unit = units.first { milliseconds >= 2 * $0.size } ?? ("s", 1000)
        return "\(milliseconds / unit.size)\(unit.name)"
    }

    // MARK: Roles

    func role() async throws(ConcordError) -> ExitCode {
        if parsed.command.last == "list" { return try await listRoles() }
        let name = parsed[AccessDeclaration.name]
        guard TokenText.isName(name.utf8) else { return failUsage("a role's name has \(TokenText.nameRule)") }
        if parsed.command.last == "delete" {
            return try await changeAccess("DELETE", "roles/\(URLComponent.encoded(name))", nil)
        }
        guard let rights = parsed[AccessDeclaration.rights] else {
            return failUsage("give the role's rights with '--allow', as in '--allow kv:read:/app/'")
        }
        return try await changeAccess(
            "PUT", "roles/\(URLComponent.encoded(name))", JSONDocument.encode(RoleRequest(rights: rights)))
    }

    private func listRoles() async throws(ConcordError) -> ExitCode {
        var list = try await client.accessRequest(RoleListDocument.self, "GET", "roles")
        while let next = list.next {
            let page = try await client.accessRequest(
                RoleListDocument.self, "GET", "roles?next=" + URLComponent.encoded(next))
            (list.roles, list.next) = (list.roles + page.roles, page.next)
        }
        return show(
            list, ["NAME", "RIGHTS"], list.roles.map { [$0.name, $0.rights.map(\.text).joined(separator: ",")] })
    }

    func show(_ document: some Encodable, _ titles: [String], _ rows: [[String]]) -> ExitCode {
        var table = TextTable(titles.map { ($0, .left) })
        for row in rows { table.append(row.map { Tool.sanitized($0) }) }
        console.write([UInt8]((isJSON ? ToolJSON.text(of: document) + "\n" : table.text(console.style)).utf8))
        return .success
    }
}
