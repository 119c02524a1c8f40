import ConcordClient

/// How a member is doing, by the leader's account and by its own.
struct MemberStanding: Sendable {
    let member: ClusterStatus.Member
    /// `nil` if the member was not asked.
    var answer: Result<MemberStatus, ConcordError>?
    var appliesNothing = false

    var status: MemberStatus? { try? answer?.get() }

    var isSilent: Bool { member.silentMilliseconds ?? 0 >= ToolLimits.memberSilentMilliseconds }

    /// The leader's figure says nothing about a member that it does not hear.
    var shownLag: UInt64? { isSilent ? nil : member.lag }

    /// What is known to be wrong. An address that this machine cannot reach is not, because the cluster may.
    var trouble: String? {
        if isSilent { return "silent for \((member.silentMilliseconds ?? 0) / 1000)s" }
        if let status, !status.isReady { return status.reason ?? "not ready" }
        return appliesNothing ? "applies nothing" : nil
    }

    var state: String { trouble ?? (status == nil ? "no answer at its URL" : "ready") }
}

extension Tool {
    /// Asks the members about themselves, all at once.
    /// - Parameter asksSilent: whether to ask also those that the leader does not hear, which may take a timeout.
    func conditions(of cluster: ClusterStatus, asksSilent: Bool) async -> [MemberStanding] {
        let first = await concurrently(cluster.members.map { MemberStanding(member: $0) }) { condition in
            var condition = condition
            if asksSilent || !condition.isSilent { condition.answer = await status(of: condition.member) }
            return condition
        }
        let committed = first.compactMap(\.status).filter { $0.cluster == cluster.id }.map(\.commitIndex).max() ?? 0
        return await concurrently(first) { condition in
            var condition = condition
            if condition.trouble == nil, let applied = condition.status?.appliedIndex, applied < committed {
                condition.appliesNothing = await stays(condition.member, at: applied)
            }
            return condition
        }
    }

    /// Names the members in trouble on standard error.
    func warn(about conditions: [MemberStanding]) {
        for condition in conditions {
            guard let trouble = condition.trouble else { continue }
            note("member \(condition.member.name) needs attention: \(trouble)")
        }
    }

    private func status(of member: ClusterStatus.Member) async -> Result<MemberStatus, ConcordError>? {
        guard let endpoint = member.clientURL.flatMap({ ConcordEndpoint($0) }) else { return nil }
        do throws(ConcordError) {
            // Without credentials, members behind a proxy that terminates TLS are still asked directly.
            let secured = hasCredentials ? endpoint.secured(like: client.endpoints) : endpoint
            return .success(try await client.status(of: secured))
        } catch {
            return .failure(error)
        }
    }

    private func stays(_ member: ClusterStatus.Member, at applied: UInt64) async -> Bool {
        let deadline = ContinuousClock.now + .milliseconds(ToolLimits.applyPatienceMilliseconds)
        repeat {
            try? await Task.sleep(for: .milliseconds(50))
            guard case .success(let status) = await status(of: member), status.appliedIndex == applied else {
                return false
            }
        } while ContinuousClock.now < deadline
        return true
    }

    private func concurrently(
        _ conditions: [MemberStanding], _ update: @escaping @Sendable (MemberStanding) async -> MemberStanding
    ) async -> [MemberStanding] {
        await withTaskGroup(of: (Int, MemberStanding).self) { group in
            for (position, condition) in conditions.enumerated() {
                group.addTask { (position, await update(condition)) }
            }
            var updated = conditions
            for await (position, condition) in group { updated[position] = condition }
            return updated
        }
    }
}
