#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCopy
    import ConcordModel

    /// Carries users and roles along with etcd's keys, and says what the operator must do by hand.
    final class EtcdCredentials {
        private let tool: Tool
        private let from: EtcdRemote
        private let to: EtcdRemote
        private let scope: KeyScope
        /// Its move remembers the names that it has made.
        private let claim: MoveClaim
        private var copy: AccountCopy?
        private var said: Set<String> = []

        init(_ tool: Tool, from: EtcdRemote, to: EtcdRemote, scope: KeyScope, claim: MoveClaim) {
            self.tool = tool
            self.from = from
            self.to = to
            self.scope = scope
            self.claim = claim
        }

        func carry() throws(CopyFailure) {
            guard try from.hasAccessControl() else { return }
            guard try to.hasAccessControl() else {
                return say("warning: \(to.name) has no access control, so users and roles do not come along")
            }
            guard let all = try EtcdAccounts(at: from) else {
                return say(
                    "warning: users and roles do not come along, since these credentials may not read them in \(from.name)"
                )
            }
            let isExport = claim.move.direction == .outward
            var wanted = all.narrowed(to: scope, dropsIdle: isExport || !scope.isWhole)
            if isExport { wanted.users = try asCertificates(wanted.users) }
            for name in wanted.users.keys.sorted() where Principal.isOfPort(name.utf8) {
                say(
                    "warning: the user \(name) does not come along, since in Concord that name stands for all callers of a port"
                )
                wanted.users[name] = nil
            }
            if isExport { try refuseFormerUsers(beyond: wanted) }
            // etcd never lets a user without a password get one.
            let password = {
                isExport ? Array(TokenText.secret(of: (0..<24).map { _ in .random(in: 0...255) }).utf8) : nil
            }
            var copy = copy ?? AccountCopy(to: to, note: claim.note, password: password)
            defer { self.copy = copy }
            let isAllowed = try copy.copy(wanted) { [claim] made throws(CopyFailure) in
                claim.note.users = made.users.sorted()
                claim.note.roles = made.roles.sorted()
                if claim.hasBegun { try claim.write { _ in } }
            }
            guard isAllowed else {
                return say(
                    "warning: users and roles do not come along, since these credentials may not make them in \(to.name)"
                )
            }
            for misfit in copy.misfits { say("warning: " + misfit) }
            let names = copy.users.intersection(wanted.users.keys).sorted()
            guard !names.isEmpty else { return }
            say(
                "These users have come along, and work with a certificate of their name: \(names.joined(separator: ", ")). Passwords "
                    + "cannot be read; set them in \(to.name) with 'etcdctl user passwd'.")
            if wanted.roles[all.rootStandIn] != nil, copy.roles.contains(all.rootStandIn) {
                say("Administrators get the role \(all.rootStandIn), which covers only the keys that move.")
            }
        }

        /// The etcd that the keys came from still has its users as they were then.
        private func refuseFormerUsers(beyond wanted: EtcdAccounts) throws(CopyFailure) {
            guard claim.hasBegun, let held = try EtcdAccounts(at: to)?.narrowed(to: scope, dropsIdle: true) else {
                return
            }
            let former = (MoveNote(of: try claim.findArrival()).users ?? []).filter {
                $0 != "root" && claim.note.users?.contains($0) != true
            }
            guard case let wider = held.users(among: former, exceeding: wanted), !wider.isEmpty else { return }
            throw .refused(
                "these users may do more in \(to.name) than in Concord: "
                    + "\(wider.joined(separator: ", ")). Delete them and their roles there")
        }

        /// etcd knows a certificate only as the user of its name, and no user of it expires.
        private func asCertificates(_ users: [String: Set<String>]) throws(CopyFailure) -> [String: Set<String>] {
            var (renamed, next) = ([String: Set<String>](), String?.none)
            repeat {
                let target = "/v1/auth/tokens" + (next.map { "?next=" + URLComponent.encoded($0) } ?? "")
                let page = try ClusterMoves(tool).call { [tool] _ throws(ConcordError) in
                    try await tool.request(TokenListDocument.self, "GET", target)
                }
                for token in page.tokens {
                    guard let roles = users[token.id] else { continue }
                    if token.expiresInMilliseconds != nil || Principal.isOfPort((token.certificate ?? "").utf8) {
                        say("warning: etcd has no user like the token \(token.id), which expires or stands for a port")
                    } else {
                        renamed[token.certificate ?? token.id] = roles
                    }
                }
                next = page.next
            } while next != nil
            return renamed
        }

        private func say(_ text: String) {
            if said.insert(text).inserted { tool.console.writeError(Tool.sanitized(text) + "\n") }
        }
    }
#endif
