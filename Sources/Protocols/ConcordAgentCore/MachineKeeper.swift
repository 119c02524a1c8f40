import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel

/// What the cluster said when the machine was attached.
struct Attachment {
    let view: MachineView
    let lease: LeaseID
    /// Counts the times that this run has attached.
    let number: Int

    func header(_ settings: AgentCore.Settings, isFromFile: Bool = false) -> MachineHeader {
        MachineHeader(
            MachineClaim(name: Array(settings.name.utf8), secret: view.secret, isFromFile: isFromFile),
            address: view.address)
    }

    func request(telling content: MachineReportDocument.Content, _ desk: Desk) -> MemberRequest {
        desk.request(
            .post, query: "?lease=\(HexadecimalText.text(lease.rawValue))",
            body: MachineReportDocument.body(of: content))
    }
}

/// Attaches the machine, renews its lease, and tells the cluster of its departure. A renewal never waits for another
/// call.
struct MachineKeeper {
    /// The latest one, which may have been lost since.
    private var attachment: Attachment?
    private var hasLease = false
    private var safeUntil: UInt64 = 0
    /// Set while the record is missing or wrong. A lease that is left is renewed meanwhile.
    private var attachAt: UInt64? = 0
    private var attaching: AgentCall.ID?
    /// Whether `attaching` only reads the record, and whether that has just shown no other agent of this machine.
    private var isLooking = false
    private var hasLooked = false
    /// The status with which the latest attempt was refused.
    private var refusal: Int?

    private var renewAt: UInt64 = 0
    private var renewing: (id: AgentCall.ID, lease: LeaseID, sentAt: UInt64)?
    /// The revision at which the lease last gained or lost its record, or the record changed.
    private var leaseRevision: UInt64?
    private var isCutOff = false
    private var isAddressLocal: Bool?

    private var departure: (kind: MachineDeparture, call: AgentCall.ID?, sendAt: UInt64)?
    private var hasDeparted = false
    private var random: SeededRandom

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    var isDeparting: Bool { departure != nil }

    func usableAttachment(now: UInt64) -> Attachment? {
        hasLease && attachAt == nil && now < safeUntil && !isDeparting ? attachment : nil
    }

    func standing(_ settings: AgentCore.Settings) -> AgentStanding {
        let unattached = MachineHeader(
            MachineClaim(name: Array(settings.name.utf8), secret: 0), address: settings.address ?? "127.0.0.1")
        var header = attachment?.header(settings) ?? unattached
        if refusal == 409 { header.claim.secret = 0 }
        return AgentStanding(
            header: header, safeUntil: safeUntil, datacenter: attachment?.view.datacenter,
            isTokenRefused: refusal == 401 || refusal == 403, hasDeparted: hasDeparted, whyDetached: whyDetached,
            hasLeft: departure?.kind == .left)
    }

    private var whyDetached: String {
        if departure?.kind == .left { return "the machine has left the cluster; restart the agent to join again" }
        switch refusal {
        case 401, 403: return "the members refuse the agent's token; its log says why"
        case 409: return "another machine or an earlier boot still has this name"
        case .some: return "the members refuse to attach the machine; the agent's log says why"
        case nil: return "the agent cannot renew its machine's lease, so the machine's sessions may end at any moment"
        }
    }

    // MARK: Calls

    var nextDeadline: UInt64 {
        if let departure { return hasDeparted || departure.call != nil || attaching != nil ? .max : departure.sendAt }
        return min(attaching == nil ? attachAt ?? .max : .max, hasLease && renewing == nil ? renewAt : .max)
    }

