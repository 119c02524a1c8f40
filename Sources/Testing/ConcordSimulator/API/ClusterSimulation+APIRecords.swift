import ConcordBackup
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReference
import ConcordScripted
import ConcordState
import ConcordStorage

// What an operator gets from a member: its audit log, its metrics and its backups.

extension ClusterSimulation {
    func startRecord(of member: SimulatedMember) {
        guard let api, let port = member.ingress?.port else { return }
        port.gateway.limits = api.limits
        port.gateway.isAuditing = api.isAuditing
        let record = ProcessRecord(isAuditing: api.isAuditing)
        member.ingress?.record = record
        self.api?.history.processes.append(record)
    }

    func recordNotices(of member: SimulatedMember) {
        guard let port = member.ingress?.port else { return }
        for case .clientDropped(_, let address, let reason) in port.gateway.notices {
            traceEvent("\(member.name) drops \(address): \(reason)")
        }
        for case .audit(let entry) in port.gateway.notices {
            let line = ProcessRecord.AuditLine(
                address: entry.address ?? "", method: entry.method, path: entry.path,
                tokenID: entry.tokenID.map { String(decoding: $0, as: UTF8.self) }, result: entry.result,
                isDenial: entry.isDenial, revision: entry.revision.map { Int($0.rawValue) }, details: entry.details)
            if member.ingress?.record?.auditLog?.append(line) == nil {
                problem("\(member.name) audits without an audit log")
            }
        }
        let buffered = port.gateway.buffered
        if buffered.requests != port.channels.reduce(0, { $0 + $1.input.count + $1.held.requests })
            || buffered.responses != port.channels.reduce(0, { $0 + $1.unsentBytes + $1.held.responses })
        {
            problem("\(member.name) counts \(buffered), which its connections do not hold")
        }
    }

    /// Checks that a healthy member has let go of everything that its clients asked for, and reads its metrics.
    func checkClientsAreForgotten() {
        for member in members where healing?.quorum.contains(member.position) == true && member.isUp && serves(member) {
            guard let port = member.ingress?.port else { continue }
            let gateway = port.gateway
            guard port.channels.isEmpty, gateway.admittedCount + gateway.queuedCount == 0, !gateway.isBusy,
                !gateway.isWatching
            else {
                return problem(
                    "\(member.name) still works for clients that have left: \(port.channels.count) channels, "
                        + "\(gateway.admittedCount) admitted, \(gateway.queuedCount) queued, watching: \(gateway.isWatching)"
                )
            }
            member.ingress?.record?.metrics = ScrapedMetrics(port.metrics)
        }
    }

    /// A backup must restore to the state that the cluster had at its index.
    func checkBackups(among calls: [APICall]) {
        for call in calls {
            guard let response = call.response, let index = response.backupIndex, !call.request.isHead else { continue }
            var reader = BackupReader(.state)
            do throws(BackupError) {
                try reader.take(response.body)
                let content = try reader.finish()
                let position = content.header.base.position.index
                // A backup of a member's log may have entries that never commit.
                guard call.request.isLinearizable else { continue }
                if position.rawValue != index || content.state?.stateHash != backupHashes[position] {
                    problem("this is not the state at index \(index): \(call.request)")
                }
            } catch {
                problem("a backup cannot be restored: \(error)")
            }
        }
    }
}
