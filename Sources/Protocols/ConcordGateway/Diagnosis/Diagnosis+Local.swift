import ConcordAPI
import ConcordReplica

/// What is wrong with the connections between this member and a peer.
package struct PeerTrouble: Hashable, Sendable {
    package enum Kind: Sendable {
        /// The peer reaches this member, which does not reach it at the address.
        case cannotBeDialled
        /// This member reaches the peer, which does not reach it at the address.
        case doesNotDial
        /// A second run of the peer at the address is being refused.
        case secondRun
    }

    package let kind: Kind
    package let peer: String
    package let address: String

    package init(_ kind: Kind, peer: String, address: String) {
        self.kind = kind
        self.peer = peer
        self.address = address
    }
}

// The findings that only this member knows of. `concord doctor` collects them from all its endpoints.

extension Diagnosis {
    mutating func check(_ trouble: PeerTrouble) {
        guard trouble.kind != .secondRun else {
            return add(
                "member_copied", .warning, subject: trouble.peer,
                "A copy of the data directory of \(trouble.peer) runs at \(trouble.address), and is being refused.",
                advice:
                    "Stop the copy before you restart any member, or it can take its original's place. A new member "
                    + "needs an empty directory, and a drill needs a backup: docs/guides/runbooks/restore.md.")
        }
        let (from, to) = trouble.kind == .doesNotDial ? (trouble.peer, status.name) : (status.name, trouble.peer)
        add(
            "link_one_way", .error, subject: "\(from) to \(to)",
            "\(from) cannot connect to \(to) at \(trouble.address), although \(to) can connect to \(from).",
            advice:
                "Members dial each other in both directions. Allow TCP from \(from) to \(trouble.address) in the "
                + "firewalls, or correct the peer address that \(to) advertises.")
    }

    mutating func check(_ pool: MemberPool, now: UInt64) {
        guard let shortage = pool.shortage, now < shortage.time + DiagnosisLimits.shortageMilliseconds else { return }
        let user = namesTokens ? shortage.user.text : "one client"
        add(
            "pool_short", .warning, subject: "\(status.name): \(pool.name)",
            "\(status.name) is short of \(pool.name), and refuses its heaviest users: \(user) has \(shortage.percent) %.",
            advice: "Correct that client or revoke its token. If the load is meant, spread it over the members"
                + (pool.kind == .memory ? ", or give them more memory." : "."))
    }
}
