import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
package import ConcordReplica

/// This member's status, for response headers and local endpoints. The front end refreshes it in every turn.
package struct LocalMember: Sendable {
    package enum Readiness: Equatable, Sendable {
        case ready
        /// Carries a human-readable reason.
        case notReady(String)

        init(_ member: MemberView) { self = member.unreadyReason.map(Readiness.notReady) ?? .ready }
    }

    /// Updated by `refresh`.
    package private(set) var status: StatusView
    package private(set) var readiness: Readiness
    /// Whether the limit of concurrent backups has been reached.
    package var isAtBackupLimit = false
    package var access = AccessGate()
    /// The pre-encoded headers that every response has, and that rarely change.
    private(set) var headerLines: [UInt8] = []
    private var wallSeconds: UInt64?

    package init(status: StatusView, readiness: Readiness) {
        self.status = status
        self.readiness = readiness
        encodeHeaders()
    }

    /// Updates the status, and re-encodes the cached headers if they have changed.
    package mutating func refresh(status: StatusView, readiness: Readiness) {
        let isOther =
            status.name != self.status.name || status.leaderClientURL != self.status.leaderClientURL
            || status.clusterNumber != self.status.clusterNumber
        self.status = status
        self.readiness = readiness
        if isOther { encodeHeaders() }
    }

    /// Sets the time for the `Date` header, which is encoded at most once a second.
    package mutating func setClock(wallMilliseconds: UInt64) {
        guard wallMilliseconds / 1000 != wallSeconds else { return }
        wallSeconds = wallMilliseconds / 1000
        encodeHeaders()
    }

    private mutating func encodeHeaders() {
        var writer = ByteWriter()
        if let wallSeconds { writer.writeDateHeader(secondsSince1970: wallSeconds) }
        if let cluster = status.clusterNumber {
            writer.writeHeader("Concord-Cluster", [UInt8](HexadecimalText.text(cluster).utf8))
        }
        writer.writeHeader("Concord-Member", [UInt8](status.name.utf8))
        if let leader = status.leaderClientURL { writer.writeHeader("Concord-Leader", [UInt8](leader.utf8)) }
        writer.writeHeader("Cache-Control", "no-store")
        headerLines = writer.bytes
    }
}
