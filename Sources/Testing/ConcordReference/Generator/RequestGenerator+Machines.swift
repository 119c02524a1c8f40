// Requests of operators and agents about machines.

extension RequestGenerator {
    func machineRequest() -> APIRequest {
        guard chance(60) else {
            var request = APIRequest("POST", "/v1/machines/{name}/leave", "m")
            addFencingTokens(10, to: &request)
            return request
        }
        var request = APIRequest("GET", "/v1/machines")
        addConsistency(to: &request, takesMinimum: false)
        return request
    }

    /// Two ids, boots and addresses suffice for a machine that continues, moves, reboots, or is cloned or replaced.
    func agentRequest() -> APIRequest {
        var request = APIRequest("PUT", "/v1/machines/{name}", pick(["m", "m", "m", "m", "M", "n"]))
        let addresses = ["10.3.0.1", "10.3.0.1", "10.3.0.2"]
        let held = maybe(85, known.machineLeases[request.names[0].lowercased()]) ?? lease()
        switch below(14) {
        case 0..<6:
            request.add("address", pick(addresses))
            request.add("ttl_ms", maybe(80, pick([1000, 2000, 2000, 2000])))
            guard chance(85) else { break }
            request.add("id", pick([1, 1, 1, 2]).leaseText)
            request.add("boot", pick([1, 1, 1, 2]).leaseText)
            request.add("from", maybe(35, pick(addresses)))
            let metadata: JSON = ["rack": maybe(80, pick(["1", "é \"2\""]))]
            if chance(30) { request.document = ["metadata": maybe(90, metadata)] }
        case 6, 7:
            request.method = "GET"
            request.add("neighbours", maybe(25, "true"))
        case 8, 9:
            request.method = "POST"
            request.add("lease", maybe(70, held))
            let instance: JSON = ["service": "web", "id": "i"]
            let finding: JSON = ["check": "c", "status": "failing", "reason": maybe(50, "full")]
            let entry = instance + (request["lease"] != nil && chance(50) ? ["checked": true] : finding)
            let faults: [JSON] = chance(50) ? [] : [.string("a \"file\"")]
            let agent: JSON = [
                "build": "1", "faults": JSON.array(faults), "members": JSON.array([.string("http://a:1")]),
            ]
            let other: JSON = request["lease"] != nil && chance(70) ? ["agent": agent] : ["unreached": "n", "since": 7]
            request.value = "\(JSON.array([chance(60) ? other : entry]))".bytes
        case 10, 11:
            request.method = "DELETE"
            request.add("as", pick(["stopped", "stopped", "left"]))
            request.add("lease", held)
        default: return machineRequest()
        }
        return request
    }

    /// Other requests use a machine's lease like any other.
    func learn(fromView view: [UInt8], of name: String) {
        guard view.count > 33, view[24] == 1 else { return }
        let lease = view[25..<33].reversed().reduce(0) { $0 << 8 | Int($1) }.leaseText
        if known.machineLeases.updateValue(lease, forKey: name.lowercased()) != lease { known.leases.append(lease) }
    }
}

extension APIRequest {
    /// The first element of an agent's report.
    var agentReport: JSON? { method == "POST" && isOfAgent ? JSON(parsing: value[...])?.elements.first : nil }

    /// Whether it is one of the requests that agents make about their own machines.
    var isOfAgent: Bool { template == "/v1/machines/{name}" }
}
