import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordState

// The part of Consul's ACL API by which Nomad's workloads get their tokens. The login rules take the place of its auth
// methods and binding rules, so the method's name chooses nothing.

extension ConsulCall {
    private static let disabled = ConsulReply(401, "ACL support disabled")

    /// - Returns: whether the call shows a web token as its own, and starts after the login.
    func awaitsLogin() -> Bool {
        guard gateway.logins.isNeeded,
            let text = ConsulCall.tokenText(of: request, target) ?? BearerReader.token(of: request),
            WebToken.hasForm(text)
        else { return false }
        if let known = gateway.logins.known(text).flatMap(gateway.logins.principal(of:)) {
            principal = known
            return false
        }
        gateway.logins.logIn(with: text, from: exchange.channel.origin.address) { [self] result in
            if case .failure(.unavailable(let reason)) = result { return respond(ConsulReply(.unavailable(reason))) }
            principal = (try? result.get()) ?? .invalid
            if isOpen { begin() }
        }
        return true
    }

    func logIn() throws(ConsulReply) {
        guard gateway.logins.isNeeded else { throw ConsulCall.disabled }
        try withBody { json throws(ConsulReply) in
            let fields = try Fields(json)
            return (method: try fields.bytes("AuthMethod"), token: try fields.bytes("BearerToken"))
        } then: { [self] login in
            // A file that holds a token often ends with a line break.
            let text = login.token.prefix { $0 > 0x20 }
            gateway.logins.exchange(text, from: callerAddress) { [self] result in
                switch result {
                case .failure(let failure): respond(ConsulReply(failure))
                case .success(let token):
                    let id = Array(TokenText.principal(of: ArraySlice(token.utf8)).name)
                    let secret: GoJSON = ["SecretID": GoJSON(token), "AuthMethod": GoJSON(login.method)]
                    respond(ConsulReply(document(ofToken: id).adding(secret)))
                }
            }
        }
    }

    func logOut() {
        withOwnToken { [self] id throws(ConsulReply) in
            guard let id, let rule = gateway.member.access.loginRule(ofToken: id),
                !principal.digest.elementsEqual(rule.standInDigest)
            else { throw ConsulReply(403, "Permission denied: token wasn't created via login") }
            gateway.logins.logOut(id, from: callerAddress) { [self] result in
                if case .failure(let failure) = result {
                    respond(ConsulReply(failure))
                } else {
                    respond(ConsulReply(.bool(true)))
                }
            }
        }
    }

    func describeOwnToken() {
        withOwnToken { [self] id in respond(read: ConsulReply(document(ofToken: id ?? AccessRole.anonymous))) }
    }

    /// Goes on with the id of the caller's token, or with `nil` if it shows none.
    private func withOwnToken(_ body: @escaping ([UInt8]?) throws(ConsulReply) -> Void) {
        afterBarrier { [self] state throws(ConsulReply) in
            guard state.isAccessEnabled else { throw ConsulCall.disabled }
            guard let caller = gateway.identify(principal, in: state) else {
                throw ConsulReply(AccessDenial.unauthenticated, of: principal)
            }
            try body(caller.token?.id)
        }
    }

    private func document(ofToken id: [UInt8]) -> GoJSON {
        let roles = (gateway.member.access.token(named: id)?.roles ?? []).map { role -> GoJSON in
            ["ID": GoJSON(SipHash128.hash(role).uuid), "Name": GoJSON(role)]
        }
        return [
            "AccessorID": GoJSON(SipHash128.hash(id).uuid), "Description": GoJSON(id), "Roles": .array(roles),
            "Local": .bool(true),
        ]
    }
}

extension ConsulReply {
    fileprivate init(_ failure: LoginFailure) {
        switch failure {
        case .refused:
            self.init(
                403,
                "Permission denied: no login rule accepts this token; the member's log has the reason as login_refused")
        case .unavailable(let reason): self.init(500, "nothing happened: " + reason)
        }
    }
}
