import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordLinux

/// The cluster, reached with the directory's endpoints and admin token.
final class ClusterAccess: Sendable {
    private let client: ConcordClient

    init(_ variables: [String: String]) throws(ConcordError) {
        var options = ConcordClient.Options()
        options.timeout = DeployLimits.requestTimeout
        client = try ConcordClient(environment: variables, options: options)
    }

    deinit { client.shutdown() }

    func facts() async throws(ConcordError) -> ClusterFacts {
        let cluster = try await client.cluster()
        let members = cluster.members.map { member -> ClusterFacts.Member in
            let roles: [String: ClusterFacts.Member.Role] = ["voter": .voter, "learner": .learner]
            return ClusterFacts.Member(
                id: member.id, name: member.name, role: member.isObserver ? .observer : roles[member.role] ?? .changing,
                url: member.clientURL, build: member.build,
                isSilent: member.silentMilliseconds ?? 0 >= DeployLimits.silentMilliseconds)
        }
        return ClusterFacts(id: cluster.id, featureLevel: cluster.featureLevel ?? 1, members: members)
    }

    func isReady(url: String) async -> Bool {
        guard let endpoint = ConcordEndpoint(url)?.secured(like: client.endpoints) else { return false }
        return (try? await client.status(of: endpoint))?.isReady == true
    }

    func agents() async throws -> (given: [String: [String]], left: [String]) {
        let reply = try await client.send(TransportRequest(method: "GET", target: "/v1/machines"))
        guard let list = JSONDocument.decodeReply(MachineListDocument.self, from: reply.body) else {
            throw DeployFailure("the cluster's list of machines cannot be read")
        }
        let given = list.machines.filter { $0.departure != "left" }.map { ($0.name, $0.agent?.members ?? []) }
        return (Dictionary(given) { $1 }, list.machines.filter { $0.departure == "left" }.map(\.name))
    }

    // MARK: Members

    func setPriority(_ priority: Int, id: String) async throws(ConcordError) {
        try await client.assignMembers(priorities: [id: priority])
    }

    /// The cluster goes on with a removal when nobody waits for it any more.
    func remove(name: String, id: String, patience: Duration) async throws(DeployFailure) {
        let pending =
            "the removal of \(name) may still be pending, and then happens once enough members answer. See "
            + "'concord member list'; 'concord member cancel' ends it"
        let began = ContinuousClock.now
        let number: UInt64
        do throws(ConcordError) {
            number = try await client.changeMembers(removing: [id])
        } catch {
            throw DeployFailure(error.outcomeUnknown ? "\(error)\n\(pending)" : "\(error)")
        }
        var hasTold = false
        while ContinuousClock.now - began < patience {
            if let cluster = try? await client.cluster() {
                guard let change = cluster.change, change.number == number else {
                    if cluster.members.contains(where: { $0.id == id }) {
                        throw DeployFailure("change \(number) was cancelled")
                    }
                    return StandardStream.output.write("change \(number) is done\n")
                }
                if !hasTold, ContinuousClock.now - began > .seconds(2) {
                    hasTold = true
                    StandardStream.error.write(
                        "concord-deploy: change \(number) waits for \(change.waitsFor). If you interrupt this, \(pending)\n"
                    )
                }
            }
            try? await Task.sleep(for: DeployLimits.pollInterval)
        }
        throw DeployFailure(pending)
    }

    // MARK: Tokens

    func hasToken(_ id: String) async throws(ConcordError) -> Bool {
        var path = "tokens"
        while true {
            let page = try await client.accessRequest(TokenListDocument.self, "GET", path)
            if page.tokens.contains(where: { $0.id == id }) { return true }
            guard let next = page.next else { return false }
            path = "tokens?next=" + URLComponent.encoded(next)
        }
    }

    /// - Returns: why the cluster refuses the caller's token. One that does not answer refuses nothing.
    func refusal() async -> String? {
        do throws(ConcordError) {
            _ = try await client.accessRequest(IdentityDocument.self, "GET", "whoami")
            return nil
        } catch {
            return error.code == .unauthenticated ? error.detail : nil
        }
    }

    /// Replaces the role and the token with this id.
    func createToken(_ id: String, scope: String, level: String, ttl: String?) async throws(ConcordError) -> String {
        let role = RoleRequest(rights: [RightDocument(scope: scope, level: level, prefix: nil)])
        _ = try await client.accessRequest(
            AccessChangeDocument.self, "PUT", "roles/\(id)", body: JSONDocument.encode(role))
        try? await revokeToken(id)
        // The secret is chosen here, so that a retry after a lost reply yields the same token.
        let secret = TokenText.secret(of: SystemRandom.bytes(count: TokenText.secretBytes))
        var request = TokenRequest(roles: [id], ttl: ttl, requestsPerSecond: nil)
        request.secret = secret
        let body = JSONDocument.encode(request)
        _ = try await client.accessRequest(AccessChangeDocument.self, "PUT", "tokens/\(id)", body: body)
        return TokenText.token(id: id, secret: secret)
    }

    func revokeToken(_ id: String) async throws(ConcordError) {
        _ = try await client.accessRequest(AccessChangeDocument.self, "DELETE", "tokens/\(id)")
    }
}
