import ConcordChecker
import Foundation
import Synchronization

/// The TLS and the access tokens of a library's programs. Each seat has a token of its own, so that a fault can refuse
/// some programs and spare others. The harness's own requests have the role `anonymous`.
final class LibraryAccess: Sendable {
    let tls: TLSTerminator
    private let rights: [String]
    private let seatsCount: Int
    private let cluster: LocalCluster
    private let directory: String
    private let admin = Mutex("")

    init(_ options: RunOptions, tls: TLSTerminator, cluster: LocalCluster, directory: String) throws {
        self.tls = tls
        self.cluster = cluster
        self.directory = directory + "/access"
        rights = Self.rights(of: options.workload)
        // A client of `library-service` has two seats, and the last is `LibrarySite.spareSeat`.
        seatsCount = 2 * options.clientsCount + 1
        try FileManager.default.createDirectory(
            atPath: self.directory, withIntermediateDirectories: false, attributes: [.posixPermissions: 0o700])
        try Data(tls.authority).write(to: URL(fileURLWithPath: authorityFile))
    }

    /// No more than docs/guides/access.md tells a user to grant.
    private static func rights(of workload: String) -> [String] {
        let locks = ["locks:write:/jobs/", "leases:write"]
        let probe = ["kv:read:\(LibrarySite.probedKey)/"]
        switch workload {
        case "library-register": return probe + locks + ["kv:write:\(LibraryRegisterWorkload.root)/"]
        case "library-watch": return probe + ["kv:read:\(WatchWorkload.root)/"]
        case "library-service": return probe + ["services:write:/", "leases:write"]
        default: return locks
        }
    }

    func environment(of seat: Int) -> [String: String] {
        ["CONCORD_CA_FILE": authorityFile, "CONCORD_TOKEN_FILE": tokenFile(of: seat)]
    }

    /// Turns access control on, and writes each seat's token file.
    func prepare(_ client: WorkloadClient) throws {
        let token = try client.startAccessControl()
        admin.withLock { $0 = token }
        let rights = rights.map { right in
            let parts = right.split(separator: ":").map { HistoryValue.text(String($0)) }
            return HistoryValue.object(["scope": parts[0], "level": parts[1], "prefix": parts.dropFirst(2).first])
        }
        let role = request("PUT", "roles/library", ["rights": .list(rights)])
        _ = try client.prepare("the role of the programs") { cluster.firstAnswer(to: role) }
        for seat in 0..<seatsCount {
            let secret = WorkloadClient.secret(&client.random)
            let creation = request(
                "PUT", "tokens/seat-\(seat)", ["roles": .list([.text("library")]), "secret": secret])
            try deliver(client.prepare("a program's token") { cluster.firstAnswer(to: creation) }, to: seat)
        }
    }

    /// Ends the validity of a seat's token file at once.
    /// - Returns: the answer with the new token.
    func rotate(_ seat: Int, _ context: FaultContext, _ random: inout RunRandom) throws -> Answer {
        let secret = WorkloadClient.secret(&random)
        return try context.answer(
            to: request("POST", "tokens/seat-\(seat)/rotate", ["overlap": .text("0s"), "secret": secret]))
    }

    /// Replaces a seat's token file in one step.
    func deliver(_ answer: Answer, to seat: Int) throws {
        guard let token = answer.document["token"]?.text else { throw RunError("an answer lacks its token") }
        try (token + "\n").write(toFile: tokenFile(of: seat), atomically: true, encoding: .utf8)
    }

    private var authorityFile: String { "\(directory)/ca.crt" }

    private func tokenFile(of seat: Int) -> String { "\(directory)/seat-\(seat).token" }

    private func request(
        _ method: String, _ subject: String, _ fields: KeyValuePairs<String, HistoryValue?>
    ) -> HTTPClient.Request {
        let headers = [("Authorization", "Bearer " + admin.withLock { $0 }), ("Idempotency-Key", UUID().uuidString)]
        return HTTPClient.Request(method, "/v1/auth/\(subject)", headers: headers, json: .object(fields))
    }
}
