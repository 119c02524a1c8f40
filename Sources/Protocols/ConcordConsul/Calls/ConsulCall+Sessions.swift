import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState
import ConcordText

// The routes under /v1/session. A session is a lease with a hidden node.

extension ConsulCall {
    func createSession() throws(ConsulReply) {
        let (caller, secret, shortest) = (Array(node.utf8), gateway.randomNumber(), settings.sessionMillisecondsMin)
        try withBody { json throws(ConsulReply) -> (node: [UInt8], session: ConsulSession) in
            let fields = try Fields(json)
            try fields.refuseOtherScopes()
            let node = try fields.first("Node") ?? caller
            return (node, try ConsulSession(fields, node: node, secret: secret, shortest: shortest))
        } then: { [self] node, session throws(ConsulReply) in
            guard node != caller || machine != nil else { return try create(session) }
            afterBarrier { [self] state throws(ConsulReply) in
                try require(Right(.leases, .write), in: state)
                let catalog = Catalog(state, datacenter: settings.datacenter)
                guard catalog.mayHaveNode(node) else { throw ConsulReply(500, "Missing node registration") }
                let isBound = !GoJSON(stored: session.document)["NodeChecks"].elements.isEmpty
                guard !isBound || StepBudget.without({ try catalog.node(node, &$0) }).hasAgent else {
                    throw ConsulReply(500, "Missing check '\(CatalogCheck.serfID)' registration")
                }
                if isBound, node.folded == caller.folded { try checkOwnMachine(in: state) }
                var session = session
                if isBound { session.machine = state.machine(named: node)?.machine.name }
                try create(session)
            }
        }
    }

    private func create(_ session: ConsulSession) throws(ConsulReply) {
        let isEndless = session.leaseMilliseconds == ConsulLimits.endlessMilliseconds && session.machine == nil
        guard !isEndless || machine != nil || !settings.probeAllowList.isEmpty else {
            throw datacenterRefusal ?? .unwatched("this session would hold its keys for ever", cure: "give it a TTL")
        }
        submit(.write(.consul(.createSession(session)), .none)) { [self] result throws(ConsulReply) in
            guard case .outcome(let outcome) = result else { throw .outcomeUnknown }
            let id = ConsulSessionID(lease: LeaseID(outcome.revision.rawValue), secret: session.secret)
            respond(ConsulReply(["ID": GoJSON(id.text)]))
        }
    }

    func namedSession() throws(ConsulReply) -> ConsulSessionID {
        guard let id = ConsulSessionID(name) else {
            throw ConsulReply(500, "failed session lookup: an id must be a UUID")
        }
        return id
    }

    func renewSession() throws(ConsulReply) {
        let id = try namedSession()
        let gone = ConsulReply(404, "Session id '\(name.text)' not found")
        let right = Right(.leases, .write)
        let renew = { [self] (state: StateMachine) throws(ConsulReply) in
            try require(right, in: state)
            guard let stored = state.consulSession(id) else { throw gone }
            submit(.keepAlive(KeepAlive(leases: [id.lease], renews: true))) { [self] result throws(ConsulReply) in
                guard case .leases(let renewals) = result, case .renewed = renewals.first?.status else { throw gone }
                respond(StepBudget.without { try Filter.none.reply([stored], &$0) { $0.write(into: &$1) } })
            }
        }
        // The leader judges the renewal, so it need not wait until this member has the latest entries.
        if gateway.member.isInOutage { afterBarrier(renew) } else { withOwnState(needing: right, renew) }
    }

    func readSession() throws(ConsulReply) {
        let id = try namedSession()
        read(
            IndexedRead(subject: .session(id.lease), right: Right(.leases, .read)) { state, budget in
                try Filter.none.reply(state.consulSession(id).map { [$0] } ?? [], &budget) { $0.write(into: &$1) }
            })
    }

    func listSessions(on node: [UInt8]?) {
        read(
            IndexedRead(subject: .sessions, right: Right(.leases, .read)) { state, budget in
                let sessions =
                    try node.map { try state.consulSessions(on: $0, &budget) } ?? state.consulSessions(&budget)
                return try Filter.none.reply(sessions, &budget) { $0.write(into: &$1) }
            })
    }
}

