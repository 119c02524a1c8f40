// Requests for nodes, transactions, imports and watches.

extension RequestGenerator {
    private func nodeRequest(_ method: String, _ path: String) -> APIRequest {
        path == "/" ? APIRequest(method, "/v1/kv") : APIRequest(method, "/v1/kv/{path}", String(path.dropFirst()))
    }

    private func knownRevision(of path: String) -> Int {
        maybe(80, known.nodes[path]?["revision"]?.number) ?? revision()
    }

    /// The members `lease`, `ttl` and `container`.
    private func kind() -> JSON {
        guard profile != .tree else { return [:] }
        return switch below(20) {
        case 0..<5: ["lease": lease()]
        case 5, 6: ["lease": "none"]
        case 7, 8: ["ttl": pick(["1ms", "150ms", "400ms", "1h"])]
        case 9, 10: ["container": true, "ttl": maybe(40, pick(["0s", "200ms"]))]
        default: [:]
        }
    }

    func writeNode() -> APIRequest {
        let method = pick(["PUT", "PUT", "PUT", "PUT", "PUT", "POST", "PATCH", "DELETE", "DELETE"])
        let path = method == "POST" && chance(20) ? "/" : method == "PATCH" && chance(60) ? "/n" : path()
        var request = nodeRequest(method, path)
        switch method {
        case "PUT", "POST":
            if method == "POST" { request.query.append(("sequential", pick([nil, "", "s-", "s-"]))) }
            if path != "/" { flag("parents", 50, of: &request) }
            flag("directory", 10, of: &request)
            if !request.flag("directory") { request.value = value() }
            for (name, value) in kind().members.sorted(by: { $0.key < $1.key }) {
                request.query.append((name, value.string))
            }
        case "PATCH": request.document = ["increment": pick([1, 1, -3, 0, 1 << 53 - 1])]
        default:
            flag("recursive", 50, of: &request)
            if request.flag("recursive"), chance(40) {
                request.query.append(("batch", pick([nil, "1", "2", "10000"])))
            }
        }
        if method != "POST", chance(25) {
            let tag = "\"\(knownRevision(of: path))\(chance(10) ? "-c7" : "")\""
            let conditions = [
                ("If-Match", tag), ("If-Match", "\"\(revision())\", " + tag), ("If-Match", "*"), ("If-None-Match", "*"),
            ]
            request.headers.append(pick(conditions.dropLast(method == "PUT" ? 0 : 1)))
        }
        addFencingTokens(15, to: &request)
        return request
    }

    func readNode() -> APIRequest {
        var request = nodeRequest("GET", chance(15) ? "/" : path())
        switch below(conditions.hasBadMemory ? 8 : 10) {
        case 0..<4:
            flag("raw", 30, of: &request)
            request.add(
                header: "If-None-Match", maybe(10, pick(["*", "\"\(max(1, knownRevision(of: request.path)))\""])))
        case 4..<8:
            flag("children", 100, of: &request)
            flag("recursive", 50, of: &request)
            flag("count", 20, of: &request)
            guard !request.flag("count") else { break }
            flag("values", 50, of: &request)
            request.add("limit", maybe(50, limit()))
        default:
            flag("history", 100, of: &request)
            request.add("values", maybe(40, chance(50)))
            request.add("limit", maybe(50, limit()))
        }
        addWait(profile == .tree ? 3 : 25, to: &request)
        if request["wait"] == nil { request.add("revision", maybe(30, revision())) }
        if request.flag("history"), request["wait"] == nil, request["revision"] == nil {
            request.add("time_ms", maybe(40, 1 << 50))
        }
        addConsistency(to: &request)
        return request
    }

    // MARK: Transactions

    func transaction() -> APIRequest {
        var request = APIRequest("POST", "/v1/txn")
        // Steps on one path undo and redo each other.
        let favourite = path()
        func steps(_ count: ClosedRange<Int>) -> [JSON] { some(count) { step(on: chance(45) ? favourite : path()) } }
        request.document = [
            "if": maybe(60, some(0...2, comparison)), "then": maybe(95, steps(0...4)), "else": maybe(50, steps(0...2)),
        ]
        addFencingTokens(15, to: &request)
        return request
    }

