import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted

// The short names by which the episodes expect replies, and count and lose messages.

extension ScriptedCluster.Call {
    /// The kind of the reply, such as `applied`, a refusal's code or a failure.
    var kind: String {
        switch reply?.result {
        case nil: "none"
        case .outcome(let outcome):
            if case .refused(let refusal) = outcome.verdict { "\(refusal.code)" } else { "applied" }
        case .failed(.noLeader(ReplicaLimits.noLeaderRetryMilliseconds)): "noLeader"
        case .failed(.transferRefused(let refusal)): "\(refusal)"
        case .failed(.denied(let denial)): denial == .unauthenticated ? "unauthenticated" : "forbidden"
        case .failed(let failure): "\(failure)"
        case .answer(.notFound): "notFound"
        case .answer, .cluster, .backup, .watch, .leases: "answer"
        case .leader(let leader): "\(leader.name) at \(leader.clientURL ?? "no URL") leads"
        }
    }
}

extension PeerMessage {
    /// The name of the message's case. A follower's request for a read barrier is a `barrier`.
    var kind: String {
        switch self {
        case .raft(let message):
            switch message.body {
            case .barrierRequest: "barrier"
            case .append: "append"
            case .timeoutNow: "timeoutNow"
            default: "raft"
            }
        case .forward: "forward"
        case .keepAliveRequest: "keepAliveRequest"
        case .positionsRequest: "positionsRequest"
        case .transferRequest: "transferRequest"
        case .stateReport: "stateReport"
        case .snapshotChunk(let chunk): chunk.bytes.isEmpty ? "snapshotQuery" : "snapshotChunk"
        case .snapshotStatus: "snapshotStatus"
        case .snapshotRequest: "snapshotRequest"
        case .diskSpace(let isFull): isFull ? "diskFull" : "diskFree"
        case .announce: "announce"
        case .membershipRequest: "membershipRequest"
        case .memberMet: "memberMet"
        case .recollection: "recollection"
        case .vitals: "vitals"
        case .candidacy: "candidacy"
        case .candidacyEcho: "candidacyEcho"
        case .health: "health"
        case .probeRequests: "probeRequests"
        case .probeReports: "probeReports"
        case .forwardRefused, .forwardRefusedForSpace: "refusal"
        case .positionsResponse, .transferResponse, .formed, .removed, .keepAliveResponse: "response"
        }
    }
}

extension ScriptedCluster {
    /// Loses all messages of these kinds from now on, and no others.
    func lose(_ kinds: String..., to receiver: ScriptedMember? = nil) {
        filter = { $0.to !== receiver ?? $0.to || !kinds.contains($0.message.kind) }
    }
}

extension ScriptedMember {
    /// What the member would present after a restart at another address.
    var movedIdentity: PeerIdentity {
        var moved = identity
        moved.boot += 1
        moved.peerAddress = "moved:2"
        moved.clientURL = "http://moved:1"
        return moved
    }
}