extension ConsulSession {
    /// - Parameter shortest: the lowest TTL in milliseconds.
    fileprivate init(_ fields: Fields, node: [UInt8], secret: UInt64, shortest: UInt64) throws(ConsulReply) {
        var delay = fields["LockDelay"].isNull ? 15_000_000_000 : try fields.nanoseconds("LockDelay")
        // Consul reads a small number as seconds.
        if fields["LockDelay"].string == nil, (-999...999).contains(delay) { delay *= 1_000_000_000 }
        let (name, ttlText) = (try fields.bytes("Name"), try fields.bytes("TTL"))
        let behavior = try fields.first("Behavior") ?? Array("release".utf8)
        let named = try fields.strings("Checks") + fields.strings("NodeChecks")
        guard ["release", "delete"].contains(behavior.text) else {
            throw ConsulReply(500, "Invalid Behavior setting '\(behavior.prefix(64).text)'")
        }
        guard let nanoseconds = ttlText.isEmpty ? 0 : GoDuration.nanoseconds(ttlText) else {
            throw ConsulReply(500, "Session TTL '\(ttlText.prefix(64).text)' invalid: it is no duration")
        }
        let ttl = GoDuration.milliseconds(nanoseconds)
        guard nanoseconds == 0 || ttl >= shortest && ttl <= ConsulCallLimits.sessionMillisecondsMax else {
            let range = "\(DurationText.text(milliseconds: shortest))=24h0m0s"
            throw ConsulReply(500, "Invalid Session TTL '\(nanoseconds)', must be between [\(range)]")
        }
        let shown: GoJSON = [
            "Name": GoJSON(name), "Node": GoJSON(node), "LockDelay": GoJSON(delay), "Behavior": GoJSON(behavior),
            "TTL": GoJSON(ttlText), "NodeChecks": try nodeChecks(named, in: fields), "ServiceChecks": .null,
        ]
        // Consul lets a session live for twice its TTL, and Patroni halves its own TTL to match.
        self.init(
            secret: secret, leaseMilliseconds: ttl == 0 ? ConsulLimits.endlessMilliseconds : 2 * ttl,
            lockDelayMilliseconds: min(GoDuration.milliseconds(delay), ConsulLimits.lockDelayMillisecondsMax),
            deletesKeys: behavior.text == "delete", document: try shown.stored(as: "the session"))
    }
}

private func nodeChecks(_ named: [[UInt8]], in fields: Fields) throws(ConsulReply) -> GoJSON {
    guard named.allSatisfy({ $0.text == CatalogCheck.serfID }), !fields.isSet("ServiceChecks") else {
        throw .unsupported("sessions that are bound to other checks than serfHealth", status: 500)
    }
    guard named.isEmpty, fields.has("Checks") || fields.has("NodeChecks") else {
        return .array([GoJSON(CatalogCheck.serfID)])
    }
    return fields.has("NodeChecks") ? fields["NodeChecks"] : .array([])
}

extension StoredConsulSession {
    fileprivate func write(into writer: inout ByteWriter) {
        writer.write(#"{"ID":"#, string: Array(id.text.utf8))
        if !TrustedJSON(session.document).isEmpty {
            writer.writeRaw(",")
            writer.writeRaw(session.document.dropFirst().dropLast())
        }
        let revision = Revision(id.lease.rawValue)
        CatalogIndexes(created: revision, modified: revision).writeEnd(into: &writer)
    }
}

extension ConsulSessionID {
    /// Parses a UUID, which is the secret followed by the lease.
    init?(_ text: [UInt8]) {
        guard text.count == 36, let number = HexadecimalText.number128(text.filter { $0 != UInt8(ascii: "-") }[...])
        else { return nil }
        self.init(lease: LeaseID(UInt64(truncatingIfNeeded: number)), secret: UInt64(number >> 64))
    }

    /// Returns `nil` for an empty text, and the id of no session for any other that is no UUID.
    init?(naming text: [UInt8]) {
        guard !text.isEmpty else { return nil }
        self = ConsulSessionID(text) ?? ConsulSessionID(lease: LeaseID(0), secret: 0)
    }

    var text: String { (UInt128(secret) << 64 | UInt128(lease.rawValue)).uuid }
}

extension UInt128 {
    var uuid: String {
        var writer = ByteWriter(capacity: 36)
        for position in 0..<16 {
            if position == 4 || position == 6 || position == 8 || position == 10 { writer.write(UInt8(ascii: "-")) }
            writer.writeHexadecimal(UInt8(truncatingIfNeeded: self >> (120 - 8 * position)))
        }
        return writer.bytes.text
    }
}
