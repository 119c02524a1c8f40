import ConcordAPI
import ConcordClient
import ConcordCommandLine

extension ToolDeclaration {
    static let memberToStop = OptionalFlag(
        "stop", .text.named("MEMBER"),
        help: "Only tell whether the others can go on without this member, and it can start again.")
    static let failOn = Flag(
        "fail-on", .choice(of: ["warning", "error"]), default: "warning",
        help: "The least finding that makes it exit with 1.")
    static let ignoredFindings = OptionalFlag(
        "ignore", .list(of: .text.named("ID")), help: "Leave out the findings with these ids.")

    static let doctor = CommandDeclaration(
        "doctor", summary: "Says what is wrong with the cluster or soon will be, and what to do.",
        discussion: """
            It exits with 0 if there is no warning or error, with 1 if there is, and with 4 if no member answers. It works \
            without a quorum.
            """,
        flags: [memberToStop, failOn, ignoredFindings, AccessDeclaration.socket],
        examples: [
            .init("doctor", "Check the cluster"),
            .init("doctor --stop b && ssh b systemctl restart concord", "Restart a member only if that is safe"),
        ])
}

extension Tool {
    func doctor() async throws(ConcordError) -> ExitCode {
        if let member = parsed[ToolDeclaration.memberToStop] { return try await tellWhetherMayStop(member) }
        var report = try await examine()
        let conclusion = Tool.conclusion(report.findings)
        report.findings.removeAll { parsed[ToolDeclaration.ignoredFindings]?.contains($0.id) == true }
        await nameLargestPrefix(in: &report)
        if isJSON {
            console.print(ToolJSON.text(of: report))
        } else {
            let paragraphs = report.findings.map { finding in
                let label = finding.severity == .notice ? "notice" : console.style.red(finding.severity.rawValue)
                return
                    "\(label): \(Tool.sanitized(finding.text)) [\(Tool.sanitized(finding.id))]\n  \(Tool.sanitized(finding.advice))\n"
            }
            let isWell = report.findings.allSatisfy { $0.severity == .notice }
            console.write([UInt8]((paragraphs.joined() + (isWell ? conclusion : "")).utf8))
        }
        let threshold = DoctorFinding.Severity(rawValue: parsed[ToolDeclaration.failOn]) ?? .warning
        return report.findings.contains { $0.severity >= threshold } ? .failure : .success
    }

    /// The last line, if there is no warning or error. It claims no more than was checked.
    private static func conclusion(_ findings: [DoctorFinding]) -> String {
        guard findings.allSatisfy({ $0.severity == .notice && !["not_examined", "level_held"].contains($0.id) }) else {
            return "Nothing else is wrong in what was examined.\n"
        }
        return
            "The cluster is healthy: every member's reads, links, disk, memory, clock and log, and the limits, tokens, "
            + "certificates, jobs and agents.\n"
    }

    private func examine() async throws(ConcordError) -> DoctorDocument {
        let sampler = TopSampler(transport: transport, endpoints: client.endpoints, timeout: options.attemptTimeout)
        let examination = Examination(
            sampler: sampler, endpoints: client.endpoints, reachesOthers: parsed[AccessDeclaration.socket] == nil)
        guard let report = try await examination.run() else { throw await causeOfSilence(sampler) }
        return report
    }

    /// Finds out why no member tells its status. A member refuses a token even without a quorum.
    private func causeOfSilence(_ sampler: TopSampler) async -> ConcordError {
        for (endpoint, result) in transport.attempts.sorted(by: <) where result == "answered" {
            guard let endpoint = ConcordEndpoint(endpoint),
                case .failure(let error) = await sampler.get(StatusDocument.self, "/v1/status", at: endpoint),
                error.code == .unauthenticated || error.code == .forbidden
            else { continue }
            return error
        }
        do throws(ConcordError) {
            _ = try await request(ClusterDocument.self, "GET", "/v1/cluster")
        } catch {
            return error
        }
        return ConcordError(.unreachable, detail: "no member has told its status; try again")
    }

    /// A member cannot spend a scan of all keys on each diagnosis.
    private func nameLargestPrefix(in report: inout DoctorDocument) async {
        let measures: [String: KeyPath<UsageDocument, UInt64>] = [
            "state_full state_bytes_max": \.bytes, "state_full state_nodes_max": \.keys,
            "history_short ": \.historyBytes,
        ]
        func measure(_ finding: DoctorFinding) -> KeyPath<UsageDocument, UInt64>? {
            measures["\(finding.id) \(finding.subject ?? "")"]
        }
        guard report.findings.contains(where: { measure($0) != nil }),
            !report.findings.contains(where: { $0.id == "no_leader" }),
            let usage = try? await wholeUsage(limit: 100)
        else { return }
        let parts = (usage.rows ?? []).flatMap { $0.rows ?? [$0] }
        for (position, finding) in report.findings.enumerated() {
            guard let measure = measure(finding),
                let largest = parts.max(by: { $0[keyPath: measure] < $1[keyPath: measure] })
            else { continue }
            let percent = largest[keyPath: measure] * 100 / max(usage[keyPath: measure], 1)
            report.findings[position].text += " \(largest.name ?? "") has \(percent) % of it."
            guard let name = largest.name, let range = finding.advice.firstRange(of: "PREFIX") else { continue }
            if name.utf8.last == UInt8(ascii: "/") {
                report.findings[position].advice.replaceSubrange(range, with: ShellWord.quoted(name))
            }
        }
    }

    // MARK: Stopping a member

    private func tellWhetherMayStop(_ name: String) async throws(ConcordError) -> ExitCode {
        let began = ContinuousClock.now
        let before = try await request(ClusterDocument.self, "GET", "/v1/cluster")
        guard
            let leaving = before.members.first(where: { $0.id == name })
                ?? before.members.first(where: { $0.name == name })
        else {
            return failUsage("the members are \(Tool.sanitized(before.members.map(\.name).joined(separator: ", ")))")
        }
        let verdict = try await watch(
            leaving, goal: before.members.first(where: \.isLeader)?.matchIndex ?? .max, since: began)
        let answer = verdict.mayStop ? "Yes, \(leaving.name) may stop" : "No, do not stop \(leaving.name)"
        console.print(isJSON ? ToolJSON.text(of: verdict) : Tool.sanitized("\(answer): \(verdict.reason)."))
        return verdict.mayStop ? .success : .failure
    }

    /// Waits until all that a yes rests on has been seen after the question was asked, or until there is a reason for a no.
    private func watch(_ leaving: ClusterDocument.Member, goal: UInt64, since began: ContinuousClock.Instant)
        async throws(ConcordError) -> StopVerdict
    {
        let patience = ToolLimits.stopPatienceMilliseconds
        try? await Task.sleep(for: .milliseconds(StopVerdict.watchMilliseconds))
        while true {
            let watched = UInt64((ContinuousClock.now - began) / .milliseconds(1))
            let report = try await examine()
            let cluster = try await request(ClusterDocument.self, "GET", "/v1/cluster")
            let hopeful = StopVerdict(
                stopping: leaving, of: cluster, report, goal: goal, freshness: max(watched, patience))
            guard hopeful.mayStop, watched < patience else { return hopeful }
            let strict = StopVerdict(stopping: leaving, of: cluster, report, goal: goal, freshness: watched)
            let checked = report.members?.first { $0.name == leaving.name }?.checkedMilliseconds
            if strict == hopeful, checked ?? 0 < watched { return strict }
            try? await Task.sleep(for: .milliseconds(ToolLimits.stopPollMilliseconds))
        }
    }
}
