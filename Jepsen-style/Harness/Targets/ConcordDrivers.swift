import ConcordChecker

// Counters, sets, queues and lists on Concord's tree. Each object is a child of the client's root.

struct CounterDriver: Driver {
    func invoke(_ call: AbstractCall, _ client: WorkloadClient) -> WorkloadClient.Completion {
        guard call.function == "read" else {
            let body = HistoryValue.object(["increment": call.argument])
            // A key would hide the duplicates that members can cause when they forward a write again.
            if client.random.oneIn(2) { return client.send("PATCH", client.node(call), body: body).unconditional }
            return client.sendIdempotent("PATCH", client.node(call), json: body).unconditional
        }
        return client.send("GET", client.node(call)).reading(missing: .int(0)) { number($0["value"]?.text) }
    }
}

/// Each element is a child node.
struct SetDriver: Driver {
    func invoke(_ call: AbstractCall, _ client: WorkloadClient) -> WorkloadClient.Completion {
        guard call.function == "read" else {
            return client.put("\(client.node(call))/\(call.argument.json)?parents", call.argument.json).unconditional
        }
        return client.send("GET", client.node(call) + "?children&values").reading(missing: .list([])) { page in
            .list((page["nodes"]?.list ?? []).map { number($0["value"]?.text) })
        }
    }
}

/// Each element is a sequential node. The client that deletes the first node has dequeued it.
struct QueueDriver: Driver {
    func invoke(_ call: AbstractCall, _ client: WorkloadClient) -> WorkloadClient.Completion {
        guard call.function == "dequeue" else {
            return client.sendIdempotent("POST", client.node(call) + "?sequential=&parents", text: call.argument.json)
                .unconditional
        }
        let listed = client.send("GET", client.node(call) + "?children&values&limit=1").reading(missing: .null) {
            $0["nodes"]?.list?.first ?? .null
        }
        guard let head = listed.value, let path = head["path"]?.text else { return listed }
        switch client.sendIdempotent("DELETE", "/v1/kv\(path)") {
        case .done(let answer): return .ok(number(head["value"]?.text), revision: answer.revision)
        case .refused(let reason, _), .none(let reason): return .fail(reason)
        case .unknown(let reason): return .info(reason)
        }
    }
}

/// Each list is the value of a node. A transaction rewrites the lists that it appends to, if they have not changed
/// since the client read them. Its steps must have distinct keys.
struct AppendDriver: Driver {
    func invoke(_ call: AbstractCall, _ client: WorkloadClient) -> WorkloadClient.Completion {
        let steps = (call.argument.list ?? []).compactMap(\.list)
        var (tests, actions): ([HistoryValue], [HistoryValue]) = ([], [])
        for step in steps {
            let path = "\(client.root)/\(step[1].text ?? "")"
            guard step[0] == .text("append") else {
                actions.append(.object(["op": .text("get"), "path": .text(path)]))
                continue
            }
            let read = client.send("GET", "/v1/kv\(path)").reading(missing: .null) { $0 }
            guard let node = read.value else { return read }
            let value = "\(node["value"]?.text ?? "") \(step[2].json)"
            tests.append(.object(["path": .text(path), "revision": node["revision"] ?? .int(0)]))
            actions.append(.object(["op": .text("put"), "path": .text(path), "value": .text(value)]))
        }
        let effect = client.send("POST", "/v1/txn", body: .object(["if": .list(tests), "then": .list(actions)]))
        guard case .done(let answer) = effect else { return effect.unconditional }
        let document = answer.document
        guard document["succeeded"] == .bool(true) else { return .fail("a comparison was false") }
        guard document["values_omitted"] != .bool(true) else { return .info("values_omitted") }
        let results = zip(steps, document["results"]?.list ?? []).map { step, result -> HistoryValue in
            guard step[0] == .text("r") else { return .list(step) }
            let words = (result["node"]?["value"]?.text ?? "").split(separator: " ")
            return .list([step[0], step[1], .list(words.map { number(String($0)) })])
        }
        return .ok(.list(results), revision: answer.revision)
    }
}

extension WorkloadClient {
    fileprivate func node(_ call: AbstractCall) -> String { "/v1/kv\(root)/\(call.key ?? "")" }
}

/// Clients write only numbers, so anything else is recorded verbatim for the checker to flag.
private func number(_ text: String?) -> HistoryValue {
    text.flatMap { Int64($0) }.map { .int($0) } ?? .text(text ?? "")
}
