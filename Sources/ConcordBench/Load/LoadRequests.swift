import ConcordBytes

/// A workload's requests, serialised in advance because the generator competes with the servers for CPU.
struct LoadRequests {
    let all: [[UInt8]]
    /// The number of consecutive requests that make up one operation.
    private let perOperation: Int

    init(_ plan: LoadPlan) {
        switch plan.work {
        case .put, .get, .localGet:
            perOperation = 1
            let value = String(repeating: "x", count: plan.valueBytes)
            all = (0..<plan.keys).map { LoadRequests.request(plan, "/v1/kv\(LoadKeys.path($0))", value) }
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

    private static func request(_ plan: LoadPlan, _ path: String, _ value: String) -> [UInt8] {
        switch plan.work {
        case .put: HTTPConnection.request("PUT", path, body: value, token: plan.credentials.token)
        case .localGet: HTTPConnection.request("GET", "\(path)?consistency=local", token: plan.credentials.token)
        case .get, .lock: HTTPConnection.request("GET", path, token: plan.credentials.token)
        }
    }

    /// Returns the index of the first request of a client's next operation.
    func first(client: Int, _ random: inout SeededRandom) -> Int {
        perOperation == 1 ? Int(random.below(UInt64(all.count))) : client * perOperation
    }

    func isLast(_ request: Int) -> Bool { request % perOperation == perOperation - 1 }
}

/// The paths of the nodes and locks that workloads use.
package enum LoadKeys {
    package static let parent = "/bench"

    package static func path(_ key: Int) -> String {
        let digits = String(key)
        return "\(parent)/k\(String(repeating: "0", count: max(0, 6 - digits.count)))\(digits)"
    }
}