    /// Its writes succeed, and the last of its reads is one node over the limit, unless others have added nodes.
    func transactionThatReadsTooMuch() -> APIRequest {
        let parent = pick(["/a/b", "/b", "/r"])
        let puts = (0..<50).map { ["op": "put", "path": parent.child("\($0)"), "value": "", "parents": true] as JSON }
        let list: JSON = ["op": "list", "path": parent]
        let reads = [JSON](repeating: list, count: ClusterModel.readNodesMax / 50) + [["op": "get", "path": parent]]
        var request = APIRequest("POST", "/v1/txn")
        request.document = ["then": chance(50) ? puts + reads : reads + puts]
        return request
    }

    private func comparison() -> JSON {
        let (path, relation) = (path(), maybe(60, pick(["=", "!=", "<", ">"])))
        guard chance(80) else {
            let token = fencingTokens().first
            let operand: JSON = chance(50) ? ["held": chance(50)] : ["token": token?.token ?? 0]
            return operand + ["lock": token?.lock ?? lockPath(), "op": relation]
        }
        let node = known.nodes[path] ?? [:]
        let field = pick(["exists", "value", "lease", "version", "revision", "create_revision", "children_count"])
        let operand: JSON =
            switch field {
            case "exists": ["exists": chance(50)]
            case "value": JSON(value: chance(70) ? node.value : value(), prefersBase64: chance(20))
            case "lease": ["lease": node["lease"] ?? .null]
            default: .object([field: .number(max(0, (node[field]?.number ?? 0) + pick([0, 0, 0, 1, -1])))])
            }
        return operand + ["path": path, "op": relation]
    }

    private func step(on path: String) -> JSON {
        let name = pick(["put", "put", "put", "create", "delete", "delete", "increment", "get", "list"])
        var step: JSON = ["op": name, "path": name == "increment" && chance(70) ? "/n" : path]
        switch name {
        case "get": return chance(5) ? step + ["path": "/"] : step
        case "list":
            return step + [
                "path": chance(20) ? "/" : path, "recursive": maybe(50, chance(80)), "values": maybe(50, chance(80)),
                "limit": maybe(30, limit()),
            ]
        case "delete": step = step + ["recursive": maybe(60, chance(90))]
        case "increment": step = step + ["by": maybe(50, pick([2, -1, 0]))]
        default:
            step = step + JSON(value: maybe(90, value()), prefersBase64: chance(15)) + (chance(50) ? kind() : [:])
            step =
                step + [
                    "parents": maybe(70, chance(95)),
                    "sequential": name == "create" ? maybe(60, pick(["", "s-"])) : nil,
                ]
        }
        if name != "create", chance(15) {
            let revision = knownRevision(of: path)
            let conditions: [JSON] = [
                ["if_exists": chance(70)], ["if_revision": revision], ["if_revision": [self.revision(), revision]],
            ]
            step = step + pick(conditions)
        }
        let tokens: [JSON]? = maybe(8, fencingTokens().map { ["lock": $0.lock, "token": $0.token] })
        return step + ["tokens": tokens]
    }

    func nodeImport() -> APIRequest {
        var request = APIRequest("POST", "/v1/import")
        if isWide, chance(70) {
            let (parent, first, step) = (pick(["/a", "/b", "/a/b"]), below(200), pick([1, 1, 2, 7]))
            let paths = (0..<pick([20, 70, 150])).map { parent.child("\((first + $0 * step) % 1051)") }
            request.document = ["nodes": paths.map { ["path": $0, "value": "w"] as JSON }, "overwrite": true]
            known.paths += some(2...2) { pick(paths) }
            return request
        }
        let nodes = Set(some(0...3, path)).sorted().map { path -> JSON in
            let entries = acl().prefix(2).filter { $0.scheme != "auth" }.map(\.document)
            let members: JSON = [
                "path": path, "acl": entries.isEmpty ? nil : maybe(40, entries), "created_ms": maybe(50, 11),
                "modified_ms": maybe(50, 12),
                "version": maybe(50, 13), "acl_version": maybe(50, 14), "next_sequence": maybe(50, pick([1, 15])),
            ]
            return members + JSON(value: maybe(90, value()), prefersBase64: chance(30)) + kind().without("lease")
        }
        request.document = ["nodes": nodes, "overwrite": maybe(80, chance(90))]
        addFencingTokens(15, to: &request)
        return request
    }

