import ConcordAPI
import ConcordBytes
package import ConcordGateway
import ConcordHTTP
package import ConcordReplica

/// This member's status, for response headers and local endpoints. The front end refreshes it before it uses it.
package struct LocalMember: Sendable {
    package enum Readiness: Equatable, Sendable {
        case ready
        /// Carries a human-readable reason.
        case notReady(String)

        init(_ member: MemberView) { self = member.unreadyReason.map(Readiness.notReady) ?? .ready }
    }

    private struct Contents: Sendable {
        var status: StatusView
        var readiness: Readiness
        var isAtBackupLimit = false
        var access = AccessGate()
        var headerLines: [UInt8] = []
        var wallSeconds: UInt64?
        var zones = ZoneDatabase()

        mutating func follow(_ gateway: Gateway) {
            status = gateway.status
            readiness = gateway.member.isHealthy ? .ready : Readiness(gateway.member)
            access = gateway.member.access
        }
    }

    /// Every request passes this value along, which then copies one reference.
    @Indirect private var contents: Contents

    package var status: StatusView { contents.status }
    package var readiness: Readiness { contents.readiness }
    /// The pre-encoded headers that every response has, and that rarely change.
    var headerLines: [UInt8] { contents.headerLines }
    var wallSeconds: UInt64 { contents.wallSeconds ?? 0 }

    /// Whether the limit of concurrent backups has been reached.
    package var isAtBackupLimit: Bool {
        get { contents.isAtBackupLimit }
        set { contents.isAtBackupLimit = newValue }
    }

    package var zones: ZoneDatabase {
        get { contents.zones }
        set { contents.zones = newValue }
    }

    package var access: AccessGate {
        get { contents.access }
        set { contents.access = newValue }
    }

    package init(status: StatusView, readiness: Readiness) {
        contents = Contents(status: status, readiness: readiness)
        encodeHeaders()
    }

    /// Updates the status, and re-encodes the cached headers if they have changed.
    package mutating func refresh(status: StatusView, readiness: Readiness) {
        let isOther =
            status.name != self.status.name || status.leaderClientURL != self.status.leaderClientURL
            || status.clusterNumber != self.status.clusterNumber
        contents.status = status
        contents.readiness = readiness
        if isOther { encodeHeaders() }
    }

    mutating func follow(_ gateway: Gateway) {
        let isOther =
            gateway.member.status.leaderClientURL != contents.status.leaderClientURL
            || gateway.member.status.name != contents.status.name
            || gateway.member.status.clusterNumber != contents.status.clusterNumber
        contents.follow(gateway)
        if isOther { encodeHeaders() }
    }

    /// Sets the time for the `Date` header, which is encoded at most once a second.
    package mutating func setClock(wallMilliseconds: UInt64) {
        guard wallMilliseconds / 1000 != contents.wallSeconds else { return }
        contents.wallSeconds = wallMilliseconds / 1000
        encodeHeaders()
    }

    private mutating func encodeHeaders() {
        var writer = ByteWriter()
        if let seconds = contents.wallSeconds { writer.writeDateHeader(secondsSince1970: seconds) }
        if let cluster = status.clusterNumber {
            writer.writeHeader("Concord-Cluster", [UInt8](HexadecimalText.text(cluster).utf8))
        }
        writer.writeHeader("Concord-Member", [UInt8](status.name.utf8))
        if let leader = status.leaderClientURL { writer.writeHeader("Concord-Leader", [UInt8](leader.utf8)) }
        writer.writeHeader("Cache-Control", "no-store")
        contents.headerLines = writer.bytes
    }
}
