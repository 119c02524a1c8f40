import ConcordModel
package import ConcordReplica

/// What is wrong with the connections between this member and a peer.
package struct PeerTrouble: Hashable, Sendable {
    package enum Kind: Hashable, Sendable {
        /// The peer reaches this member, which does not reach it at the address.
        case cannotBeDialled
        /// This member reaches the peer, which does not reach it at the address.
        case doesNotDial
        /// A second run of the peer at the address is being refused.
        case secondRun
        /// A member of a cluster from before a takeover answers at the address, and does not stop.
        case relativeRuns
        /// Something at such an address fails the handshake of TLS, so it cannot be told of the takeover.
        case strangerRuns
        /// So many of the packets for the peer must be sent again.
        case losesPackets(percent: UInt64)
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

// The faults that a member finds by looking at itself. `LoggedFaults` has those that it has logged.

extension MemberFault {
    package init(_ trouble: PeerTrouble, at name: String) {
        if case .losesPackets(let percent) = trouble.kind {
            self.init(
                "link_lossy", .warning, subject: [name, trouble.peer].sorted().joined(separator: " and "),
                "About \(percent) % of the packets from \(name) to \(trouble.peer) at \(trouble.address) are lost.",
                advice:
                    "Only a person can find where: look at the interfaces, switches and tunnels between the two, and at "
                    + "other traffic there.")
            return
        }
        guard trouble.kind != .strangerRuns else {
            self.init(
                "old_member_runs", .warning, subject: trouble.address,
                "Something answers at the old peer address \(trouble.address), and TLS keeps it from hearing of the takeover.",
                advice:
                    "Stop it if it is an old member, since it may grant the same locks as this cluster. Otherwise this "
                    + "ends 30 days after the takeover.")
            return
        }
        guard trouble.kind != .relativeRuns else {
            self.init(
                "old_member_runs", .error, subject: trouble.address,
                "A member of a replaced cluster runs at \(trouble.address), and may grant the same locks as this one.",
                advice:
                    "Stop it, and set its data aside. It does not stop by itself, because it has another cluster secret, "
                    + "or runs a release before 0.6.0.")
            return
        }
        guard trouble.kind != .secondRun else {
            self.init(
                "member_copied", .warning, subject: trouble.peer,
                "A copy of the data directory of \(trouble.peer) runs at \(trouble.address), and is being refused.",
                advice:
                    "Stop the copy before you restart any member, or it can take its original's place. A new member "
                    + "needs an empty directory, and a drill needs a backup: docs/guides/runbooks/restore.md.")
            return
        }
        let (from, to) = trouble.kind == .doesNotDial ? (trouble.peer, name) : (name, trouble.peer)
        self.init(
            "link_one_way", .error, subject: "\(from) to \(to)",
            "\(from) cannot connect to \(to) at \(trouble.address), although \(to) can connect to \(from).",
            advice:
                "Members dial each other in both directions. Allow TCP from \(from) to \(trouble.address) in the "
                + "firewalls, or correct the peer address that \(to) advertises.")
    }

    package static func shortages(of gateway: Gateway, namesTokens: Bool) -> [MemberFault] {
        let name = gateway.status.name
        return gateway.pools.all.compactMap { pool in
            guard let shortage = pool.shortage, gateway.now < shortage.time + DiagnosisLimits.shortageMilliseconds
            else { return nil }
            let user = namesTokens ? shortage.user.text : "one client"
            return MemberFault(
                "pool_short", .warning, subject: "\(name): \(pool.name)",
                "\(name) is short of \(pool.name), and refuses its heaviest users: \(user) has \(shortage.percent) %.",
                advice: "Correct that client or revoke its token. If the load is meant, spread it over the members"
                    + (pool.kind == .memory ? ", or give them more memory." : "."))
        }
    }

    package static func diskHangs(at name: String, milliseconds: UInt64) -> MemberFault {
        MemberFault(
            "disk_hangs", .error, subject: name,
            "The disk of \(name) has completed no sync for \(Diagnosis.span(milliseconds)).",
            advice:
                "Only a person can mend that disk: read the kernel's log. The member recovers when the disk answers. If it "
                + "never does: docs/guides/runbooks/replace-a-member.md.")
    }

    package static func limps(_ name: String, percent: UInt64) -> MemberFault {
        MemberFault(
            "member_limps", .warning, subject: name, "\(name) keeps stalling, and has lost \(percent) % of its time.",
            advice: "Give it more processor time. Look for a CPU limit, swapping, or other programs on its machine.")
    }

    package static func settingsUnexamined(of name: String, because reason: String) -> MemberFault {
        MemberFault(
            "not_examined", .notice, subject: "the settings of \(name)",
            "\(name) cannot tell whether it could start again with its settings: \(reason).",
            advice: "Let it read that file, unless it holds a secret. Otherwise use 'concordd serve --check' as root.")
    }

    package static func unready(_ name: String, because reason: String) -> MemberFault {
        MemberFault(
            "member_unready", .error, subject: name, "\(name) cannot serve its clients: \(reason).",
            advice: "Wait if it is catching up. Otherwise check its disk and its link to the leader.")
    }

    package static func inodesLow(at name: String, free: Int) -> MemberFault? {
        guard free < DiagnosisLimits.freeInodesMin else { return nil }
        return MemberFault(
            "inodes_low", .warning, subject: name,
            "The disk of \(name) has \(free) inodes left, and each log segment and snapshot needs one.",
            advice: "Remove other programs' files, but none in its --data. 'df -i' counts them.")
    }

    package static func cannotRestart(_ name: String, because reason: String) -> MemberFault {
        MemberFault(
            "cannot_restart", .warning, subject: name,
            "\(name) could not start again with its present files: \(reason).",
            advice: "Correct that before it stops. The member looks again every second.")
    }
}