    /// Skips revisions, as an import from ZooKeeper does so that no zxid goes back.
    func revisionRaise() -> APIRequest {
        var request = APIRequest("POST", "/v1/import")
        request.document = ["nodes": [JSON](), "min_revision": max(0, known.revision + pick([-5, 1, 2, 5, 30]))]
        return request
    }

    // MARK: Undo

    func undoRequest() -> APIRequest {
        if chance(5) { return capacityRequest() }
        if chance(5) {
            var request = APIRequest("GET", "/v1/undo")
            request.add("prefix", pick(["etcd:unwritten", "consul:unwritten"]))
            flag("history", 100, of: &request, mayBeFalse: false)
            return request
        }
        guard chance(55) else {
            var request = APIRequest("GET", chance(85) ? "/v1/undo" : "/v1/undo/room")
            request.add("prefix", pick(["/", "/a", "/b", path()]))
            guard request.template == "/v1/undo" else { return request }
            request.add("revision", maybe(60, revision()))
            request.add("time_ms", request["revision"] == nil ? maybe(30, 1 << 50) : nil)
            request.add("limit", maybe(40, limit()))
            flag("values", 60, of: &request)
            flag("acls", 50, of: &request)
            return request
        }
        let steps = Set(some(1...3, path)).sorted().map { path -> JSON in
            let revision = known.nodes[path]?["revision"]?.number ?? revision()
            if chance(15) { return ["op": "advance", "key": path, "next_sequence": pick([1, 4, 30])] }
            if chance(20) { return ["op": "delete", "key": path, "if_revision": max(revision, 1)] }
            let entries = acl().prefix(2).filter { $0.scheme != "auth" }.map(\.document)
            let members: JSON = [
                "op": "put", "if_revision": maybe(50, max(revision, 1)),
                "acl": entries.isEmpty ? nil : maybe(40, entries), "next_sequence": maybe(40, pick([1, 15])),
            ]
            let key: JSON = revision.isMultiple(of: 4) ? ["key_base64": JSON.base64(path.bytes)] : ["key": path]
            return members + key + JSON(value: maybe(90, value()), prefersBase64: chance(30)) + kind().without("lease")
        }
        var request = APIRequest("POST", "/v1/undo")
        request.document = ["steps": steps, "check": maybe(15, chance(70))]
        addFencingTokens(15, to: &request)
        return request
    }

    // MARK: Watches

    func watch() -> APIRequest {
        guard chance(30) else {
            var request = APIRequest("GET", "/v1/watch")
            for (name, value) in watchOptions().members.sorted(by: { $0.key < $1.key })
            where name != "path" || chance(90) {
                request.add(name, value.string ?? "\(value)")
            }
            return request
        }
        var request = APIRequest("POST", "/v1/watch")
        request.document = ["watches": (0...below(3)).map { watchOptions() + ["id": "w\($0)"] }]
        return request
    }

    private func watchOptions() -> JSON {
        let starts: [JSON] = [
            [:], ["initial": chance(95)], ["from": revision()], ["after": chance(10) ? 0 : revision()],
        ]
        return pick(starts) + [
            "path": pick(["/", "/a", "/b", path()]),
            "scope": maybe(85, pick(["node", "children", "subtree", "subtree"])),
            "values": maybe(30, chance(30)), "progress": maybe(75, pick(["100ms", "100ms", "300ms", "10s"])),
        ]
    }
}
