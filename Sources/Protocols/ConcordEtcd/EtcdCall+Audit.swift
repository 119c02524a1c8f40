internal import ConcordAPI
internal import ConcordGateway
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordReplica

// What the audit log says about etcd's calls: keys and names, but no values or passwords.

extension EtcdCall {
    var shownSubject: String { EtcdCall.shown(subject) }

    func auditEntry(of body: ReplicaRequest.Body) -> AuditEntry? {
        var entry = auditEntry(about: subject)
        switch body {
        case .write(.etcd(.transaction(let transaction)), _, _) where method == .txn || method == .deleteRange:
            transaction.forEachStep { step in
                if case .put(let put) = step { entry.details.append("put \(EtcdCall.shown(put.key))") }
                guard case .delete(let range, _) = step else { return }
                let end = range.isSingle ? "" : range.isEndless ? " to the end" : " to \(EtcdCall.shown(range.end))"
                entry.details.append("delete \(EtcdCall.shown(range.key))\(end)")
            }
        case .write(.etcd(.access(.grantRole(_, let role))), _, _),
            .write(.etcd(.access(.revokeRole(_, let role))), _, _):
            entry.details = ["role \(EtcdCall.shown(role))"]
        case .write(.etcd(.access(.grantPermission(_, let right))), _, _): entry.details = [right.text]
        case .write, .backup, .transferLeadership: break
        case .keepAlive, .read, .poll, .watch, .cluster: return nil
        }
        return entry
    }

    func audit(_ entry: AuditEntry, _ reply: ReplicaReply, _ failure: GRPCStatus?) {
        var entry = entry
        // This member may have learned of the user only while the call waited.
        entry.tokenID = entry.tokenID ?? token?.id
        if case .failed(.outcomeUnknown) = reply.result {
            entry.result = "unknown"
        } else if let failure {
            (entry.result, entry.isDenial, entry.details) = ("\(failure.code)", failure.isDenial, [])
        } else if case .outcome(let outcome) = reply.result {
            entry.revision = outcome.revision
        }
        gateway.audit(entry)
    }

    /// - Parameter key: names one watch of a stream.
    func audit(denial: GRPCStatus, of key: [UInt8]? = nil) {
        guard gateway.isAuditing else { return }
        var entry = auditEntry(about: key ?? subject)
        (entry.result, entry.isDenial) = ("\(denial.code)", true)
        gateway.audit(entry)
    }

    private func auditEntry(about key: [UInt8]) -> AuditEntry {
        var entry = AuditEntry(
            principal: principal, on: channel, method: "etcd \(method.name)", path: EtcdCall.shown(key))
        entry.tokenID = token?.id
        return entry
    }

    private static func shown(_ key: [UInt8]) -> String {
        TokenText.redacted(key[...], cutAt: CallLimits.auditedKeyBytesMax)
    }
}
