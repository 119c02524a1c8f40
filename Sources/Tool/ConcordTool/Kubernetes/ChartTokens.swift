#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCommandLine

    /// Keeps the secrets with access tokens. A token is made when its secret is missing, or when a restored cluster
    /// refuses it, so one that an operator has revoked stays revoked. Only that for joining is always replaced, since nothing works without it.
    struct ChartTokens {
        /// By purpose. The role and the token are both called `kubernetes-PURPOSE`.
        private static let rights = [
            "join": "cluster:admin", "backup": "backups:read", "metrics": "cluster:read",
            "agent": "services:admin:/@machines/,leases:write", "etcd": "etcd:write:",
            "zookeeper": "kv:write:/,leases:write,cluster:read",
        ]

        let release: ChartRelease
        let api: KubernetesAPI
        let tool: Tool
        let caFile: String

        private var adminSecret: String { "\(release.name)-admin" }

        static func randomSecret() -> String {
            TokenText.secret(of: (0..<TokenText.secretBytes).map { _ in UInt8.random(in: 0...255) })
        }

        /// Returns the admin token for a cluster that is about to be formed or restored.
        func firstToken(record: KubernetesObject?) async throws(ConcordError) -> String {
            let kept = try await api.get("secrets/\(adminSecret)")?.word("token")
            return record?.word("admin.token") ?? kept ?? TokenText.token(id: "admin", secret: Self.randomSecret())
        }

        func maintain(
            cluster: String, record: KubernetesObject, trust: String, scale: Int, replacesJoinToken: Bool,
            _ notes: inout ChangeNotes
        )
            async throws(ConcordError)
        {
            let admin = try await api.get("secrets/\(adminSecret)")
            // Clients get their first token only now that the id is recorded.
            if let token = record.word("admin.token") {
                try await api.write(secret: adminSecret, ["token": token, "ca.crt": trust], over: admin)
                try await api.write(secret: record.metadata.name, ["admin.token": nil], over: record)
                return
            }
            guard let admin, let token = admin.word("token") else {
                return notes.note("no tokens are made, because the secret \(adminSecret) has none", about: "tokens")
            }
            notes.note(nil, about: "tokens")
            if admin["ca.crt"] != trust { try await api.write(secret: adminSecret, ["ca.crt": trust], over: admin) }
            let members = 0..<min(max(scale, 1), ChartLimits.membersMax)
            var made: ConcordClient?
            defer { made?.shutdown() }
            func client() throws(ConcordError) -> ConcordClient {
                let client = if let made { made } else { try release.client(of: members, token: token, caFile: caFile) }
                made = client
                return client
            }

            for purpose in tool.parsed[KubernetesDeclaration.tokens] ?? [] {
                let secret = try await api.get("secrets/\(release.name)-\(purpose)")
                guard secret?["cluster"] != cluster || secret?["ca.crt"] != trust else { continue }
                var values: [String: String?] = ["cluster": cluster, "ca.crt": trust]
                if secret?["cluster"] != cluster, try await !accepts(secret?.word("token"), at: members) {
                    values["token"] = try await issue(purpose, with: try client())
                }
                try await api.write(secret: "\(release.name)-\(purpose)", values, over: secret)
            }
            let open = (tool.parsed[KubernetesDeclaration.openPorts] ?? []).sorted()
            let note = ([cluster] + open).joined(separator: " ")
            if record["join.token"] == nil || replacesJoinToken {
                let values = ["join.token": try await issue("join", with: try client())]
                try await api.write(secret: record.metadata.name, values, over: record)
            } else if record["open"] != note {
                for port in ["etcd", "zookeeper"] {
                    try await set(port, isOpen: open.contains(port), with: try client())
                }
                try await api.write(secret: record.metadata.name, ["open": note], over: record)
            }
            // The pod is ready once this file exists.
            try ChartKeys.keep(token, in: "\(tool.parsed[KubernetesDeclaration.workDirectory])/admin.token")
        }

        /// Creates a token, or gives it a new secret if the last one was never stored or has been lost.
        func issue(_ purpose: String, with client: ConcordClient) async throws(ConcordError) -> String {
            let id = try await setRole(purpose, with: client)
            let secret = Self.randomSecret()
            var request = TokenRequest(roles: [id], ttl: nil, requestsPerSecond: nil)
            request.secret = secret
            if try await !change("PUT", "tokens/\(id)", JSONDocument.encode(request), unless: 409, with: client) {
                let rotation = JSONDocument.encode(RotationRequest(overlap: "1h", secret: secret))
                try await change("POST", "tokens/\(id)/rotate", rotation, with: client)
            }
            tool.note("made the token \(id)")
            return TokenText.token(id: id, secret: secret)
        }

        /// An operator's own token for the port stays as it is.
        private func set(_ port: String, isOpen: Bool, with client: ConcordClient) async throws(ConcordError) {
            guard isOpen else {
                try await change("DELETE", "tokens/kubernetes-\(port)", nil, unless: 404, with: client)
                return
            }
            let id = try await setRole(port, with: client)
            var request = TokenRequest(roles: [id], ttl: nil, requestsPerSecond: nil)
            request.certificate = "port:\(port)"
            try await change("PUT", "tokens/\(id)", JSONDocument.encode(request), unless: 409, with: client)
        }

        private func setRole(_ purpose: String, with client: ConcordClient) async throws(ConcordError) -> String {
            let texts = (Self.rights[purpose] ?? "").split(separator: ",")
            let rights = texts.compactMap(AccessDeclaration.right)
            precondition(!rights.isEmpty && rights.count == texts.count, "every purpose has valid rights")
            let id = "kubernetes-\(purpose)"
            try await change("PUT", "roles/\(id)", JSONDocument.encode(RoleRequest(rights: rights)), with: client)
            return id
        }

        /// - Returns: false if the answer has the status `tolerated`.
        @discardableResult
        private func change(
            _ method: String, _ path: String, _ body: [UInt8]?, unless tolerated: Int = 0, with client: ConcordClient
        ) async throws(ConcordError) -> Bool {
            do throws(ConcordError) {
                _ = try await client.accessRequest(AccessChangeDocument.self, method, path, body: body)
                return true
            } catch {
                guard error.status == tolerated else { throw error }
                return false
            }
        }

        private func accepts(_ token: String?, at members: Range<Int>) async throws(ConcordError) -> Bool {
            guard let token, TokenText.token(inFile: Array(token.utf8)) != nil else { return false }
            let client = try release.client(of: members, token: token, caFile: caFile)
            defer { client.shutdown() }
            return try await client.isTokenAccepted()
        }
    }
#endif