    mutating func advance(_ desk: inout Desk) {
        guard !isDeparting else { return sendDeparture(&desk) }
        if let attachAt, attachAt <= desk.now, attaching == nil, desk.settings.isIDGiven, !hasLooked {
            isLooking = true
            attaching = desk.send(desk.request(.get), patience: MachineKeeper.patience(desk.settings))
        } else if let attachAt, attachAt <= desk.now, attaching == nil {
            hasLooked = false
            let settings = desk.settings
            var query = "?ttl_ms=\(settings.ttlMilliseconds)&id=\(HexadecimalText.text(settings.identity.id))"
            query += "&boot=\(HexadecimalText.text(settings.identity.boot))"
            if let address = settings.address { query += "&address=\(address)" }
            if let attachment { query += "&from=\(attachment.view.address)" }
            let body =
                settings.metadata.isEmpty ? [] : JSONDocument.encode(AttachmentRequest(metadata: settings.metadata))
            attaching = desk.send(
                desk.request(.put, query: query, body: body), patience: MachineKeeper.patience(settings))
        }
        guard hasLease, let attachment, renewing == nil, renewAt <= desk.now else { return }
        let path = "/v1/leases/\(HexadecimalText.text(attachment.lease.rawValue))/keepalive"
        var request = MemberRequest(method: .post, target: Array(path.utf8))
        request.add(token: desk.token)
        request.add("Concord-Cluster", HexadecimalText.text(attachment.view.cluster).utf8)
        renewing = (desk.send(request, patience: desk.settings.ttlMilliseconds / 5), attachment.lease, desk.now)
    }

    /// After a partition, the leader gives the agents one TTL to return.
    private static func patience(_ settings: AgentCore.Settings) -> UInt64 {
        min(settings.ttlMilliseconds / 2, AgentLimits.callMilliseconds)
    }

    /// - Returns: whether the machine's record may have changed.
    mutating func receive(_ answer: AgentCall.Answer, of id: AgentCall.ID, _ desk: inout Desk) -> Bool {
        if id == attaching {
            attaching = nil
            if exchange(&isLooking, with: false) { looked(answer, &desk) } else { attached(answer, &desk) }
        } else if id == departure?.call {
            departed(answer, &desk)
        } else if let renewal = renewing, renewal.id == id {
            renewing = nil
            guard hasLease, renewal.lease == attachment?.lease else { return false }
            return renewed(answer, sentAt: renewal.sentAt, &desk)
        }
        return false
    }

    /// The members take the same boot at the same address for a restart, because a container's id may change. An id that
    /// the operator has given does not.
    private mutating func looked(_ answer: AgentCall.Answer, _ desk: inout Desk) {
        guard let response = response(in: answer, &desk), !response.isTransient else {
            return attachAt = desk.now + retryDelay(desk.settings)
        }
        guard response.status == 200, let view = try? MachineView(decoding: response.body), view.lease != nil,
            view.departure == nil, view.isOfTwin(desk.settings)
        else { return hasLooked = true }
        refusal = 409
        loseLease()
        attachAt = desk.now + AgentLimits.retryMilliseconds
        desk.notify(.refused("another agent on this machine has the same name, and another --id"))
    }

    private mutating func attached(_ answer: AgentCall.Answer, _ desk: inout Desk) {
        attachAt = desk.now + retryDelay(desk.settings)
        guard let response = response(in: answer, &desk) else { return }
        guard response.status == 200, let view = try? MachineView(decoding: response.body), let lease = view.lease
        else {
            refusal = response.status
            attachAt = desk.now + AgentLimits.retryMilliseconds + random.below(AgentLimits.retryMilliseconds / 4)
            if response.status == 409 { loseLease() }
            let isOld = response.status == 404
            return desk.notify(.refused(isOld ? "the members know no agents: upgrade them first" : response.complaint))
        }
        if view.address != attachment?.view.address { isAddressLocal = nil }
        attachment = Attachment(view: view, lease: lease, number: (attachment?.number ?? 0) + 1)
        hasLease = true
        attachAt = nil
        refusal = nil
        renewAt = desk.now
        leaseRevision = nil
        desk.effects.members = view.members
        desk.notify(.attached(address: view.address))
    }

    private mutating func renewed(_ answer: AgentCall.Answer, sentAt: UInt64, _ desk: inout Desk) -> Bool {
        let ttl = desk.settings.ttlMilliseconds
        renewAt = desk.now + retryDelay(desk.settings)
        guard let response = response(in: answer, &desk) else { return false }
        guard !response.isTransient else {
            noteCutOff(response.complaint, &desk)
            return false
        }
        guard response.status == 200 else {
            // A refusal of the token does not shorten the lease, and another token may take the machine over in time.
            let until = response.status == 401 || response.status == 403 ? safeUntil : 0
            loseLease()
            safeUntil = until
            desk.notify(.leaseLost(response.complaint))
            return false
        }
        safeUntil = sentAt + ttl * 3 / 4
        // The jitter spreads a fleet that a partition has brought into step.
        renewAt = sentAt + ttl / 4 - retryDelay(desk.settings) / 2
        if exchange(&isCutOff, with: false) {
            desk.notify(.reconnected)
            noteNewRoute()
        }
        let revision = JSONDocument.decodeReply(LeaseDocument.self, from: response.body)?.revision
        return exchange(&leaseRevision, with: revision).map { $0 != revision } ?? false
    }

