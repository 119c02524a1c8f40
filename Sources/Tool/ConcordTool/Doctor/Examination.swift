import ConcordAPI
import ConcordClient
import ConcordModel

/// Asks every member that it can reach for its findings, and tries a linearizable read there.
struct Examination: Sendable {
    private struct Visit: Sendable {
        var endpoint: ConcordEndpoint
        var status: Result<StatusDocument, ConcordError>
        var document: Result<DoctorDocument, ConcordError>?
        var readFailure: ConcordError?

        var known: StatusDocument? { try? status.get() }
        var own: DoctorDocument? { try? document?.get() }
    }

    let sampler: TopSampler
    let endpoints: [ConcordEndpoint]
    /// False if all requests go to one admin socket.
    let reachesOthers: Bool

    /// Returns `nil` if no member tells its status.
    func run() async throws(ConcordError) -> DoctorDocument? {
        var visits = await visit(endpoints)
        if reachesOthers {
            let met = Set(visits.compactMap { $0.known?.name })
            let urls = visits.flatMap { $0.own?.members ?? [] }.filter { !met.contains($0.name) }.map(\.clientURL)
            visits += await visit(urls.compactMap(endpoint).filter { !endpoints.contains($0) })
        }
        // A member that is cut off takes the others for dead. One with a leader is believed, and the leader knows most.
        let answers = visits.compactMap { visit in visit.known.map { (visit: visit, status: $0) } }
        let current = answers.filter { one in !answers.contains { $0.status.succeeds(one.status) } }
        let ready = current.filter(\.status.ready)
        guard let best = ready.first(where: { $0.status.role == "leader" }) ?? ready.first ?? current.first else {
            return nil
        }
        guard var report = try best.visit.document?.get() else { return nil }
        let peers = answers.filter { $0.status.clusterID ?? best.status.clusterID == best.status.clusterID }
        for own in peers.compactMap(\.visit.own) where own.member != report.member { report.add(own) }
        for peer in peers {
            report.judge(peer.status, hasReported: peer.visit.own?.members != nil, peer.visit.readFailure)
        }
        for member in report.members ?? [] where !peers.contains(where: { $0.status.name == member.name }) {
            noteUnreached(member, visits, in: &report)
        }
        if reachesOthers {
            let met = (report.members ?? []).filter { member in peers.contains { $0.status.name == member.name } }
            let findings = await checkAdvertisedURLs(of: met, visits)
            report.findings += findings
        }
        if let other = answers.first(where: { $0.status.clusterID ?? best.status.clusterID != best.status.clusterID }) {
            let isAncestor = best.status.succeeds(other.status)
            let relation = isAncestor ? "an old cluster, which was replaced by that of" : "another cluster than"
            let text = "\(other.visit.endpoint) belongs to \(relation) \(best.visit.endpoint). They share no data."
            let advice =
                (isAncestor ? "Stop that member at once," : "Correct the endpoints, or stop that member")
                + " and let it --join with an empty directory."
            report.findings.insert(
                DoctorFinding("other_cluster", .error, subject: other.status.name, text, advice: advice), at: 0)
        }
        report.findings.sort { $0.severity > $1.severity }
        return report
    }

    private func endpoint(_ url: String?) -> ConcordEndpoint? {
        url.flatMap { ConcordEndpoint($0) }?.secured(like: endpoints)
    }

    /// Asks concurrently, so that frozen members cost a single timeout.
    private func visit(_ targets: [ConcordEndpoint]) async -> [Visit] {
        await withTaskGroup(of: Visit.self) { group in
            for endpoint in Set(targets) { group.addTask { await visit(one: endpoint) } }
            let visits = await group.reduce(into: [Visit]()) { $0.append($1) }
            return visits.sorted { $0.endpoint.description < $1.endpoint.description }
        }
    }

    private func visit(one endpoint: ConcordEndpoint) async -> Visit {
        var visit = Visit(
            endpoint: endpoint, status: await sampler.get(StatusDocument.self, "/v1/status", at: endpoint))
        guard let status = visit.known else { return visit }
        visit.document = await sampler.get(DoctorDocument.self, "/v1/doctor", at: endpoint)
        // This read needs no more than the right to ask the doctor.
        if status.ready, case .failure(let error) = await sampler.get(ClusterDocument.self, "/v1/cluster", at: endpoint)
        {
            visit.readFailure = error
        }
        return visit
    }

