import ConcordDrivers
import ConcordGateway
import ConcordLinux
import ConcordScenarios
import Foundation
import Testing

@Suite struct AuditLogTests {
    @Test func `the audit log names the target of a check, but not its headers or query`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/concord-audit-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let (cluster, audit) = (try SecuredCluster(), try AuditLog(path, log: try Logger(minimum: .error)))
        cluster.gateway.isAuditing = true
        let check = #"{"name":"c","http":"http://h/up?key=SECRET","headers":{"Authorization":"SECRET"}}"#
        let body = #"{"lease":"none","address":"h","port":1,"checks":[\#(check)]}"#
        _ = try cluster.ask("PUT /v1/services/a/a " + body, as: cluster.admin, at: cluster.follower)
        for case .audit(let entry) in cluster.gateway.notices { audit.append(entry) }
        audit.flush(milliseconds: 10_000)
        let text = try String(contentsOfFile: path, encoding: .utf8)
        #expect(text.contains("check c http://h:80/up") && !text.contains("SECRET"), "\(text)")
    }

    @Test func `the audit queue drops what exceeds its limit`() throws {
        let audit = try AuditLog("/dev/null", log: try Logger(minimum: .error))
        let sizes = [AuditLog.waitingBytesMax + 1, AuditLog.waitingBytesMax]
        #expect(sizes.map { audit.append([UInt8](repeating: 0, count: $0)) } == [false, true])
    }

    @Test func `the audit log shows a watch that a revocation ends, and a grant that it withholds`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/concord-audit-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let (cluster, audit) = (try SecuredCluster(), try AuditLog(path, log: try Logger(minimum: .error)))
        cluster.gateway.isAuditing = true
        let token = try cluster.token("gone")
        let (holder, waiter) = (try cluster.lease(as: cluster.admin), try cluster.lease(as: token))
        try cluster.arrange(#"POST /v1/locks/l {"lease":"\#(holder)"}"#)
        let claim = cluster.start(#"POST /v1/locks/l {"lease":"\#(waiter)","wait":"30s"}"#, as: token)
        let watch = try cluster.ask("GET /v1/watch?path=/a", as: token)
        try cluster.arrange("DELETE /v1/auth/tokens/gone")
        try cluster.arrange("PUT /v1/kv/a v")
        _ = try cluster.read(watch, until: "forbidden")
        try cluster.arrange("DELETE /v1/leases/\(holder)")
        _ = try cluster.read(claim)
        for case .audit(let entry) in cluster.gateway.notices { audit.append(entry) }
        audit.flush(milliseconds: 10_000)
        let results = try String(contentsOfFile: path, encoding: .utf8).components(separatedBy: #""result":""#)
        #expect(
            results.dropFirst().map { String($0.prefix { $0 != "\"" }) } == [
                "unauthenticated", "ok", "unauthenticated",
            ])
    }
}
