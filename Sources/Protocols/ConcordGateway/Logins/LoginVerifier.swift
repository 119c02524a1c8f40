import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordReplica
import ConcordText

/// Finds the rule and the key that vouch for a web token.
final class LoginVerifier {
    typealias Done = LoginDesk.Done<(VerifiedLogin, LoginRule)>

    private final class Attempt {
        let token: WebToken
        let digest: [UInt8]
        let finish: Done
        var tried: [LoginKey] = []
        /// Whether the member has caught up since the attempt began.
        var isCurrent = false
        var asked: Set<KeySource> = []
        var isIssuerSilent = false

        init(_ token: WebToken, finish: @escaping Done) {
            self.token = token
            digest = SHA256.digest(token.text[...])
            self.finish = finish
        }
    }

    /// By the digests of their texts.
    private(set) var known: [[UInt8]: VerifiedLogin] = [:]
    private unowned let gateway: Gateway
    private let requests: OwnRequests
    let issuers: IssuerKeys
    private var queued: ArraySlice<(attempt: Attempt, keys: [LoginKey])> = []
    private var jobsCount = 0

    init(_ gateway: Gateway, _ requests: OwnRequests) {
        self.gateway = gateway
        self.requests = requests
        issuers = IssuerKeys(gateway, requests)
    }

    /// Returns the rule by which a verified token counts now.
    func rule(for login: VerifiedLogin) -> LoginRule? {
        // A rule whose keys have yet to be read may take precedence.
        rules(for: login.token).prefix { !issuers.isUnread($0) }.first { $0.keys.contains(login.key) }
    }

    func verify(_ text: ArraySlice<UInt8>, then finish: @escaping Done) {
        do { advance(Attempt(try WebToken(parsing: text), finish: finish)) } catch {
            finish(.failure(.refused(error.detail)))
        }
    }

    /// Those with the most claims come first, and then the names decide.
    private func rules(for token: WebToken) -> [LoginRule] {
        gateway.member.access.loginRules.filter { token.mismatch(with: $0) == nil }.sorted {
            $0.claims.count > $1.claims.count
        }
    }

    /// Takes the cheapest step that could still lead to a rule.
    private func advance(_ attempt: Attempt) {
        let token = attempt.token
        if let reason = token.untimeliness(at: gateway.wallMilliseconds) { return refuse(attempt, reason) }
        if let login = known[attempt.digest], let rule = rule(for: login) {
            return attempt.finish(.success((login, rule)))
        }
        let rules = rules(for: token)
        var keys: [LoginKey] = []
        for key in rules.lazy.flatMap(\.keys) where attempt.tried.count < LoginDeskLimits.triedKeysMax {
            guard token.mayBeSigned(with: key), !attempt.tried.contains(key) else { continue }
            attempt.tried.append(key)
            keys.append(key)
        }
        guard keys.isEmpty else {
            queued.append((attempt, keys))
            return startJobs()
        }
        guard attempt.isCurrent else {
            attempt.isCurrent = true
            return requests.catchUp { [self] failure in
                if let failure { attempt.finish(.failure(failure)) } else { advance(attempt) }
            }
        }
        if let source = rules.compactMap(\.source).first(where: { !attempt.asked.contains($0) }) {
            attempt.asked.insert(source)
            return issuers.fetch(source) { [self] isAnswered in
                attempt.isIssuerSilent = attempt.isIssuerSilent || !isAnswered
                advance(attempt)
            }
        }
        if attempt.isIssuerSilent, attempt.tried.isEmpty || known[attempt.digest] != nil {
            return attempt.finish(
                .failure(.unavailable("the web token's key is not known, and its issuer's keys cannot be read")))
        }
        refuse(
            attempt,
            rules.isEmpty ? mismatches(of: token) : "is not signed with a key of the rule \(name(of: rules[0]))")
    }

    private func startJobs() {
        while jobsCount < LoginDeskLimits.jobsMax, let (attempt, keys) = queued.popFirst() {
            jobsCount += 1
            gateway.offload { [token = attempt.token, isSigned = gateway.environment.logins.isSigned] in
                keys.first { isSigned(token, $0) }
            } then: { [self] key in
                jobsCount -= 1
                if let key { remember(VerifiedLogin(attempt.token, key: key), as: attempt.digest) }
                advance(attempt)
                startJobs()
            }
        }
        if queued.isEmpty { queued = [] }
    }

    private func remember(_ login: VerifiedLogin, as digest: [UInt8]) {
        if known.count >= LoginDeskLimits.knownMax {
            known = known.filter { $0.value.token.expiresAt > gateway.wallMilliseconds }
            if known.count > LoginDeskLimits.knownMax / 4 * 3 { known = [:] }
        }
        known[digest] = login
    }

    /// Names what the nearest rules miss, since those of other issuers tell the operator nothing.
    private func mismatches(of token: WebToken) -> String {
        let near = gateway.member.access.loginRules.filter { $0.issuer == token.issuer }
        guard !near.isEmpty else {
            return token.issuer.isEmpty
                ? "has no issuer, and every rule has one"
                : "has the issuer \(UTF8Text.quoted(token.issuer[...])), which no rule has"
        }
        return "lacks "
            + near.prefix(5).map { "the \(token.mismatch(with: $0) ?? "") of the rule \(name(of: $0))" }.joined(
                separator: ", ")
    }

    private func refuse(_ attempt: Attempt, _ reason: String) {
        attempt.finish(
            .failure(.refused("the web token of \(UTF8Text.quoted(attempt.token.subject.suffix(100))) \(reason)")))
    }

    private func name(of rule: LoginRule) -> String { String(decoding: rule.name, as: UTF8.self) }
}
