import ConcordModel
package import ConcordReplica
import ConcordState

/// The addresses that still show this member the old secret of a rotated token. It learns of them only when a connection's
/// caller or the tokens change, so a request costs nothing.
struct OldSecrets {
    private struct User: Hashable {
        let token: [UInt8]
        let address: String
    }

    private struct Use {
        let principal: Principal
        /// On the cluster clock.
        let endsAt: UInt64
        let at: UInt64
        weak var channel: Channel?
    }

    private var uses: [User: Use] = [:]

    mutating func note(_ principal: Principal, of token: AccessToken, on channel: Channel, now: UInt64) {
        guard principal.kind == .token, let endsAt = token.previousRefusedAt else { return }
        let user = User(token: token.id, address: channel.origin.address ?? "")
        guard principal.digest.elementsEqual(token.previousDigest) else { return uses[user] = nil }
        guard uses[user] != nil || uses.count < DiagnosisLimits.oldSecretUsersMax else { return }
        uses[user] = Use(principal: principal, endsAt: endsAt, at: now, channel: channel)
    }

    /// A program that has gone may have shown its new secret to another member, so it is soon forgotten.
    /// - Returns: those whose secret ends first come first.
    mutating func users(clock: UInt64, now: UInt64) -> [(token: [UInt8], address: String, endsAt: UInt64)] {
        uses = uses.filter { _, use in
            let isConnected = use.channel.map { $0.stage != .closed && $0.share.caller == use.principal } ?? false
            return clock < use.endsAt && (isConnected || now < use.at + DiagnosisLimits.oldSecretMilliseconds)
        }
        return uses.map { ($0.token, $0.address, $1.endsAt) }.sorted {
            ($0.endsAt, $0.address) < ($1.endsAt, $1.address)
        }
    }
}

extension MemberFault {
    package static func oldSecrets(at gateway: Gateway, namesTokens: Bool) -> [MemberFault] {
        let (name, clock) = (gateway.status.name, gateway.member.access.clock)
        let users = gateway.oldSecrets.users(clock: clock, now: gateway.now)
        guard let first = users.first else { return [] }
        let shown = users.prefix(DiagnosisLimits.subjectsMax).map {
            namesTokens ? "\($0.address) (\(String(decoding: $0.token, as: UTF8.self)))" : $0.address
        }
        return [
            MemberFault(
                "old_secret_used", .warning, subject: name,
                "\(name) still gets the old secret of a rotated token, which ends in "
                    + "\(Diagnosis.span(first.endsAt - clock)), from \(shown.joined(separator: ", "))"
                    + (users.count > shown.count ? " and others." : "."),
                advice: "Give those programs the new secret before the old one ends.")
        ]
    }
}
