import ConcordDrivers
import ConcordGateway
import ConcordServer
import Foundation
import Testing

@Suite struct CheckSecretTests {
    @Test func `the audit log names the target of a check, but not its headers or query`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/concord-audit-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let (cluster, audit) = (try SecuredCluster(), try AuditLog(path, log: try Logger(minimum: .error)))
        cluster.followerGateway.isAuditing = true
        let check = #"{"name":"c","http":"http://h/up?key=SECRET","headers":{"Authorization":"SECRET"}}"#
        let body = #"{"lease":"none","address":"h","port":1,"checks":[\#(check)]}"#
        _ = try cluster.ask("PUT /v1/services/a/a " + body, as: cluster.admin, at: cluster.follower)
        for case .audit(let entry) in cluster.followerGateway.notices { audit.append(entry) }
        audit.flush(milliseconds: 10_000)
        let text = try String(contentsOfFile: path, encoding: .utf8)
        #expect(text.contains("check c http://h:80/up") && !text.contains("SECRET"), "\(text)")
    }
}
