package import ConcordBytes

/// A workload's requests, serialised in advance because the generator competes with the servers for CPU.
package struct LoadRequests {
    /// The number of writes in a transaction.
    package static let transactionSteps = 100

    package private(set) var all: [[UInt8]]
    /// The number of consecutive requests that make up one operation.
    private let perOperation: Int
    /// For scattered writes, the number of keys and the bytes before and after a key's path.
    private var template: (keys: Int, head: [UInt8], tail: [UInt8])?
    private var conditional: ConditionalWrites?

    package init(_ plan: LoadPlan) {
        let value = String(repeating: "x", count: plan.valueBytes)
        switch plan.work {
        case .put, .get, .localGet:
            perOperation = 1
            all = (0..<plan.keys).map { LoadRequests.request(plan, "/v1/kv\(LoadKeys.path($0))", value) }
        case .transaction:
            perOperation = 1
            all = stride(from: 0, to: plan.keys, by: LoadRequests.transactionSteps).map { first in
                let keys = (first..<first + LoadRequests.transactionSteps).map { $0 % plan.keys }
                let steps = keys.map { LoadRequests.putStep(LoadKeys.path($0), value: value) }
                return LoadRequests.transaction(steps, token: plan.token)
            }
        case .scatteredPut:
            perOperation = 1
            all = Array(repeating: [], count: plan.clients)
            let head = [UInt8]("PUT /v1/kv".utf8)
            template = (plan.keys, head, Array(LoadRequests.request(plan, "/v1/kv", value).dropFirst(head.count)))
        case .conditionalPut(let retry, let keysEach):
            perOperation = 1
            all = Array(repeating: [], count: plan.clients)
            conditional = ConditionalWrites(plan, retry: retry, keysEach: keysEach)
        case .lock(let leases, let isShared):
            perOperation = 2
            all = (plan.firstClient..<plan.firstClient + plan.clients).flatMap { client in
                let lock = "/v1/locks\(LoadKeys.parent)/\(isShared ? "shared" : "own-\(client)")"
                let body = "{\"lease\":\"\(leases[client])\",\"wait\":\"10m\"}"
                return [
                    HTTPConnection.request("POST", lock, body: body),
                    HTTPConnection.request("DELETE", "\(lock)?lease=\(leases[client])"),
                ]
            }
        }
    }

    /// Returns the step of a transaction that writes one node. `value` must need no escaping.
    package static func putStep(_ path: String, value: String, lease: String? = nil) -> String {
        let owner = lease.map { #","lease":"\#($0)""# } ?? ""
        return #"{"op":"put","path":"\#(path)","value":"\#(value)"\#(owner)}"#
    }

    package static func transaction(_ steps: [String], token: String? = nil) -> [UInt8] {
        HTTPConnection.request("POST", "/v1/txn", body: #"{"then":[\#(steps.joined(separator: ","))]}"#, token: token)
    }

    private static func request(_ plan: LoadPlan, _ path: String, _ value: String) -> [UInt8] {
        switch plan.work {
        case .put, .scatteredPut, .conditionalPut: HTTPConnection.request("PUT", path, body: value, token: plan.token)
        case .localGet: HTTPConnection.request("GET", "\(path)?consistency=local", token: plan.token)
        case .get, .lock, .transaction: HTTPConnection.request("GET", path, token: plan.token)
        }
    }

    /// Returns the index of the first request of a client's next operation.
    package mutating func first(client: Int, _ random: inout SeededRandom) -> Int {
        if let request = conditional?.next(client: client, &random) {
            all[client] = request
            return client
        }
        if let template {
            all[client].removeAll(keepingCapacity: true)
            all[client] += template.head
            all[client] += LoadKeys.path(Int(random.below(UInt64(template.keys)))).utf8
            all[client] += template.tail
            return client
        }
        return perOperation == 1 ? Int(random.below(UInt64(all.count))) : client * perOperation
    }

    var needsRevisions: Bool { conditional != nil }

    /// Records the revision in the response to a client's operation.
    package mutating func acknowledge(client: Int, revision: UInt64) {
        conditional?.acknowledge(client: client, revision: revision)
    }

    package func isLast(_ request: Int) -> Bool { request % perOperation == perOperation - 1 }
}

/// The paths of the nodes and locks that workloads use.
package enum LoadKeys {
    package static let parent = "/bench"

    package static func path(_ key: Int) -> String {
        let digits = String(key)
        return "\(parent)/k\(String(repeating: "0", count: max(0, 6 - digits.count)))\(digits)"
    }
}
