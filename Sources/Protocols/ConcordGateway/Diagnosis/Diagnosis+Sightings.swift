import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordReplica
import ConcordState

// Findings from what the cluster has been told of its tokens' users and of its backups.

extension Diagnosis {
    mutating func checkTokenUsers() {
        let clock = status.clusterClock
        var (behindCount, refusedCount) = (0, 0)
        let countMax = namesTokens ? DiagnosisLimits.subjectsMax : 1
        for id in state.sightings.troubledTokens(limit: DiagnosisLimits.troubledTokensMax) {
            let (users, token) = (state.sightings.users(of: id), state.access.token(named: id))
            let name = namesTokens ? String(decoding: id, as: UTF8.self) : nil
            let title = name.map { "the token \($0)" } ?? "a token"
            let behind = token.map { users.behind($0, clock: clock).filter { $0.standing == .old } } ?? []
            if !behind.isEmpty, let end = token?.previousRefusedAt, behindCount < countMax {
                behindCount += 1
                add(
                    "old_secret_used", .warning, subject: name,
                    "The old secret of \(title) ends in \(Diagnosis.span(end - clock)), and still comes from \(list(behind))."
                        + others(after: behindCount),
                    advice: "Give those programs the new secret before the old one ends.")
            }
            guard case let refused = users.lockedOut(of: token, clock: clock), !refused.isEmpty, refusedCount < countMax
            else {
                continue
            }
            refusedCount += 1
            let command =
                token == nil ? "create \(name ?? "NAME") --role ROLE" : "rotate \(name ?? "NAME") --overlap 0s"
            let cure =
                refused.allSatisfy { $0.mark == 0 }
                ? "Their certificates need a token, and must be newer than the end of the last one."
                : "If theirs should work, as after a restore, let it in with 'concord token \(command) --from FILE'."
            add(
                "token_refused", refused.contains(where: \.isRepeated) ? .warning : .notice, subject: name,
                "Programs at \(list(refused)) are refused: "
                    + (token == nil
                        ? "\(title) has expired or been revoked." : "what they show of \(title) is not valid.")
                    + others(after: refusedCount),
                advice: "Give them a valid token, or stop them. " + cure)
        }
    }

    private func list(_ sightings: [TokenSighting]) -> String {
        guard namesTokens else { return sightings.count == 1 ? "one address" : "\(sightings.count) addresses" }
        return TokenDocument.abridged(sightings.map { String(decoding: $0.address, as: UTF8.self) }.sorted())
    }

    /// Ends the text of the last finding of its kind for which there is room.
    func others(after count: Int) -> String {
        count < DiagnosisLimits.subjectsMax ? "" : " 'concord token list' may show more such tokens."
    }

    mutating func checkBackups() {
        let job = state.sightings.backups.job
        let age = wallMilliseconds.reduced(by: job.endedAt)
        if !job.failure.isEmpty {
            add(
                "backup_failed", .warning, "The backup job failed \(Diagnosis.span(age)) ago: \(job.failure)",
                advice:
                    "'journalctl -u concord-backup' on its machine has the cause. Mend that, and run the job again. If it is "
                    + "gone for good, say 'concord snapshot report --every never'.")
        } else if job.periodMilliseconds > 0, age.reduced(by: job.periodMilliseconds) > job.periodMilliseconds / 4 {
            add(
                "backup_overdue", .warning,
                "The backup job should run every \(DurationText.text(milliseconds: job.periodMilliseconds)), and has not been "
                    + "heard of for \(Diagnosis.span(age)).",
                advice:
                    "Check its machine, its timer and its token, and run it again. If it is meant to run less often, set "
                    + "CONCORD_BACKUP_EVERY there. If it is gone for good, say 'concord snapshot report --every never'."
            )
        }
    }
}
