/// The reason why a workload did not do the work that it stands for.
struct WorkFailure: Error {
    let reason: String

    init(_ reason: String) {
        self.reason = reason
    }
}

/// The kinds of work whose cost `.ci/cost` tracks. A change to one of them needs new baselines.
enum FixedWork: String, CaseIterable {
    /// Writes of 64 bytes, 64 in a turn.
    case put
    /// Writes of 64 bytes, one in a turn.
    case putOne = "put-one"
    /// Linearizable reads, 64 in a turn.
    case get
    /// Transactions of 100 writes, one in a turn.
    case txn
    /// Writes with a token, a guard elsewhere, a condition and an `Idempotency-Key`, 64 in a turn.
    case putWithKey = "put-key"
    /// The same with `Concord-Client`, as the library sends them.
    case putOfClient = "put-client"
    /// Linearizable reads with a token, 64 in a turn.
    case getWithToken = "get-token"
    /// Acquisitions of a lock and its release, with a token, 64 in a turn.
    case lock
    /// Updates of a Kubernetes object with three watchers, with a token, 64 in a turn.
    case kubernetes
    case imageWrite = "image-write"
    case imageRead = "image-read"

    static let requestsPerTurn = 64
    private static let putsPerTransaction = 100
    static let value = String(repeating: "v", count: 64)

    var defaultKeys: Int { self == .imageWrite || self == .imageRead ? 10_000 : 1000 }

    /// - Returns: the number of operations done, which is `count` rounded up to whole turns or images.
    func run(count: Int, keys: Int, observers: Int) throws(WorkFailure) -> Int {
        // All names have the same length, so that every request costs the same.
        let paths = (0..<keys).map { "/load/key-\(1_000_000 + $0)" }
        func made(_ paths: [String]) throws(WorkFailure) -> MemoryCluster {
            try cluster(with: paths, observers: observers)
        }
        func secured(_ paths: [String]) throws(WorkFailure) -> SecureWork { try SecureWork(made(paths), paths: paths) }
        switch self {
        case .put: return try serve(paths.map(FixedWork.put), count, perTurn: FixedWork.requestsPerTurn, made(paths))
        case .putOne: return try serve(paths.map(FixedWork.put), count, perTurn: 1, made(paths))
        case .get:
            let requests = paths.map { FixedWork.request("GET", "/v1/kv" + $0) }
            return try serve(requests, count, perTurn: FixedWork.requestsPerTurn, made(paths))
        case .txn: return try serve(FixedWork.transactions(paths), count, perTurn: 1, made(paths))
        case .putWithKey: return try secured(paths).write(count: count, with: .key)
        case .putOfClient: return try secured(paths).write(count: count, with: .client)
        case .getWithToken: return try secured(paths).read(count: count)
        case .lock: return try secured(paths).lock(count: count)
        case .kubernetes:
            var work = try KubernetesWork(secured([]).cluster, objectsCount: keys)
            return try work.update(count: count)
        case .imageWrite:
            let work = try ImageWork(paths: paths)
            for _ in stride(from: 0, to: count, by: keys) { try work.write { _ in } }
        case .imageRead:
            let work = try ImageWork(paths: paths)
            var pieces: [[UInt8]] = []
            try work.write { pieces.append($0) }
            for _ in stride(from: 0, to: count, by: keys) { try work.read(pieces) }
        }
        return (count + keys - 1) / keys * keys
    }

    /// Sends `requests` in a cycle.
    private func serve(_ requests: [[UInt8]], _ count: Int, perTurn: Int, _ cluster: MemoryCluster) throws(WorkFailure)
        -> Int
    {
        try cluster.repeatTurns(count, of: perTurn) { turn throws(WorkFailure) in
            try cluster.serve(requests, turn, expecting: "200")
        }
    }

    private func cluster(with paths: [String], observers: Int) throws(WorkFailure) -> MemoryCluster {
        let cluster = try MemoryCluster(servesEtcd: self == .kubernetes, observers: observers)
        try cluster.serve([FixedWork.put("/load")], 0..<1, expecting: "201")
        try cluster.serve(paths.map(FixedWork.put), paths.indices, expecting: "201")
        return cluster
    }

    // MARK: Requests

    private static func put(_ path: String) -> [UInt8] {
        request("PUT", "/v1/kv" + path, body: value)
    }

    private static func transactions(_ paths: [String]) -> [[UInt8]] {
        stride(from: 0, to: paths.count, by: putsPerTransaction).map { first in
            let steps = (first..<first + putsPerTransaction).map {
                #"{"op":"put","path":"\#(paths[$0 % paths.count])","value":"\#(value)"}"#
            }
            return request("POST", "/v1/txn", body: #"{"then":[\#(steps.joined(separator: ","))]}"#)
        }
    }

    static func request(_ method: String, _ target: String, headers: String = "", body: String = "") -> [UInt8] {
        let length = body.isEmpty ? "" : "Content-Length: \(body.utf8.count)\r\n"
        return [UInt8]("\(method) \(target) HTTP/1.1\r\nHost: 127.0.0.1:7400\r\n\(headers)\(length)\r\n\(body)".utf8)
    }
}
