import ConcordBytes
import ConcordModel
import ConcordState

/// A cluster as production runs it: tokens are on, a guard lies elsewhere, and the caller has a role with several rights.
struct SecureWork {
    enum RetryID {
        case key
        case client
    }

    static let token = "concord_app_" + secret
    private static let secret = String(repeating: "5e", count: 32)
    private static let role = """
        {"rights":[{"scope":"kv","level":"read","prefix":"/config/"},{"scope":"kv","level":"write","prefix":"/load/"},\
        {"scope":"locks","level":"write","prefix":"/load/"},{"scope":"services","level":"read","prefix":"/"},\
        {"scope":"etcd","level":"write","prefix":"/registry/"},{"scope":"leases","level":"write"}]}
        """
    private static let authorization = "Authorization: Bearer \(token)\r\n"

    let cluster: MemoryCluster
    private let paths: [String]

    /// - Parameter paths: the nodes that the cluster has.
    init(_ cluster: MemoryCluster, paths: [String]) throws(WorkFailure) {
        self.cluster = cluster
        self.paths = paths
        try cluster.administer(
            FixedWork.request("PUT", "/v1/guards/other", body: #"{"lock":"/other"}"#), expecting: "200")
        try cluster.administer(FixedWork.request("POST", "/v1/auth/init", body: "{}"), expecting: "201")
        try cluster.administer(FixedWork.request("PUT", "/v1/auth/roles/app", body: SecureWork.role), expecting: "200")
        let token = #"{"roles":["app"],"secret":"\#(SecureWork.secret)"}"#
        try cluster.administer(FixedWork.request("PUT", "/v1/auth/tokens/app", body: token), expecting: "201")
    }

    func read(count: Int) throws(WorkFailure) -> Int {
        let requests = paths.map { request("GET", "/v1/kv" + $0) }
        return try cluster.repeatTurns(count) { turn throws(WorkFailure) in
            try cluster.serve(requests, turn, expecting: "200")
        }
    }

    /// Each write names the revision that it replaces, and has a retry id of its own.
    func write(count: Int, with retry: RetryID) throws(WorkFailure) -> Int {
        let heads = paths.map { path in
            Array(request("PUT", "/v1/kv" + path, body: FixedWork.value).dropLast(FixedWork.value.utf8.count + 2))
        }
        let ending = Array("\r\n\r\n\(FixedWork.value)".utf8)
        let clients = (0..<FixedWork.requestsPerTurn).map { "\(String(repeating: "c", count: 30))\(10 + $0)" }
        let retryHeads = clients.map {
            Array((retry == .key ? "Idempotency-Key: \($0)" : "Concord-Client: \($0); seq=").utf8)
        }
        var revisions = paths.map { cluster.state.node(Key(text: $0))?.modifyRevision.rawValue ?? 0 }
        var revision = cluster.state.revision.rawValue
        return try cluster.repeatTurns(count) { turn throws(WorkFailure) in
            let done = UInt64(turn.lowerBound / turn.count)
            try cluster.serve(turn, expecting: "200") { position, writer in
                writer.writeRaw(heads[position % paths.count])
                writer.writeRaw("If-Match: \"")
                writer.writeDecimal(revisions[position % paths.count])
                writer.writeRaw("\"\r\n")
                writer.writeRaw(retryHeads[position - turn.lowerBound])
                writer.writeDecimal(done + 1)
                if retry == .client {
                    writer.writeRaw("; done=")
                    writer.writeDecimal(done)
                }
                writer.writeRaw(ending)
                revision += 1
                revisions[position % paths.count] = revision
            }
        }
    }

    /// One turn acquires locks, and the next releases them.
    func lock(count: Int) throws(WorkFailure) -> Int {
        try cluster.serve([request("POST", "/v1/leases", body: #"{"ttl":"1h"}"#)], 0..<1, expecting: "201")
        let digits = String(cluster.state.revision.rawValue, radix: 16)
        let lease = String(repeating: "0", count: 16 - digits.count) + digits
        let claims = paths.map { request("POST", "/v1/locks" + $0, body: #"{"lease":"\#(lease)"}"#) }
        let releases = paths.map { request("DELETE", "/v1/locks\($0)?lease=\(lease)") }
        return try cluster.repeatTurns(count) { turn throws(WorkFailure) in
            try cluster.serve(claims, turn, expecting: "200")
            try cluster.serve(releases, turn, expecting: "200")
        }
    }

    private func request(_ method: String, _ target: String, body: String = "") -> [UInt8] {
        FixedWork.request(method, target, headers: SecureWork.authorization, body: body)
    }
}
