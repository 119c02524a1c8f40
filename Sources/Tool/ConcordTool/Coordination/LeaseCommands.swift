import ConcordAPI
import ConcordClient
import ConcordCommandLine

extension ToolDeclaration {
    static let leaseID = Argument("LEASE", .text.named("LEASE"), help: "The lease id (16 hexadecimal digits).")

    static let lease = CommandDeclaration(
        "lease", summary: "Shows and revokes the leases behind locks, services and ephemeral nodes.",
        subcommands: [
            CommandDeclaration(
                "list", summary: "Lists the leases.",
                examples: [.init("lease list", "Show all leases with their TTLs")]),
            CommandDeclaration(
                "show", summary: "Shows one lease, its nodes and its locks.", arguments: [leaseID],
                examples: [.init("lease show 00000000000000a1", "Show what is attached to a lease")]),
            CommandDeclaration(
                "end", summary: "Revokes a lease, deleting its nodes and releasing its locks.",
                arguments: [leaseID],
                examples: [.init("lease end 00000000000000a1", "Free a lock whose holder will not come back")]),
        ])
}

extension Tool {
    func lease() async throws(ConcordError) -> ExitCode {
        switch parsed.command.last {
        case "list": try await listLeases()
        case "show": try await showLease()
        case "end": try await endLease()
        default: preconditionFailure("a declared command has no implementation")
        }
        return .success
    }

    private var leaseTarget: String { "/v1/leases/" + Tool.encoded(parsed[ToolDeclaration.leaseID]) }

    private func listLeases() async throws(ConcordError) {
        var list = try await request(LeaseListDocument.self, "GET", "/v1/leases")
        while let next = list.next {
            let page = try await request(LeaseListDocument.self, "GET", "/v1/leases?next=\(Tool.encoded(next))")
            list.leases += page.leases
            list.next = page.next
        }
        if isJSON { return console.print(ToolJSON.text(of: list)) }
        var table = TextTable([("LEASE", .left), ("TTL", .right)])
        for lease in list.leases { table.append([lease.lease, Tool.duration(lease.ttlMilliseconds)]) }
        console.write([UInt8](table.text(console.style).utf8))
    }

    private func showLease() async throws(ConcordError) {
        let lease = try await request(LeaseStatusDocument.self, "GET", leaseTarget)
        if isJSON { return console.print(ToolJSON.text(of: lease)) }
        let times = "TTL \(Tool.duration(lease.ttlMilliseconds)), \(lease.remainingMilliseconds) ms left"
        console.print("lease \(lease.lease)  \(times)")
        for path in lease.locks { console.print("lock  \(Tool.sanitized(path))") }
        for path in lease.nodes { console.print("node  \(Tool.sanitized(path))") }
    }

    private func endLease() async throws(ConcordError) {
        let end: LeaseEndDocument
        do throws(ConcordError) {
            end = try await request(LeaseEndDocument.self, "DELETE", leaseTarget)
        } catch {
            // A lease that is already gone counts as success: an earlier attempt may have revoked it.
            guard error.code == .leaseExpired else { throw error }
            end = LeaseEndDocument(lease: parsed[ToolDeclaration.leaseID], revision: error.position?.revision ?? 0)
        }
        console.print(isJSON ? ToolJSON.text(of: end) : "\(end.revision)")
    }

    private static func duration(_ milliseconds: UInt64) -> String {
        DecimalText.text(.milliseconds(Int64(clamping: milliseconds)))
    }
}