    /// Finds the members that have answered at one URL, but do not at the one to which they send clients.
    private func checkAdvertisedURLs(of members: [DoctorDocument.Member], _ earlier: [Visit]) async -> [DoctorFinding] {
        let visited = Set(earlier.map(\.endpoint))
        let targets: [ConcordEndpoint] = members.compactMap { endpoint($0.clientURL) }
        let later = await visit(targets.filter { !visited.contains($0) })
        let visits = earlier + later
        var findings: [DoctorFinding] = []
        for member in members {
            guard let target = endpoint(member.clientURL), let tried = visits.first(where: { $0.endpoint == target })
            else { continue }
            let reason: String
            switch tried.status {
            case .failure(let error): reason = error.detail
            case .success(let status):
                if status.name == member.name { continue }
                reason = "\(status.name) answers there"
            }
            findings.append(
                DoctorFinding(
                    "not_examined", .notice, subject: "the URL of \(member.name)",
                    "\(member.name) could not be asked at \(target), which it advertises: \(reason).",
                    advice: "Correct its --advertise-client, unless that URL is for another network or a proxy."))
        }
        return findings
    }

    /// The URL that a member advertises may be meant for other networks, so only a configured one must work.
    private func noteUnreached(_ member: DoctorDocument.Member, _ visits: [Visit], in report: inout DoctorDocument) {
        guard !report.has(["member_down"], about: member.name) else { return }
        let target = endpoint(member.clientURL)
        var failure: ConcordError?
        if case .failure(let error) = visits.first(where: { $0.endpoint == target })?.status { failure = error }
        let place = failure.map { " at \(target?.description ?? ""): \($0.detail)" } ?? ""
        if failure != nil, let target, endpoints.contains(target) {
            let finding = DoctorFinding(
                "member_unreachable", .error, subject: member.name,
                "\(member.name) does not serve this client\(place).",
                advice: "Check that it runs, and its client port, its certificate and the firewalls on the way.")
            return report.findings.append(finding)
        }
        guard !report.has(["not_examined"], about: member.name) else { return }
        report.findings.append(
            DoctorFinding(
                "not_examined", .notice, subject: member.name, "No read could be tried at \(member.name)\(place).",
                advice: "Name all members in --endpoints, on a machine that reaches them."))
    }
}

extension DoctorDocument {
    /// Adds what another member says of itself, which is newer than its report, and may not have arrived at all.
    fileprivate mutating func add(_ other: DoctorDocument) {
        for finding in other.findings where finding.reporter == other.member {
            let known = findings.firstIndex { $0.id == finding.id && $0.subject == finding.subject }
            if let known { findings[known] = finding } else { findings.append(finding) }
        }
        guard let own = other.members?.first(where: { $0.name == other.member }), own.checkedMilliseconds != nil else {
            return
        }
        findings.removeAll { $0.id == "not_examined" && $0.subject == own.name }
        if members == nil { members = other.members }
        if let position = members?.firstIndex(where: { $0.name == own.name }) { members?[position] = own }
    }

    /// Adds what a client has met at a member, unless a finding explains it already.
    fileprivate mutating func judge(_ status: StatusDocument, hasReported: Bool, _ readFailure: ConcordError?) {
        let name = status.name
        if !hasReported, !has(["not_examined"], about: name) {
            findings.append(
                DoctorFinding(
                    "not_examined", .notice, subject: name,
                    "\(name) has not told of its faults and links.",
                    advice: "Ask again, or read its log."))
        }
        guard let reason = status.ready ? readFailure?.detail : status.reason ?? "it is not ready",
            !has(["member_unready", "member_diverged"], about: name),
            !findings.contains(where: { ["no_leader", "not_formed"].contains($0.id) })
        else { return }
        findings.append(
            DoctorFinding(
                "read_fails", .error, subject: name, "A linearizable read fails at \(name): \(reason).",
                advice: "Ask again if it has just started. Otherwise check its load, and its link to the leader."))
    }
}

extension StatusDocument {
    fileprivate func succeeds(_ other: Self) -> Bool { lineage.succeeds(other.lineage) }

    private var lineage: ClusterLineage {
        ClusterLineage(clusterID.flatMap { HexadecimalText.number128(ArraySlice($0.utf8)) } ?? 0)
    }
}
