/// The outcomes that the cluster remembers for `Idempotency-Key` and `Concord-Client`.
/// When an old one is forgotten is up to the product, so the log tells.
struct Retries {
    /// Who is charged for a record.
    private struct Payer: Equatable {
        /// Empty for the admin socket.
        var token: String?
        var isAdministration = false

        init(of request: APIRequest, _ model: ClusterModel) {
            if model.access.isEnabled { token = request.isLocal ? "" : model.caller(of: request)?.id }
            isAdministration = ["/v1/auth", "/v1/cluster", "/v1/quotas", "/v1/moves"].contains {
                request.template.hasPrefix($0)
            }
        }

        /// Beyond the limit, a payer may hold half of it, and four times what stays free of the margin.
        func mayAdd(to payers: [Payer], limit: Int) -> Bool {
            let (held, used) = (payers.count { $0 == self } + 1, payers.count + 1)
            let free = limit + max(limit / 8, 64) - used
            return used <= limit || held <= min((limit + 1) / 2, 4 * free) || isAdministration && held <= 1024
        }
    }

    private struct Client {
        let payer: Payer
        var done = 0
        var heardAt = 0
        var outcomes: [Int: Outcome] = [:]
    }

    private struct Outcome {
        /// Equal for requests that ask for the same thing.
        let operation: Int
        let reply: ModelReply
        let clock: Int
        let payer: Payer

        func replay(of operation: Int, _ model: ClusterModel) -> ModelReply {
            guard operation == self.operation else { return Retries.refusal("idempotency_conflict", model) }
            var reply = reply
            reply.isReplayed = true
            if let stored = reply.stored { reply.body = .document(stored) }
            return reply
        }
    }

    /// From feature level 7, each token has its own use of a key.
    private var keys: [String: [Outcome]] = [:]
    private var clients: [Substring: Client] = [:]

    /// Applies a request from the log, unless it has been applied before.
    mutating func serve(_ request: APIRequest, operation: Int, on model: inout ClusterModel) -> ModelReply {
        if let denial = model.denial(of: request) { return denial }
        let payer = Payer(of: request, model)
        let forgottenUpTo = model.command?.lacksRetryRecord == true ? model.clock - 600_000 : -1
        if let key = request.header("Idempotency-Key") {
            let isShared = model.featureLevel < 7
            func isInTheWay(_ known: Outcome) -> Bool {
                isShared || known.operation == operation || known.payer.token == payer.token
            }
            keys[key]?.removeAll { isInTheWay($0) && $0.clock <= forgottenUpTo }
            let found = keys[key]?.filter(isInTheWay) ?? []
            if let known = found.first(where: { $0.operation == operation }) ?? found.first {
                var reply = known.replay(of: operation, model)
                // If another token's outcome is forgotten, the caller's own one conflicts.
                if found.count > 1, known.clock <= model.clock - 600_000 { reply.otherStatuses.append(422) }
                return reply
            }
            let payers = keys.values.joined().map(\.payer)
            guard payer.mayAdd(to: payers, limit: model.setting("idempotency_keys_max")) else {
                return Retries.refusal("overloaded", model)
            }
            let reply = Retries.stored(model.serve(request))
            keys[key, default: []].append(Outcome(operation: operation, reply: reply, clock: model.clock, payer: payer))
            return reply
        }
        guard let parts = request.header("Concord-Client")?.split(separator: "; ") else { return model.serve(request) }
        let numbers = parts.dropFirst().compactMap { Int($0.drop { !$0.isNumber }) }
        let (id, sequence) = (parts[0], numbers[0])
        if clients[id]?.heardAt ?? .max <= forgottenUpTo { clients[id] = nil }
        if clients[id] == nil {
            guard sequence == 1 else { return Retries.refusal("client_expired", model) }
            guard payer.mayAdd(to: clients.values.map(\.payer), limit: model.setting("clients_max")) else {
                return Retries.refusal("overloaded", model)
            }
        }
        var client = clients[id] ?? Client(payer: payer)
        client.done = max(client.done, numbers[1])
        guard sequence > client.done else { return Retries.refusal("conflict", model) }
        client.outcomes = client.outcomes.filter { $0.key > client.done }
        defer { clients[id] = client }
        if let known = client.outcomes[sequence] { return known.replay(of: operation, model) }
        guard client.outcomes.count < model.setting("client_open_max") else {
            return Retries.refusal("overloaded", model)
        }
        let reply = Retries.stored(model.serve(request))
        client.outcomes[sequence] = Outcome(operation: operation, reply: reply, clock: model.clock, payer: payer)
        client.heardAt = model.clock
        return reply
    }

    /// Sending the request again would only replay a stored refusal.
    private static func stored(_ reply: ModelReply) -> ModelReply {
        reply.status == 507 ? reply.adding(["retryable": false]) : reply
    }

    private static func refusal(_ code: String, _ model: ClusterModel) -> ModelReply {
        var reply = ModelReply.problem(code)
        reply.revision = model.revision
        return reply
    }
}