    /// Returns `nil` if no member with a leader has answered.
    private mutating func response(in answer: AgentCall.Answer, _ desk: inout Desk) -> ServiceResponse? {
        switch answer {
        case .success(let response) where !response.lacksLeader: return response
        case .success(let response): noteCutOff(response.complaint, &desk)
        case .failure(let failure): noteCutOff(failure.reason, &desk)
        }
        return nil
    }

    private mutating func noteCutOff(_ reason: String, _ desk: inout Desk) {
        isCutOff = true
        desk.notify(.cutOff(reason))
    }

    private mutating func retryDelay(_ settings: AgentCore.Settings) -> UInt64 {
        let longest = min(settings.ttlMilliseconds / 20, 500)
        return longest - random.below(longest / 2)
    }

    private mutating func loseLease() {
        hasLease = false
        safeUntil = 0
        attachAt = attachAt ?? 0
    }

    // MARK: The record

    /// Attaches again if the cluster's record is not what the agent has stated.
    /// - Parameter view: `nil` if there is no record.
    /// - Returns: whether the view is that of the current attachment.
    mutating func confirm(_ view: MachineView?, of number: Int, _ settings: AgentCore.Settings) -> Bool {
        guard let attachment, attachment.number == number, attachAt == nil else { return false }
        guard let view, view.cluster == attachment.view.cluster, view.lease == attachment.lease,
            !view.isOfTwin(settings)
        else {
            loseLease()
            return false
        }
        let isRight =
            view.address == attachment.view.address && view.departure == nil
            && view.identity?.boot == settings.identity.boot
        if !isRight { attachAt = 0 }
        return isRight
    }

    /// A machine moves only when it has lost its address, because members on several networks see different ones.
    mutating func note(_ address: String, isLocal: Bool, _ desk: inout Desk) {
        guard desk.settings.address == nil, address == attachment?.view.address else { return }
        if exchange(&isAddressLocal, with: isLocal) != false, !isLocal { attachAt = attachAt ?? 0 }
    }

    /// Behind NAT, only the members can tell that the address has changed.
    mutating func noteNewRoute() { if isAddressLocal == false { attachAt = attachAt ?? 0 } }

    // MARK: Departure

    mutating func depart(_ kind: MachineDeparture) {
        guard departure?.kind != .left, departure?.kind != kind else { return }
        departure = (kind, nil, 0)
        hasDeparted = false
    }

    /// An attachment that is under way would undo the departure, so that ends first.
    private mutating func sendDeparture(_ desk: inout Desk) {
        guard let (kind, call, sendAt) = departure, call == nil, sendAt <= desk.now, attaching == nil, !hasDeparted
        else { return }
        guard let attachment, hasLease else { return hasDeparted = true }
        let query = "?as=\(kind.name)&lease=\(HexadecimalText.text(attachment.lease.rawValue))"
        departure?.call = desk.send(desk.request(.delete, query: query), patience: AgentLimits.farewellMilliseconds / 3)
    }

    private mutating func departed(_ answer: AgentCall.Answer, _ desk: inout Desk) {
        let sendAt = desk.now + retryDelay(desk.settings)
        departure?.call = nil
        departure?.sendAt = sendAt
        guard let response = response(in: answer, &desk), let kind = departure?.kind else { return }
        hasDeparted = !response.isTransient || desk.now >= safeUntil
        desk.notify(response.status == 200 ? .departed(kind) : .refused(response.complaint))
    }
}

extension MachineView {
    fileprivate func isOfTwin(_ settings: AgentCore.Settings) -> Bool {
        settings.isIDGiven && identity?.boot == settings.identity.boot && identity != settings.identity
    }
}
